package otherservers

import (
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/project"
)

// Route 53 cannot be run here, so the expected answers follow its API reference.
func TestRoute53(t *testing.T) {
	t.Parallel()
	harness.NeedsNamespaces(t)
	var down atomic.Value
	down.Store("")
	l, err := net.Listen("tcp4", ":0")
	must(t, err)
	web := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		node := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr).IP.String()
		want := map[string]string{"127.0.1.1": "127.0.1.1 /one", "127.0.1.2": "two.example.org /two", "127.0.1.3": "127.0.1.3 /three"}[node]
		if host, _, _ := strings.Cut(r.Host, ":"); host+" "+r.URL.Path == want && !strings.Contains(down.Load().(string), node) {
			fmt.Fprint(w, "ok; ready")
		}
	})}
	go func() { _ = web.Serve(l) }()
	t.Cleanup(func() { must(t, web.Close()) })

	data := project.Path("internal/tools/migrate/route53/testdata/")
	dir := t.TempDir()
	checks, out := filepath.Join(dir, "checks.json"), filepath.Join(dir, "out")
	write(t, checks, strings.NewReplacer("8080", fmt.Sprint(l.Addr().(*net.TCPAddr).Port), `"RequestInterval": 10`, `"RequestInterval": 1`).Replace(read(t, data+"checks.json")))
	harness.MustRun(t, target.Binary, "import", "route53", data+"same.json", "--health-checks", checks, "--out", out)
	writeDatabase(t, filepath.Join(out, "City.mmdb"))
	write(t, filepath.Join(out, "geodns.yaml"), read(t, filepath.Join(out, "geodns.yaml"))+"geo: {database: City.mmdb}\nlisten: [\"127.0.0.1:53\"]\n")
	server := serve(t, out, "127.0.0.1:53").Addr()

	answer := func(q string) string {
		name, place, _ := strings.Cut(q, " from ")
		client := netip.AddrFrom4([4]byte{20, byte(slices.Index(places, place)), 0, 1})
		var values []string
		m := question(strings.TrimPrefix(strings.Replace(name, " ", ".example.org ", 1), "@."))
		r, _, err := (&dns.Client{Timeout: harness.Patience}).Exchange(fromSubnet(m, client), server)
		if err != nil {
			return err.Error()
		}
		for _, rr := range r.Answer {
			values = append(values, strings.TrimPrefix(rr.String(), rr.Header().String()))
		}
		slices.Sort(values)
		return strings.Join(values, ", ")
	}
	for _, state := range []struct {
		down string
		want map[string]string
	}{
		{"", map[string]string{
			"@ MX": "10 mail.example.net.", "post MX": "10 mail.example.net.", "@ TXT": `"caf\195\169; \"x\""`, "a.dev A": "192.0.2.9", "shop AAAA": "lb.elb.example.",
			"app A": "127.0.1.1", "@ A": "127.0.1.1", "app AAAA": "2001:db8::1, 2001:db8::2", "sorry A": "127.0.1.1", "front A": "127.0.1.1", "many A": "127.0.1.1, 127.0.1.2",
			"geo A from EU DE": "127.0.1.1", "geo A from EU FR": "127.0.1.2", "geo A from AS JP": "127.0.1.3", "geo A": "127.0.1.3", "nested A from EU FR": "192.0.2.7",
		}},
		{"127.0.1.1", map[string]string{"app A": "127.0.1.2", "@ A": "127.0.1.2", "sorry A": "127.0.1.9", "front A": "127.0.1.9", "many A": "127.0.1.2", "geo A from EU DE": "127.0.1.2"}},
		{"127.0.1.1 127.0.1.2", map[string]string{"app A": "127.0.1.1", "many A": "127.0.1.1, 127.0.1.2", "geo A from EU DE": "127.0.1.3"}},
		{"127.0.1.2 127.0.1.3", map[string]string{"app A": "127.0.1.1", "geo A from EU DE": "127.0.1.1", "geo A from EU FR": "127.0.1.2", "many A": "127.0.1.1"}},
	} {
		down.Store(state.down)
		eventually(t, func() string {
			for q, want := range state.want {
				if got := answer(q); got != want {
					return fmt.Sprintf("with %q down, %s is %s, want %s", state.down, q, got, want)
				}
			}
			return ""
		})
	}
	// 60 is more than six standard deviations of 360 draws.
	for q, want := range map[string]map[string]int{
		"canary A": {"192.0.2.1": 270, "192.0.2.2": 90}, "nested A from AS JP": {"192.0.2.1": 270, "192.0.2.2": 90}, "cdn CNAME": {"a.cdn.example.": 180, "b.cdn.example.": 180},
	} {
		got := map[string]int{}
		for range 360 {
			got[answer(q)]++
		}
		if !maps.EqualFunc(got, want, func(a, b int) bool { return max(a-b, b-a) < 60 }) {
			t.Errorf("%s: %v, want about %v", q, got, want)
		}
	}
}
