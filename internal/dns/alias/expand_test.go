package alias

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
)

// sources has a private zone, a zone that is not loaded, and one outside host with an address.
type sources struct{}

func (sources) Zone(apex wire.Domain) (Source, bool) {
	name := apex.String()
	return Source{Private: name == "private.test."}, name == "private.test." || name == "unloaded.test."
}

func (sources) Services() Services { return Modelled(KeepAll) }

func (sources) Answer(host wire.Domain) (Answer, bool) {
	return Answer{Addrs: []netip.Addr{netip.MustParseAddr("198.51.100.1")}}, host.String() == "cdn.test."
}

func expanded(t *testing.T, z, last *zone.Zone) (*zone.Zone, *Outcome) {
	t.Helper()
	out := Expand(z, last, Owners(z), sources{})
	next, err := z.Apply(out.Changes)
	if err != nil {
		t.Fatalf("applying the changes of Expand: %v", err)
	}
	return next, out
}

func TestExpand(t *testing.T) {
	const hosts = "a A 192.0.2.1\nb A 192.0.2.2\nb AAAA 2001:db8::2\n"
	www := []byte("\x03www")
	for _, tt := range []struct {
		name, before, records string
		addresses, problem    string
		copies                int
	}{
		{name: "both families", records: "www ALIAS b", addresses: "192.0.2.2 2001:db8::2"},
		{name: "local and outside hosts", records: "www ALIAS a\nwww ALIAS cdn.test.", addresses: "192.0.2.1 198.51.100.1"},
		{name: "through a CNAME and an ALIAS", records: "www ALIAS c\nc CNAME d\nd ALIAS a", addresses: "192.0.2.1"},
		{name: "through a wildcard", records: "www ALIAS x.w\n*.w A 192.0.2.3", addresses: "192.0.2.3"},
		{name: "through a DNAME", records: "www ALIAS cdn.d\nd DNAME test.", addresses: "198.51.100.1"},
		{name: "the host's policy is copied", records: "www ALIAS a\na._steer TXT \"v=steer2; check=none\"", addresses: "192.0.2.1", copies: 1},
		{name: "an own policy wins", records: "www ALIAS a\na._steer TXT \"v=steer2; check=none\"\nwww._steer TXT \"v=steer2; check=none\"", addresses: "192.0.2.1"},
		{name: "not looked up yet", records: "www ALIAS new.test."},
		{name: "last resort", records: "www ALIAS new.test.\nwww._steer TXT \"v=steer2; empty=192.0.2.9; check=none\"", addresses: "192.0.2.9"},
		{name: "old addresses stay until the look-up", before: "www A 192.0.2.7", records: "www ALIAS new.test.", addresses: "192.0.2.7"},
		{name: "a typo keeps the addresses", before: "www ALIAS a", records: "www ALIAS aa", addresses: "192.0.2.1", problem: RuleEmpty},
		{name: "so does a missing zone", before: "www ALIAS a", records: "www ALIAS unloaded.test.", addresses: "192.0.2.1", problem: RuleEmpty},
		{name: "a private zone gives nothing", before: "www ALIAS a", records: "www ALIAS private.test.", problem: RuleEmpty},
		{name: "missing final dot", records: "www ALIAS a.example", problem: RuleInvalid},
		{name: "beside a CNAME", records: "www ALIAS a\nwww CNAME b", problem: RuleInvalid},
		{name: "loop", records: "www ALIAS c\nc CNAME www", problem: RuleLoop},
	} {
		t.Run(tt.name, func(t *testing.T) {
			last, _ := expanded(t, zoneOf(t, hosts+tt.before), nil)
			file := zoneOf(t, hosts+tt.records)
			z, out := expanded(t, file, last)
			var rules []string
			for _, p := range out.Problems {
				rules = append(rules, p.Rule)
			}
			if got := fmt.Sprint(addresses(z, www)); got != "["+tt.addresses+"]" || strings.Join(rules, " ") != tt.problem {
				t.Errorf("Expand gives %s and the problems %s, want [%s] and [%s]", got, rules, tt.addresses, tt.problem)
			}
			if _, copies := Notes(z, www); len(copies) != tt.copies {
				t.Errorf("Expand copied the policies %v, want %d", copies, tt.copies)
			}
			if _, again := expanded(t, z, nil); !again.Changes.Empty() {
				t.Errorf("a second Expand changes %+v, want nothing", again.Changes)
			}
			if bare, err := Bare(z); err != nil || bare.Digest() != file.Digest() {
				t.Errorf("Bare does not give the file's records back; error %v", err)
			}
		})
	}
}

func zoneOf(t *testing.T, records string) *zone.Zone {
	t.Helper()
	text := "$ORIGIN example.\n$TTL 60\n@ SOA ns hostmaster 1 2 3 4 60\n@ NS ns\n" + records + "\n"
	b := zone.NewBuilder()
	_, err := zonefile.Parse(strings.NewReader(text), zonefile.Options{}, func(rr *wire.RR, _ zonefile.Pos) error {
		if p := b.Add(rr); p != nil {
			return p
		}
		return nil
	}, func(f zonefile.Finding) { t.Fatalf("parsing the zone: %v\n%s", f, text) })
	z, problems := b.Finish()
	if err != nil || z == nil {
		t.Fatalf("building the zone: %v, %v\n%s", err, problems, text)
	}
	return z
}
