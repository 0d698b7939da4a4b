package main

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"geodns/cmd/geodns/internal/cli"
	"geodns/internal/control"
)

// startWithWeb serves records whose node at 127.0.0.1 is a web server, and waits until all targets are up. PORT stands for its port.
func startWithWeb(t *testing.T, records string, targets int, handler http.HandlerFunc) *site {
	t.Helper()
	web := httptest.NewServer(handler)
	t.Cleanup(web.Close)
	_, port, _ := net.SplitHostPort(web.Listener.Addr().String())
	const head = "$TTL 60\n@ SOA ns1.example.net. hostmaster 1 3600 600 604800 60\n@ NS ns1.example.net.\n"
	s := startSiteWith(t, "control: run/control.sock\nhttp: \"\"\nstore: geodns.db\nprobe-allow: [127.0.0.1/32]\n"+unwatched,
		[2]string{"zones/d.example.zone", head + strings.ReplaceAll(records, "PORT", port)})
	await(t, "all targets are up", func() bool { return s.status().Nodes.Counts.Up == targets })
	return s
}

func TestStatusNotesWhatIsNotProbed(t *testing.T) {
	s := startWithWeb(t, `old._check TXT "v=check1; type=http; port=PORT; status=200-399"
new._check TXT "v=check2; type=http; port=PORT"
meant._check TXT "v=check2; type=http; port=PORT; status=301"
www A 127.0.0.1
www._steer TXT "v=steer2; check=old,new,meant"
a A 192.0.2.1
a._steer TXT "v=steer1; answers=1"
b A 192.0.2.1
b._steer TXT "v=steer2; check=none"
c A 192.0.2.1
c A 192.0.2.2
c._steer TXT "v=steer1; policy=failover; order=192.0.2.1,192.0.2.2"
`, 3, func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, "https://login.example.net/", http.StatusMovedPermanently)
	})
	code, out, _ := s.geodns("status", "--short")
	out = strings.Join(strings.Fields(out), " ")
	for _, want := range []string{
		"dead nodes stay in the answers of c.d.example, a.d.example; write v=steer2",
		"check old in d.example pass at a redirect",
		"check new in d.example end at a redirect that leads away",
	} {
		if code != cli.ExitOK || !strings.Contains(out, want) {
			t.Errorf("the status exits with %d and prints %q, want success and %q", code, out, want)
		}
	}
	if got := s.status(); len(got.Problems) > 0 || got.Incidents[0].Level != control.LevelOK {
		t.Errorf("got the problems %v and the incidents %v, want none", got.Problems, got.Incidents)
	}
}

func TestStatusFoldsTheNamesOfANode(t *testing.T) {
	const names = 5
	records := "web._check TXT \"v=check2; type=http; port=PORT\"\n"
	for i := range names {
		records += fmt.Sprintf("n%d A 127.0.0.1\nn%[1]d._steer TXT \"v=steer2; check=web\"\n", i)
	}
	s := startWithWeb(t, records, names, func(http.ResponseWriter, *http.Request) {})
	await(t, "one row stands for all names", func() bool {
		_, out, _ := s.geodns("status", "--long")
		return strings.Contains(out, "web (http) for n0.d.example and 4 more") && !strings.Contains(out, "--all")
	})
	if _, out, _ := s.geodns("status", "--all"); strings.Count(out, "web (http) for n") != names {
		t.Errorf("status --all prints\n%swant a target for each of %d names", out, names)
	}
}
