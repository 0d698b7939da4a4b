package prepublish

import (
	"cmp"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/base/riskychange"
	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/config"
	"geodns/internal/dns/alias"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service"
	"geodns/internal/service/changeguard"
	"geodns/internal/service/geography"
	"geodns/internal/service/settings"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/snapshot"
	"geodns/tests/harness/suite"
)

const apex = "\x07example\x00"

// rig is a publisher with a judge.
type rig struct {
	*Inspector
	t     *testing.T
	judge *changeguard.Judge
	// lastFile is what loadFiles has read.
	lastFile *zonedir.Result
	gate     publish.Gate // for the next files
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := cmp.Or(errs...); err != nil {
		t.Fatal(err)
	}
}

func serve(t *testing.T, cfg *config.Config) *rig { return serveWith(t, cfg, nil) }

func serveWith(t *testing.T, cfg *config.Config, keys publish.Keyring) *rig {
	s, err := settings.New(cfg)
	p := &service.Parts{Log: slog.New(slog.DiscardHandler), Settings: s, Snapshot: snapshot.NewCurrent(), Dir: zonedir.New(cfg.Zones)}
	g, noGeography := geography.Open(cfg, p.Log)
	must(t, err, noGeography)
	r := &rig{Inspector: &Inspector{Parts: p}, t: t}
	r.judge = changeguard.New(p, r.Inspector)
	p.Conditions = conditions.New(p.Snapshot, conditions.Options{})
	p.Publisher = publish.New(p.Conditions, publish.Options{
		Rankings: g.Rankings(), Rules: s, Judge: r.judge, Keyring: keys,
	})
	p.Dir.Configure(cfg)
	p.Dir.CompareWithAccepted = p.Publisher.CompareWithAccepted
	p.Dir.Accept = func(list []*zonedir.Result, rest publish.Rest) {
		for _, file := range list {
			file.Gate = r.gate
		}
		zonedir.Check(p.Publisher, list, rest)
	}
	results, err := p.Dir.Scan(zonedir.ScanOptions{})
	must(t, err)
	var changes []publish.Change
	for _, x := range results {
		if changes = append(changes, x.Change()); x.Zone == nil {
			t.Fatalf("%s does not load: %v", x.Name, x.Findings)
		}
	}
	p.Publisher.Publish(changes)
	return r
}

func serveZone(t *testing.T, records, expect string, refuse bool) *rig {
	cfg := config.Default()
	cfg.Zones = t.TempDir()
	cfg.Geo.Databases = []string{smallDatabase(t)}
	if !refuse {
		cfg.RiskyChanges = riskychange.Warn
	}
	text := "$TTL 60\n@ SOA ns h 1 3600 600 604800 60\n@ NS ns\nns A 192.0.2.53\n" + records + "\n"
	must(t, os.WriteFile(filepath.Join(cfg.Zones, "example.zone"), []byte(text), 0o600),
		os.WriteFile(filepath.Join(cfg.Zones, "example.expect"), []byte(expect), 0o600))
	return serve(t, cfg)
}

func (r *rig) records(text string) (list []wire.RR) {
	_, err := zonefile.Parse(strings.NewReader("$TTL 60\n"+text+"\n"), zonefile.Options{Origin: []byte(apex)}, func(rr *wire.RR, _ zonefile.Pos) error {
		list = append(list, wire.RR{Owner: []byte(string(rr.Owner)), Type: rr.Type, TTL: rr.TTL, Data: []byte(string(rr.Data))})
		return nil
	}, func(f zonefile.Finding) { r.t.Errorf("cannot parse the records %q: %v", text, f) })
	must(r.t, err)
	return list
}

// send applies an update.
func (r *rig) send(del, add string) error {
	return r.Publisher.Edit(wire.Domain(apex), publish.KindUpdate, func(cur *zone.Zone) []publish.Version {
		c := &zone.Changeset{Del: r.records(del), Add: r.records(add)}
		must(r.t, alias.Release(cur, c)) // as package update does
		z, c, err := publish.Advance(cur, c)
		must(r.t, err)
		return []publish.Version{{Zone: z, Changes: c, By: "k."}}
	})
}

// update checks that an update is refused with a text, or is accepted if that is "".
func (r *rig) update(del, add, refusal string) {
	r.t.Helper()
	err := r.send(del, add)
	if (err == nil) != (refusal == "") || !strings.Contains(fmt.Sprint(err), refusal) {
		r.t.Errorf("deleting %q and adding %q: got %v, want the refusal %q", del, add, err, refusal)
	}
}

func hosts(from, to int) string { return fmt.Sprintf("$GENERATE %d-%d h$ A 192.0.2.$", from, to) }

func TestSamplesHaveNoFlaws(t *testing.T) {
	cfg, err := config.Load("../../../zones/geodns.yaml")
	must(t, err)
	r, tested := serve(t, cfg), 0
	for s := range r.Snapshot.Load().Zones.Each {
		all := changeguard.Scope{AllAnswers: true}
		zone.EachChanged(nil, s.Zone, func(rel []byte) { all.Names = append(all.Names, string(rel)+string(s.Apex())) })
		found := riskychange.Version{Flaws: r.Flaws(r.Publisher.Candidate(s.Zone), "", all)}
		if flaws := riskychange.Decide(riskychange.Change{After: found}, cfg.Mistakes()).Flaws; len(flaws) > 0 {
			t.Errorf("%s has the flaws %v, want none", wire.NameString(s.Apex()), flaws)
		}
		if r.files.Get(s.Domain()) != nil {
			tested++
		}
	}
	if files, _ := filepath.Glob(cfg.Zones + "/*.expect"); tested == 0 || tested != len(files) {
		t.Errorf("%d expectation files were read, want %d", tested, len(files))
	}
}

func TestUpdates(t *testing.T) {
	suite.Slow(t)
	const mail, wildcard, challenges = "mail A 192.0.2.25", "*.w A 192.0.2.1", "$GENERATE 10-50 c$ TXT 0123456789012345678901234567890123456789_$"
	r := serveZone(t, strings.Join([]string{mail, wildcard, "old MX 1 gone", "www CNAME web", "web A 192.0.2.1", "cdn ALIAS cdn.invalid."}, "\n"),
		"world www A gets 192.0.2.1\nworld cdn A gets cdn.invalid.\n", true)
	r.update("", "@ MX 1 MAIL\n_s._tcp SRV 0 0 1 a.w", "")
	r.update(mail, "", "mail exchanger")
	r.update(mail, "mail A 192.0.2.26", "")
	r.update(wildcard, "", "SRV target")
	r.update("", "old MX 2 mail", "")
	r.update("", "new MX 1 cdn", "") // its addresses have not been looked up yet
	r.update("cdn ALIAS cdn.invalid.", "cdn ALIAS typo.invalid.", "example.expect:2")
	r.update("", "web A 192.0.2.2", "example.expect:1")
	r.update("", "sub NS ns.sub", "no glue")
	r.update("", "sub NS ns.sub\nns.sub A 192.0.2.54", "")
	r.update("", `db._check TXT "v=check2; type=mysql; use=typo"`+"\n"+`mail._steer TXT "v=steer2; policy=all; check=db"`, "use=typo")

	r = serveZone(t, challenges, "", true)
	r.update(challenges, "", "")
}

// The clients that were enough for the first update do not include the network that the second one maps.
func TestNewMapIsTested(t *testing.T) {
	suite.Slow(t)
	r := serveZone(t, `a._site TXT "v=site1; net=192.0.2.0/25; at=50,8"
b._site TXT "v=site1; net=192.0.2.128/25; at=40,-74"
m._map TXT "v=map1; order=a,b"
www._steer TXT "v=steer2; policy=nearest; map=m; check=none"
www A 192.0.2.1
www A 192.0.2.129`, "world www A gets a\n", true)
	r.update("", "www A 192.0.2.2", "")
	r.update("", `m._map TXT "v=map1; order=b,a; net=198.51.100.0/24"`, "198.51.100.0/24 got")
}

func TestLossesAddUp(t *testing.T) {
	r := serveZone(t, hosts(1, 97), "", true)
	synctest.Test(t, func(*testing.T) {
		for i := 1; i <= 97; i++ { // a rolling deploy
			r.update(hosts(i, i), "", "")
			r.update("", hosts(100+i, 100+i), "")
		}
		r.update(hosts(101, 130), "", "")
		time.Sleep(9 * time.Minute)
		r.update(hosts(131, 150), "", "")
		r.update(hosts(151, 151), "", "51 of 100 records")
		time.Sleep(2 * time.Minute)
		r.update(hosts(151, 160), "", "")
		r.update(hosts(161, 170), "", "40 of 70 records")
		r.judge.Accept()
		r.update(hosts(161, 170), "", "")
	})
}

func TestWarningEnds(t *testing.T) {
	r := serveZone(t, hosts(1, 20), "", false)
	synctest.Test(t, func(t *testing.T) {
		after := func(what string, want int) {
			if got := r.judge.Problems(); len(got) != want {
				t.Errorf("after %s: got %v, want %d warnings", what, got, want)
			}
		}
		r.update(hosts(1, 20), "", "")
		r.update("", hosts(1, 1), "")
		after("a loss and a small repair", 1)
		r.update("", hosts(2, 20), "")
		after("a whole repair", 0)
		r.update("ns A 192.0.2.53", "", "")
		after("an error", 1)
		time.Sleep(time.Hour)
		after("an hour", 0)
	})
}

func TestTemporaryNamesMayGo(t *testing.T) {
	r := serveZone(t, hosts(1, 17), "", true)
	synctest.Test(t, func(*testing.T) {
		r.update("", hosts(101, 140), "")
		r.update(hosts(101, 140), "", "")
		r.update(hosts(1, 1), "", "")
		r.update(hosts(2, 17), "", "57 of 60 records")
		r.update("", hosts(101, 140), "")
		time.Sleep(11 * time.Minute)
		r.update(hosts(101, 140), "", "40 of 59 records")
	})

	r = serveZone(t, "", "", true) // a new zone is protected as soon as it is filled
	r.update("", hosts(1, 40), "")
	r.update(hosts(1, 40), "", "40 of 43 records")
}
