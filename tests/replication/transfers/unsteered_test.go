package transfers

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"geodns/internal/control"
	"geodns/tests/harness"
)

const steeredBase = `$TTL 60
@   SOA ns1 hostmaster 1 3600 600 604800 60
    NS  ns1
ns1 A   192.0.2.53
www A   192.0.2.1
    A   198.51.100.1
lon._site  TXT "v=site1; net=192.0.2.0/24; at=51.5,-0.1"
nyc._site  TXT "v=site1; net=198.51.100.0/24; at=40.7,-74"
`

// Lost steering shows in the status, its incidents and a metric, whatever the cause.
func TestLostSteeringIsReported(t *testing.T) {
	t.Parallel()
	const good = `www._steer TXT "v=steer1; policy=nearest"` + "\n"
	zones := map[string]struct{ records, reason string }{
		"good.test":     {good, ""},
		"all.test":      {"www._steer TXT \"v=steer1; policy=all\"\n", ""},
		"partly.test":   {good + "ftp A 192.0.2.1\nftp._steer TXT v=steer1; policy=nearest\n", "quotes"},
		"unquoted.test": {"www._steer TXT v=steer1; policy=nearest\n", "quotes"},
		"misnamed.test": {"_steer.www TXT \"v=steer1; policy=nearest\"\n", "rename it to www._steer"},
		"invalid.test":  {"www._steer TXT \"v=steer1; policy=neares\"\n", "neares"},
		"signed.test":   {good, "the zone is signed"},
	}
	n := newNetwork(t)
	files, primaries, want := map[string]string{}, map[string][]int{}, map[string]string{}
	for name, z := range zones {
		files[name], primaries[name] = "$ORIGIN "+name+".\n"+steeredBase+z.records, []int{1}
		if z.reason != "" {
			want[name+"."] = z.reason
		}
	}
	keys := t.TempDir()
	write(t, files["signed.test"], keys, "zone")
	run(t, keys, "", "dnssec-keygen", "-q", "-a", "13", "-f", "KSK", "signed.test")
	run(t, keys, "", "dnssec-signzone", "-q", "-S", "-z", "-O", "full", "-o", "signed.test", "zone")
	files["signed.test"] = run(t, keys, "", "cat", "zone.signed")
	n.peer(harness.Knot, 1, role{zones: files, primary: 2, tell: []int{2}})

	secondary := n.geodns(2, setup{secondary: primaries})
	for name := range zones {
		reaches(t, secondary, name+".", 1)
	}
	reportsUnsteered(t, secondary, want)
	secondary.stop()
	secondary.boot()
	reportsUnsteered(t, secondary, want)

	primary := n.geodns(3, setup{zones: map[string]string{"unquoted.test": files["unquoted.test"], "all.test": files["all.test"]}})
	reportsUnsteered(t, primary, map[string]string{"unquoted.test.": "quotes"})
	write(t, steeredBase+good, primary.Dir, "zones", "unquoted.test.zone")
	primary.control("reload")
	reportsUnsteered(t, primary, nil)
}

// reportsUnsteered checks the zones that a server reports, and a part of the reason for each.
func reportsUnsteered(t *testing.T, s *server, want map[string]string) {
	t.Helper()
	var status control.Status
	if err := json.Unmarshal([]byte(s.control("status", "-o", "json")), &status); err != nil {
		t.Fatal(err)
	}
	for _, u := range status.Unsteered {
		if want[u.Zone] == "" || !strings.Contains(u.Reason, want[u.Zone]) || !slices.Contains(status.Warnings, u.Reason) {
			t.Errorf("%s: reported %q, want %q, also among the warnings", u.Zone, u.Reason, want[u.Zone])
		}
	}
	critical := slices.ContainsFunc(status.Incidents, func(x control.Incident) bool { return x.Kind == "unsteered" && x.Level == control.LevelCritical })
	if status.UnsteeredAll != len(want) || critical != (len(want) > 0) {
		t.Errorf("reported %+v with the incidents %+v; want %v", status.Unsteered, status.Incidents, want)
	}
	res, err := http.Get("http://" + status.HTTP + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if text, _ := io.ReadAll(res.Body); !strings.Contains(string(text), fmt.Sprintf("\ngeodns_unsteered_zones %d\n", len(want))) {
		t.Errorf("geodns_unsteered_zones is not %d", len(want))
	}
}
