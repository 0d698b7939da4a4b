package publish

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"geodns/internal/dns/alias"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
	"geodns/internal/zonestore"
)

// load publishes zone files, given as pairs of origin and text, and lets all aliases follow.
func (s *server) load(files ...string) {
	s.t.Helper()
	var changes []Change
	for i := 0; i < len(files); i += 2 {
		z := zoneOf(s.t, files[i], files[i+1])
		changes = append(changes, Change{Apex: z.Domain(), Zone: z})
	}
	for i, c := range s.Check(changes, Rest{}) {
		if err := Failure(c.Problems); err != nil {
			s.t.Fatalf("Check refused the file: %v", err)
		}
		changes[i].Steering = c.Steering
	}
	s.Publish(changes)
	s.follow()
}

func (s *server) follow() {
	for len(s.Aliases.pending) > 0 || s.Aliases.all {
		s.Aliases.Sync(context.Background())
	}
}

func (s *server) resolves(host string, addrs ...string) {
	var a alias.Answer
	for _, text := range addrs {
		a.Addrs = append(a.Addrs, netip.MustParseAddr(text))
	}
	s.Aliases.SetAnswer(zonefile.Apex(host), a)
	s.follow()
}

// editTo changes a zone as an update would, so that it has the records of a file.
func (s *server) editTo(origin, text string) error {
	file := zoneOf(s.t, origin, text)
	defer s.follow()
	return s.Edit(file.Domain(), KindUpdate, func(cur *zone.Zone) []Version {
		bare, _ := alias.Bare(cur)
		file, _, _ = WithSerial(file, cur.Serial())
		c := zone.Diff(bare, file)
		if err := alias.Release(cur, c); err != nil {
			s.t.Fatalf("alias.Release failed: %v", err)
		}
		next, whole, err := Advance(cur, c)
		if err != nil {
			s.t.Fatalf("Advance failed: %v", err)
		}
		return []Version{{Zone: next, Changes: whole}}
	})
}

func (s *server) expect(origin, owner, want string) {
	s.t.Helper()
	if got := strings.Join(slices.Sorted(slices.Values(s.answer(origin, owner))), " "); got != want {
		s.t.Fatalf("%s.%s: got %q, want %q", owner, origin, got, want)
	}
}

func (s *server) recordsAt(origin, owner string) string {
	z := s.served(origin).Zone
	var list []string
	z.Each(func(name []byte, set *zone.RRset) bool {
		if owner == "" && set.Type != wire.TypeSOA || wire.NameString(name) == owner+"."+origin {
			for data := range wire.Records(set.Records) {
				list = append(list, zonefile.Lines([]wire.RR{{Owner: name, Type: set.Type, TTL: set.TTL, Data: data}}, 1)...)
			}
		}
		return true
	})
	slices.Sort(list)
	return strings.Join(list, "\n")
}

const standby = `own 60 A 192.0.2.10
www 60 ALIAS own
www 60 ALIAS lb.cloud.example.
fra._site TXT "v=site1; net=192.0.2.0/24"
dub._site TXT "v=site1"
cloud._node TXT "v=node2; target=lb.cloud.example.; site=dub"
another._node TXT "v=node2; target=lb.cloud.example."
web._check TXT "v=check2; type=tcp; port=80"
`

func TestAliasNodesHaveAllTheirAddresses(t *testing.T) {
	for _, order := range []string{"fra,dub", "192.0.2.10,cloud", "192.0.2.10,cloud+192.0.2.99"} {
		s := newServer(t)
		s.load("a.test.", standby+`www._steer TXT "v=steer2; policy=failover; check=web; order=`+order+`"`)
		s.expect("a.test.", "www", "192.0.2.10")
		s.resolves("lb.cloud.example.", "198.51.100.1", "198.51.100.2", "198.51.100.3")
		for key := range s.watch.probed {
			s.watch.down[key] = key.addr.String() == "192.0.2.10" || key.addr.String() == "198.51.100.2"
			if !s.watch.down[key] {
				delete(s.watch.down, key)
			}
		}
		s.ApplyVerdicts()
		s.expect("a.test.", "www", "198.51.100.1 198.51.100.3")
		s.drained("198.51.100.1")
		s.expect("a.test.", "www", "198.51.100.3")
		s.drained("cloud")
		if got := s.answer("a.test.", "www"); !slices.Equal(got, []string{"192.0.2.10"}) {
			t.Errorf("order=%s: with the cloud drained, got %v", order, got)
		}
	}
}

// The first step must not lose its clients to the standby while its new addresses get their first probe.
func TestAliasWithAllNewAddressesIsAnswered(t *testing.T) {
	s := newServer(t)
	s.load("a.test.", standby+`www._steer TXT "v=steer2; policy=failover; check=web; order=dub,fra"`)
	s.resolves("lb.cloud.example.", "198.51.100.1")
	s.resolves("lb.cloud.example.", "198.51.100.2")
	s.resolves("lb.cloud.example.", "198.51.100.2", "198.51.100.3")
	got := map[string]steer.Arrival{}
	for key, arrival := range s.watch.probed {
		got[key.addr.String()] = arrival
	}
	if got["198.51.100.2"] != steer.New || got["198.51.100.3"] != steer.Joins {
		t.Errorf("arrivals: %v", got)
	}
}

func TestAliasWithoutAddresses(t *testing.T) {
	for empty, want := range map[string]string{
		"none": `www.a.test. 60 IN TYPE65301 \# 1 00`, "192.0.2.99": "www.a.test. 60 IN A 192.0.2.99", "ns1": "www.a.test. 60 IN A 192.0.2.53",
	} {
		s := newServer(t)
		s.load("a.test.", strings.Replace(standby, "www 60 ALIAS own", "", 1)+`www._steer TXT "v=steer2; policy=failover; order=cloud,fra; check=web; empty=`+empty+`"`)
		s.resolves("lb.cloud.example.", "198.51.100.1")
		s.expect("a.test.", "www", "198.51.100.1")
		s.resolves("lb.cloud.example.")
		if got := s.recordsAt("a.test.", "www"); got != want || s.reported != nil || len(s.Aliases.Problems()) > 0 {
			t.Errorf("empty=%s: got %q, failures %v, problems %v", empty, got, s.reported, s.Aliases.Problems())
		}
	}
}

const resource = `app A 192.0.2.1
app A 198.51.100.1
app._steer TXT "v=steer2; policy=failover; order=%s; check=none"
`

const resourceSites = `lon._site TXT "v=site1; net=192.0.2.0/24"
nyc._site TXT "v=site1; net=198.51.100.0/24"
`

func TestAliasCopiesThePolicy(t *testing.T) {
	const others = "lon._site TXT \"v=site1; net=198.51.100.0/24\"\n" // must not shadow the target's site
	for name, files := range map[string][]string{
		"own sites":      {"infra.test.", resourceSites + resource},
		"borrowed sites": {"infra.test.", strings.Replace(resource, "%s", "%s; with=sites.test", 1), "sites.test.", resourceSites},
	} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t)
			template := files[1]
			files[1] = fmt.Sprintf(template, "lon,nyc")
			s.load(append(files, "a.test.", others+"www ALIAS app.infra.test.\nvia CNAME www\n", "b.test.", "www ALIAS via.a.test.\n")...)
			all := func(want string) {
				t.Helper()
				s.expect("a.test.", "www", want)
				s.expect("b.test.", "www", want)
			}
			all("192.0.2.1")
			s.drained("lon")
			all("198.51.100.1")
			s.drained()
			s.load("infra.test.", fmt.Sprintf(template, "nyc,lon")+"app A 198.51.100.2\n")
			all("198.51.100.1 198.51.100.2")
			s.load("a.test.", "www ALIAS app.infra.test.\nvia CNAME www\nwww._steer TXT \"v=steer2; check=none\"\n")
			all("192.0.2.1 198.51.100.1 198.51.100.2")
		})
	}
}

func TestAliasErrorsRefuseTheEdit(t *testing.T) {
	const good = "www ALIAS ns1\n"
	for text, want := range map[string]string{
		"www ALIAS www":                    "loop",
		"www ALIAS x.b.test.":              "loop",
		"$GENERATE 1-20 n$ ALIAS n${1}":    "leads through more than 16 names",
		"*.w ALIAS a.w\na.w CNAME a.w":     "loop",
		"n ALIAS ns1\nn A 192.0.2.1":       "A or AAAA",
		"n ALIAS ns1\nn CNAME ns1":         "CNAME",
		good + "www NS ns1":                "delegated",
		"$GENERATE 1-17 www ALIAS h$.x.":   "limit 16",
		"www ALIAS shop.cdn.com":           "end the name with a dot: shop.cdn.com.",
		`www._alias._steer TXT "v=alias1"`: "no target=",
		good + `www._steer TXT "v=steer2; policy=failover; order=typo; check=none"`: "not found",
	} {
		s := newServer(t)
		s.load("a.test.", good, "b.test.", "x ALIAS www.a.test.")
		before := s.served("a.test.").Zone
		if err := s.editTo("a.test.", text); err == nil || !strings.Contains(err.Error(), want) || s.served("a.test.").Zone != before {
			t.Errorf("%q: got %v, want a refusal with %q", text, err, want)
		}
	}
}

// PowerDNS 10796: every target counts, also when there are too many addresses.
func TestAliasLimitsAddresses(t *testing.T) {
	s := newServer(t)
	s.load("a.test.", "$GENERATE 1-100 big A 192.0.2.$\nsmall A 203.0.113.1\nsmall AAAA 2001:db8::1\nwww ALIAS big\nwww ALIAS small\n")
	got := s.recordsAt("a.test.", "www")
	if strings.Count(got, " A ") != alias.MaxAddresses || !strings.Contains(got, "203.0.113.1") || !strings.Contains(got, "2001:db8::1") {
		t.Errorf("www has %s, want %d A records and both addresses of the small target", got, alias.MaxAddresses)
	}
}

func TestRollbackBringsNoOldAddresses(t *testing.T) {
	s := newServer(t)
	var versions []*zone.Zone
	keep := func() { versions = append(versions, s.served("a.test.").Zone) }
	s.load("a.test.", "www A 198.51.100.2\n")
	keep()
	s.load("a.test.", "www ALIAS lb.cloud.example.\n")
	s.resolves("lb.cloud.example.", "198.51.100.1")
	keep()
	s.load("a.test.", "www ALIAS lb.cloud.example.\nmore TXT x\n")
	s.resolves("lb.cloud.example.", "198.51.100.2")
	for _, to := range []int{1, 0, 1} {
		err := s.Edit(versions[0].Domain(), KindRollback, func(cur *zone.Zone) []Version {
			next, changes, err := Rollback(cur, zone.Diff(cur, versions[to]))
			if err != nil {
				t.Fatal(err)
			}
			return []Version{{Zone: next, Changes: changes}}
		})
		if got := s.recordsAt("a.test.", "www"); err != nil || got != "www.a.test. 300 IN A 198.51.100.2" {
			t.Fatalf("rollback to version %d: %q, %v", to, got, err)
		}
	}
}

// copies makes some zones secondary or private ones.
type copies struct {
	standalone
	apexes  map[wire.Domain]bool
	private map[wire.Domain]*snapshot.Access
}

func (c copies) ZoneSettings(apex wire.Domain) ZoneSettings {
	return ZoneSettings{Copy: c.apexes[apex], Access: c.private[apex]}
}

func TestPromotedServerGoesOnFromTheNotes(t *testing.T) {
	primary, s := newServer(t), newServer(t)
	primary.load("a.test.", "www ALIAS lb.cloud.example.\n")
	primary.resolves("lb.cloud.example.", "198.51.100.1")
	z := primary.served("a.test.").Zone
	role := copies{apexes: map[wire.Domain]bool{z.Domain(): true}}
	s.o.Rules = role
	s.Install(z, nil, zonestore.FromTransfer, "", nil)
	s.load("b.test.", "www ALIAS www.a.test.\n")
	if hosts := s.Aliases.Hosts(); hosts != nil || !strings.HasSuffix(s.recordsAt("b.test.", "www"), "198.51.100.1") {
		t.Fatalf("the secondary looks up %q, and its own zone has %s", hosts, s.recordsAt("b.test.", "www"))
	}
	clear(role.apexes)
	// The zone whose notes lack the outside host comes first.
	if err := s.generate(zonefile.Apex("b.test."), KindState, s.Aliases.plan); err != nil {
		t.Fatal(err)
	}
	if got := s.recordsAt("b.test.", "www"); !strings.HasSuffix(got, "198.51.100.1") {
		t.Fatalf("during the promotion: %s", got)
	}
	s.State.Refresh()
	s.follow()
	if len(s.Aliases.Hosts()) != 1 || s.served("a.test.").Zone.Serial() != z.Serial() {
		t.Fatalf("after the promotion: hosts %q, records %s", s.Aliases.Hosts(), s.recordsAt("a.test.", ""))
	}
	s.resolves("lb.cloud.example.", "198.51.100.2")
	if got := s.recordsAt("a.test.", "www"); !strings.HasSuffix(got, "198.51.100.2") {
		t.Errorf("www has %s after the look-up, want 198.51.100.2", got)
	}
	role.apexes[z.Domain()] = true
	s.State.Refresh()
	s.follow()
	if hosts := s.Aliases.Hosts(); hosts != nil {
		t.Errorf("the former primary still looks up %q", hosts)
	}
}

// A local target that disappears takes its addresses with it, but a mistyped new one does not.
func TestAliasOfAnEmptyLocalTarget(t *testing.T) {
	s := newServer(t)
	const there, gone = "www.a.test. 300 IN A 192.0.2.53", `www.a.test. 300 IN TYPE65301 \# 1 00`
	for _, step := range [][2]string{
		{"www ALIAS app\napp CNAME ns1", there},
		{"www ALIAS typo", there},
		{"www ALIAS typo\nmore TXT x", there},
		{"www ALIAS app\napp CNAME ns1", there},
		{"www ALIAS app", gone},
	} {
		if s.load("a.test.", step[0]); s.recordsAt("a.test.", "www") != step[1] {
			t.Fatalf("%q: got %s", step[0], s.recordsAt("a.test.", "www"))
		}
	}
}

func TestAliasPublishesNothingOfAPrivateZone(t *testing.T) {
	s, rules := newServer(t), copies{private: map[wire.Domain]*snapshot.Access{}}
	s.o.Rules = rules
	files := map[string]string{"corp.test.": "db CNAME host\nhost A 10.0.0.1", "a.test.": "www ALIAS db.corp.test."}
	s.load("corp.test.", files["corp.test."], "a.test.", files["a.test."])
	for _, origin := range []string{"corp.test.", "a.test."} {
		rules.private[zonefile.Apex(origin)] = &snapshot.Access{Private: true, Networks: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}}
		s.load(origin, files[origin]) // only a new version closes a zone
		s.State.Refresh()
		s.follow()
		all := s.recordsAt("a.test.", "")
		if shown := strings.Contains(all, "10.0.0.1") || strings.Contains(all, "host.corp"); shown != (origin == "a.test.") {
			t.Errorf("after making %s private:\n%s", origin, all)
		}
	}
}

// After any edits, records and steering are those of a server that has just read the last files.
func TestAliasesEqualAFreshServer(t *testing.T) {
	origins := []string{"a.test.", "b.test."}
	file := func(t *rapid.T, origin int) string {
		text := resourceSites + "far._node TXT \"v=node2; target=lb.cloud.example.; site=nyc\"\n"
		for i := range 4 {
			// Targets come earlier in this order, so there is no loop.
			targets := []string{"lb.cloud.example.", "ns1"}
			for j := range 4*origin + i {
				targets = append(targets, fmt.Sprintf("n%d.%s", j%4, origins[j/4]))
			}
			kind := rapid.IntRange(0, 3).Draw(t, "kind")
			for _, target := range rapid.SliceOfNDistinct(rapid.SampledFrom(targets), 1, 1+kind/3, rapid.ID).Draw(t, "targets") {
				text += fmt.Sprintf([]string{"n%d A 198.51.100.%[1]d ; %s\n", "n%d CNAME %s\n", "n%d ALIAS %s\n", "n%d ALIAS %s\n"}[kind], i, target)
			}
			if policy := rapid.SampledFrom([]string{"", "", "pick=sticky; answers=9", "policy=failover; order=nyc,lon"}).Draw(t, "policy"); policy != "" && kind != 1 {
				text += fmt.Sprintf("n%d._steer TXT \"v=steer2; %s; check=none\"\n", i, policy)
			}
		}
		return text
	}
	rapid.Check(t, func(t *rapid.T) {
		s, texts, outside := newServer(t), []string{file(t, 0), file(t, 1)}, "203.0.113.1"
		s.load(origins[0], texts[0], origins[1], texts[1])
		for range 4 {
			i := rapid.IntRange(0, 1).Draw(t, "zone")
			if texts[i] = file(t, i); rapid.Bool().Draw(t, "by file") {
				s.load(origins[i], texts[i])
			} else if err := s.editTo(origins[i], texts[i]); err != nil {
				t.Fatal(err)
			}
			outside = fmt.Sprint("203.0.113.", rapid.IntRange(1, 2).Draw(t, "outside"))
			s.resolves("lb.cloud.example.", outside)
		}
		fresh := newServer(t)
		fresh.load(origins[0], texts[0], origins[1], texts[1])
		fresh.resolves("lb.cloud.example.", outside)
		for _, origin := range origins {
			if got, want := s.recordsAt(origin, ""), fresh.recordsAt(origin, ""); got != want {
				t.Fatalf("got\n%s\nwant\n%s", got, want)
			}
			if got, want := len(s.served(origin).Steering.Rules()), len(fresh.served(origin).Steering.Rules()); got != want {
				t.Fatalf("%s has %d rules, want %d", origin, got, want)
			}
			for _, r := range fresh.served(origin).Steering.Rules() {
				owner := string(r.Owner[1:])
				s.expect(origin, owner, strings.Join(slices.Sorted(slices.Values(fresh.answer(origin, owner))), " "))
			}
		}
	})
}
