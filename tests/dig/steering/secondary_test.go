package steering

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

const twoSites = `$TTL 60
@   SOA ns1 hostmaster 1 1 1 600 60
    NS  ns1
ns1 A   127.0.0.1
www A   127.0.1.1
    A   127.0.2.1
api A   127.0.1.1
    A   127.0.2.1
lon._site  TXT "v=site1; net=127.0.1.0/24; at=51.51,-0.13"
nyc._site  TXT "v=site1; net=127.0.2.0/24; at=40.71,-74.01"
world._map TXT "v=map1; order=lon,nyc"
www._steer TXT "v=steer2; check=none; policy=nearest; map=world"
api._steer TXT "v=steer2; check=none; policy=nearest; map=world"
`

// servers is a primary and its geodns secondary.
type servers struct {
	t    *testing.T
	both [2]*harness.Server
	dirs [2]string
}

func newServers(t *testing.T) *servers {
	s := &servers{t: t}
	conf := strings.NewReplacer(`store: ""`, "store: db", `control: ""`, "control: sock").Replace(config(""))
	s.both[0], s.dirs[0] = serve(t, target, conf+"zone: {m.example: {updates: [{key: xfer., steering: true}]}}\n", map[string]string{"zones/m.example.zone": twoSites})
	s.both[1], s.dirs[1] = serve(t, target, conf+fmt.Sprintf("secondary: [{zone: m.example, primaries: [%q], key: xfer.}]\n", s.both[0].Addr()),
		map[string]string{"zones/other.example.zone": harness.ZoneText(1, 3)})
	return s
}

// answer waits until both servers give a client exactly one address.
func (s *servers) answer(name, client, want string) {
	s.t.Helper()
	for i, server := range s.both {
		await(s.t, server, name+" is "+want+" for "+client, func() bool {
			if i == 1 {
				s.geodns(1, "zone", "retransfer", "m.example")
			}
			got := ask(s.t, server, name+".m.example.", dns.TypeA, client).Answer
			return len(got) == 1 && dns.Field(got[0], 1) == want
		})
	}
}

func (s *servers) geodns(server int, args ...string) string {
	out, _ := exec.Command(target.Binary, append(args, "--config", filepath.Join(s.dirs[server], "geodns.yaml"))...).CombinedOutput()
	return string(out)
}

// update adds a record on the primary, and returns the RCODE.
func (s *servers) update(record string) int {
	s.t.Helper()
	rr, err := dns.NewRR("$ORIGIN m.example.\n" + record)
	if err != nil {
		s.t.Fatal(err)
	}
	m := new(dns.Msg).SetUpdate("m.example.")
	m.Insert([]dns.RR{rr})
	return s.signed(m).Rcode
}

// signed sends a message to the primary with the key.
func (s *servers) signed(m *dns.Msg) *dns.Msg {
	s.t.Helper()
	m.SetTsig(keyName, dns.HmacSHA256, 300, time.Now().Unix())
	c := dns.Client{Net: "tcp", Timeout: harness.Patience, TsigSecret: map[string]string{keyName: secret}}
	r, _, err := c.Exchange(m, s.both[0].Addr())
	if r == nil {
		s.t.Fatal(err)
	}
	return r
}

// A map reaches a secondary by transfer, stays hidden there, and can be changed by dynamic update.
func TestMapOnSecondary(t *testing.T) {
	const office, home = "198.51.100.0/24", "203.0.113.0/24"
	s := newServers(t)
	s.answer("www", office, "127.0.1.1")
	if rcode := s.update(`offices.world._map 60 TXT "v=map1; order=nyc; net=` + office + `"`); rcode != dns.RcodeSuccess {
		t.Fatalf("adding a map entry got %s, want NOERROR", dns.RcodeToString[rcode])
	}
	s.answer("www", office, "127.0.2.1")
	s.answer("www", home, "127.0.1.1")
	for _, bad := range []string{"order=lon; net=" + office, "order=ams; net=" + home} {
		if rcode := s.update(`more.world._map 60 TXT "v=map1; ` + bad + `"`); rcode != dns.RcodeRefused {
			t.Errorf("adding the invalid map entry %q got %s, want REFUSED", bad, dns.RcodeToString[rcode])
		}
	}
	s.answer("www", office, "127.0.2.1")
	for _, server := range s.both {
		if r := ask(t, server, "offices.world._map.m.example.", dns.TypeTXT, ""); r.Rcode != dns.RcodeNameError {
			t.Errorf("the map is visible:\n%s", r)
		}
	}
}

// A drain for one name reaches a secondary in a record that older releases refuse whole.
func TestDrainOfOneNameOnSecondary(t *testing.T) {
	const client = "203.0.113.0/24"
	s := newServers(t)
	s.geodns(0, "drain", "lon", "--name", "www.m.example")
	s.answer("www", client, "127.0.2.1")
	s.answer("api", client, "127.0.1.1")
	if out := s.geodns(1, "status"); !strings.Contains(out, "is drained by the primary for www.m.example until") {
		t.Errorf("the secondary's status lacks the primary's drain of www:\n%s", out)
	}
	if out := s.signed(new(dns.Msg).SetQuestion("lon._state.m.example.", dns.TypeTXT)).String(); !strings.Contains(out, "name=www.m.example.; must=name") {
		t.Errorf("the _state record does not limit the drain to www:\n%s", out)
	}
	s.geodns(0, "undrain", "lon")
	s.answer("www", client, "127.0.1.1")
}
