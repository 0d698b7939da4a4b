package steering

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"testing"

	"github.com/miekg/dns"
)

// A running server picks up the data fetched by "geo update" and "geo whois".
func TestFreshGeography(t *testing.T) {
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, map[string]string{
			"/feed":       client + ",US\nnonsense\n",
			"/ipv4.json":  `{"services":[[["8.0.0.0/8"],["http://` + r.Host + `"]]]}`,
			"/ip/8.8.8.0": `{"startAddress":"8.8.8.0","endAddress":"8.8.8.255","country":"GB"}`,
		}[r.URL.Path])
	}))
	defer web.Close()
	geo := fmt.Sprintf("geo: {whois: whois.csv, feeds: [{file: a.csv, url: '%s/none'}, {file: b.csv, url: '%[1]s/feed'}]}\n", web.URL)
	s, dir := serve(t, target, config(geo), map[string]string{
		"zones/cluster.test.zone": fmt.Sprintf(cluster, 1) + nearest,
		"a.csv":                   "", "b.csv": client + ",GB\n", "geo.yaml": geo, "log": "8.8.8.8 www.cluster.test A\n",
	})
	for _, step := range []struct {
		command, output, client, from, to string
		code                              int
	}{
		{"update", "b.csv: updated, 1 network, 1 bad line skipped", client, lon, nyc, 1},
		{"whois --queries log --doubt us --interval 1ms --server= --bootstrap " + web.URL, "8.8.8.0/24 is in GB", "8.8.8.0/24", nyc, lon, 0},
	} {
		answer := func() string {
			return ask(t, s, "www.cluster.test.", dns.TypeA, step.client).Answer[0].(*dns.A).A.String()
		}
		if got := answer(); got != step.from {
			t.Errorf("before %s: %s, want %s", step.command, got, step.from)
		}
		cmd := exec.Command(target.Binary, strings.Fields("geo "+step.command+" --config geo.yaml")...)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != step.code || !strings.Contains(string(out), step.output) {
			t.Fatalf("geodns geo %s gave %v:\n%s\nwant exit code %d and %q", step.command, err, out, step.code, step.output)
		}
		await(t, s, "the answer after "+step.command, func() bool { return answer() == step.to })
	}
}
