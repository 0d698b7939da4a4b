package publish

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"geodns/internal/dns/alias"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/steer"
	"geodns/internal/steer/conditions"
	"geodns/tests/harness/suite"
)

// keyring signs the zones whose names begin with "signed".
type keyring struct{ keys *dnssec.Keys }

func (k *keyring) For(apex wire.Domain, _ *zone.Zone) (*dnssec.Keys, error) {
	if strings.HasPrefix(apex.String(), "signed") {
		return k.keys, nil
	}
	return nil, nil
}

func newHostingServer(t *testing.T, mode alias.Mode) *server {
	s := newServer(t)
	s.o.Rules = rules(func([]byte) ZoneSettings { return ZoneSettings{Transferable: true, Aliases: mode} })
	s.o.Keyring = &keyring{testKeys(1)}
	s.EndStartup()
	return s
}

func clusterZone(policy string) string {
	return `www A 192.0.2.1
www A 192.0.2.2
www A 198.51.100.1
www AAAA 2001:db8:1::1
www._steer TXT "v=steer2; check=web; ` + policy + `"
web._check TXT "v=check2; type=tcp; port=80"
lon._site TXT "v=site1; net=192.0.2.0/24; at=51.51,-0.13"
nyc._site TXT "v=site1; net=198.51.100.0/24; net=2001:db8:1::/48; at=40.71,-74.01"
`
}

func (s *server) toggleDrain(name string) {
	s.t.Helper()
	if undone, err := s.UndrainAs(conditions.Caller{}, "", name, false); err == nil && len(undone.Drains) > 0 {
		return
	}
	if _, err := s.Drain(conditions.DrainOrder{Name: name, Force: true}); err != nil {
		s.t.Fatalf("Drain(%q): %v", name, err)
	}
}

func (s *server) publishState() {
	s.State.Changed()
	s.Aliases.Sync(context.Background())
	s.follow()
}

// compareWithCompiled compares a zone's served program with the one that Compile returns.
func (s *server) compareWithCompiled(origin, when string) {
	s.t.Helper()
	got := s.served(origin).Program()
	want, _ := s.Programs.Compile(got.Zone(), nil)
	parts := func(p *steer.Program) map[string]any {
		list := slices.Clone(p.Rules())
		commands := zonefile.Lines(p.CommandRecords(), steer.MaxDrains)
		slices.Sort(commands)
		return map[string]any{
			"rules": list, "targets": p.Targets, "sites": p.Sites, "signatures": p.Signatures,
			"commands": commands, "hash of commands": p.CommandsHash(), "emptied aliases": p.EmptiedAliases(),
		}
	}
	wanted := parts(want)
	for name, part := range parts(got) {
		if !reflect.DeepEqual(part, wanted[name]) {
			diff := cmp.Diff(wanted[name], part, cmp.Exporter(func(reflect.Type) bool { return true }))
			s.t.Fatalf("%s: the %s of %s differ (-compiled +served):\n%s\n%s", when, name, origin, diff, s.recordsAt(origin, ""))
		}
	}
}

func TestKeptRulesMatchCompile(t *testing.T) {
	suite.Slow(t)
	policies := []string{"policy=nearest", "policy=all; floor=50%", "policy=failover; order=lon,nyc", "policy=failover; order=lon,nyc; failback=manual"}
	customers := []string{
		"@ ALIAS www.host.test.\n",
		"@ 20 ALIAS www.host.test.\nshop ALIAS www.host.test.\n",
		"@ ALIAS www.host.test.\n_steer TXT \"v=steer2; policy=nearest; check=web; with=host.test.\"\n",
		"mail ALIAS www.host.test.\n@ MX 10 mail\n@ MX 20 ns1\n_steer TXT \"v=steer2; type=MX; check=web; with=host.test.\"\n",
	}
	for seed := range suite.Seeds(t, suite.Count(t, 8, 64)) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		s := newHostingServer(t, []alias.Mode{alias.NarrowSteered, alias.NarrowAll}[rnd.IntN(2)])
		origins := []string{"host.test."}
		files := []string{"host.test.", clusterZone(policies[int(seed)%len(policies)])}
		for i, text := range slices.Concat(customers, customers) {
			origins = append(origins, fmt.Sprintf("%s%d.test.", []string{"plain", "signed"}[i/len(customers)], i))
			files = append(files, origins[i+1], text)
		}
		s.load(files...)
		for step := range 25 {
			before := s.Snapshot().Zones
			if k := keysOf(s.served("host.test.").Program())[rnd.IntN(4)]; rnd.IntN(2) == 0 {
				s.toggleDrain([]string{"lon", "nyc", k.addr.String()}[rnd.IntN(3)])
			} else if s.watch.down[k] {
				delete(s.watch.down, k)
			} else {
				s.watch.down[k] = true
			}
			s.ApplyVerdicts()
			s.publishState()
			// Revise numbers the parts of a rule in another way than Compile, and has its own test.
			origins = slices.DeleteFunc(origins, func(origin string) bool {
				return !s.served(origin).Program().HasRule(before.Named(zonefile.Apex(origin)).Program().Rule(0))
			})
			for _, origin := range origins {
				s.compareWithCompiled(origin, fmt.Sprintf("seed %d, step %d", seed, step))
			}
		}
		publishesDecisions := strings.Contains(files[1], "failback=manual")
		if keptAll := slices.Contains(origins, "plain0.test.") && slices.Contains(origins, "signed4.test."); !keptAll && !publishesDecisions {
			t.Errorf("seed %d: only %v have kept their rules, want those with a plain ALIAS too", seed, origins)
		}
	}
}

// snapshotCounter counts the Snapshots in which versions enter service.
type snapshotCounter struct{ swaps int }

func (c *snapshotCounter) watch(s *server) {
	swapped := s.Programs.swapped
	s.Programs.swapped = func(list []*draft) {
		c.swaps++
		swapped(list)
	}
}

func hostMany(t *testing.T, zones int, label string) *server {
	s := newHostingServer(t, alias.NarrowAll)
	files := []string{"host.test.", clusterZone("policy=nearest")}
	for i := range zones {
		files = append(files, fmt.Sprintf("z%d.test.", i), "www ALIAS www.host.test.\n")
	}
	s.load(append(files, label+".test.", "www ALIAS www.host.test.\n")...)
	return s
}

func (s *server) wantPublished(zones int, addr string, want bool) {
	s.t.Helper()
	for i := range zones {
		if records := s.recordsAt(fmt.Sprintf("z%d.test.", i), "www"); strings.Contains(records, addr) != want {
			s.t.Fatalf("zone %d has the address %s: %t, want %t:\n%s", i, addr, !want, want, records)
		}
	}
}

func TestDrainOfManyZonesIsOnePass(t *testing.T) {
	const zones = 2*zonesAtOnce + 1
	s := hostMany(t, zones, "last")
	before := s.served("host.test.").Program()
	var c snapshotCounter
	c.watch(s)
	s.toggleDrain("lon")
	s.publishState()
	s.wantPublished(zones, "192.0.2.1", false)
	if c.swaps > 4 {
		t.Errorf("the drain took %d Snapshots, want one for the cluster's zone and three for the others", c.swaps)
	}
	if after := s.served("host.test.").Program(); len(after.Commands) != 1 || !after.HasRule(before.Rule(0)) {
		t.Errorf("the zone has the commands %v, want the drain beside the same rules", after.Commands)
	}
}

// brokenSigner is a key that has stopped working.
type brokenSigner struct{ crypto.Signer }

func (brokenSigner) Sign(io.Reader, []byte, crypto.SignerOpts) ([]byte, error) {
	return nil, errors.New("broken")
}

func TestZoneThatCannotBeSignedHoldsUpNoOther(t *testing.T) {
	const zones = 5
	s := hostMany(t, zones, "signed")
	keys := s.o.Keyring.(*keyring).keys
	keys.Data.Signer = brokenSigner{keys.Data.Signer}
	s.toggleDrain("lon")
	s.publishState()
	s.wantPublished(zones, "192.0.2.1", false)
	if failed := slices.Collect(maps.Keys(s.Aliases.Problems())); !slices.Equal(failed, []wire.Domain{zonefile.Apex("signed.test.")}) {
		t.Errorf("the aliases of %v have problems, want only those of signed.test.", failed)
	}
}
