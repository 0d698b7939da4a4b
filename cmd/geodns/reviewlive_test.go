package main

import (
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/clitest"
	reviewcmd "geodns/cmd/geodns/internal/review"
	"geodns/internal/analyze/review"
	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// liveSites are the sites of the random zones. The i-th has the network 127.0.(171+i).0/24.
var liveSites = []string{"a", "b", "c", "d"}

// liveNets may appear in a map. The first is in Germany, the second has no location.
var liveNets = []string{"11.7.0.0/16", "100.128.0.0/24"}

// randomParts returns the parts of a zone that a change replaces one by one.
func randomParts(rng *rand.Rand) (parts []string) {
	pick := func(list ...string) string { return list[rng.IntN(len(list))] }
	order := func() string {
		var list []string
		for _, i := range rng.Perm(len(liveSites))[:1+rng.IntN(3)] {
			list = append(list, liveSites[i])
		}
		return strings.Replace(strings.Join(list, ","), ",", pick(",", ",", "+"), 1)
	}
	for i, name := range liveSites {
		drain := pick("", "", "", "", "; drain=yes")
		if name == "d" {
			drain = "" // while no step is up, a failover's answer depends on its history
		}
		parts = append(parts, fmt.Sprintf("%s._site TXT \"v=site1; net=127.0.%d.0/24; at=%d,%d%s\"\n", name, 171+i, rng.IntN(100)-40, rng.IntN(300)-150, drain))
	}
	for _, selector := range []string{"group=EU", "country=US; country=BR", "continent=AS", "net=" + liveNets[0], "net=" + liveNets[1]} {
		parts = append(parts, fmt.Sprintf("m._map TXT \"v=map1; order=%s; %s%s\"\n", order(), selector, pick("", "", "; only=yes")))
	}
	parts[len(parts)-1] = pick(parts[len(parts)-1], "")
	for _, name := range []string{"www", "api", "db"} {
		text := ""
		for i := range liveSites {
			for node := range 1 + rng.IntN(2) {
				text += fmt.Sprintf("%s A 127.0.%d.%d\n", name, 171+i, 1+node)
			}
		}
		policy := pick("policy=nearest", "policy=nearest; default=b; country=JP:c", "policy=nearest; map=m", "policy=nearest; map=m", "policy=all")
		policy = pick(policy, policy+"; empty=none", policy+"; floor=2", policy, "policy=failover; order="+pick("a,b,d", "c,b,d", "c,a,d", "b+c,d", "c,d,a"))
		parts = append(parts, text, fmt.Sprintf("%s._steer TXT \"v=steer2; %s; check=web\"\n", name, policy))
	}
	return parts
}

// liveZone returns a zone whose checks use a port. The name "all" keeps every node probed, and "map" the map in use.
func liveZone(parts []string, port int) string {
	text := harness.ZoneText(1, 5) + fmt.Sprintf("ftp CNAME www\nweb._check TXT \"v=check2; type=tcp; port=%d; every=800ms; timeout=800ms; fall=4; rise=2\"\nall._steer TXT \"v=steer2; check=web\"\nmap._steer TXT \"v=steer2; policy=nearest; map=m; check=none\"\n", port)
	for i := range 2 * len(liveSites) {
		text += fmt.Sprintf("all A 127.0.%d.%d\nmap A 127.0.%[1]d.%[2]d\n", 171+i/2, 1+i%2)
	}
	return text + strings.Join(parts, "")
}

// listenAt opens one port on the nodes of the given sites.
func listenAt(t *testing.T, sites ...int) (port int) {
	port = int(harness.FreePort(t).Port())
	for i := range 2 * len(sites) {
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.%d.%d:%d", 171+sites[i/2], 1+i%2, port))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = l.Close() })
	}
	return port
}

// observed returns the addresses that a server answers, or the RCODE, or NODATA.
func observed(t *testing.T, at, name string, subnet netip.Prefix) (list []string) {
	m := exchange(t, at, []string{name, "A"}, subnet)
	for _, rr := range m.Answer {
		if a, ok := rr.(*dns.A); ok {
			list = append(list, a.A.String())
		} else if len(m.Answer) == 1 {
			return observed(t, at, rr.(*dns.CNAME).Target, subnet)
		}
	}
	if list == nil {
		return []string{strings.Replace(dns.RcodeToString[m.Rcode], "NOERROR", "NODATA", 1)}
	}
	return slices.Sorted(slices.Values(list))
}

// movedShare returns the fraction of clients that go to another site if they pick evenly from each list.
func movedShare(from, to []string) (sum float64) {
	shares := map[string]float64{}
	site := func(a string) string { return a[:min(len("127.0.171"), len(a))] }
	for _, a := range from {
		shares[site(a)] += 1 / float64(len(from))
	}
	for _, a := range to {
		shares[site(a)] -= 1 / float64(len(to))
	}
	for _, share := range shares {
		sum += math.Abs(share) / 2
	}
	return sum
}

// For random changes, diff and test agree with what a server answers: with everything up, with a
// site that really fails its checks, and with a drained one.
func TestReviewAgreesWithServer(t *testing.T) {
	changes := suite.Count(t, 4, 24)
	rng := suite.Rand(t, 0)
	up, down, parts, at := listenAt(t, 0, 1, 2, 3), listenAt(t, 0, 1, 3), randomParts(rng), harness.FreePort(t).String()

	// The server has three copies of the zone, of which the commands read one.
	s, conditions := newSite(t), map[string]string{"up": "", "down": "down=c", "drained": "drained=b"}
	serve := func() {
		for zone, port := range map[string]int{"up": up, "down": down, "drained": up} {
			s.write("zones/"+zone+".example.zone", liveZone(parts, port))
		}
	}
	serve()
	s.write("geo.mmdb", clitest.ReviewDatabase(t, clitest.ReviewCountries))
	s.write("geodns.yaml", fmt.Sprintf("listen: [%q]\nstore: geodns.db\ncontrol: control.sock\nhttp: \"\"\nwatch: off\nprobe-allow: [127.0.0.0/8]\ngeo: {database: geo.mmdb}\n", at))
	s.begin()
	s.must("drain", "b", "--zone", "drained.example", "--force")

	clients := map[string]netip.Prefix{"": netip.MustParsePrefix("99.0.0.0/24")} // by country or network
	for i, code := range clitest.ReviewCountries {
		clients[code] = netip.MustParsePrefix(fmt.Sprintf("%d.%d.0.0/24", 11+i, 8+rng.IntN(200)))
	}
	for _, p := range liveNets {
		clients[p] = netip.PrefixFrom(netip.MustParsePrefix(p).Addr(), 24)
	}
	type key struct{ zone, name, client string }
	names := []string{"www", "api", "db", "ftp"}
	// look returns the server's answers, and a directory whose expectations and query log list them.
	look := func() (answers map[key][]string, dir string) {
		answers, dir = map[key][]string{}, t.TempDir()
		var expect, log strings.Builder
		for zone, condition := range conditions {
			for _, name := range names {
				for label, subnet := range clients {
					got := observed(t, at, name+"."+zone+".example", subnet)
					answers[key{zone, name, label}] = got
					fmt.Fprintln(&expect, subnet, name, "A", condition, "gets", strings.Join(got, " "))
					if len(label) == 2 {
						fmt.Fprintln(&expect, label, name, "A", condition, "except=networks gets", strings.Join(got, " "))
					}
					fmt.Fprintln(&log, subnet, name+".up.example A")
				}
			}
		}
		clitest.WriteTree(t, dir, "up.example.zone", liveZone(parts, up), "up.example.expect", expect.String(), "log", log.String())
		return answers, dir
	}
	config := " --config " + s.config
	decode := func(line string, into any) {
		var out, errs strings.Builder
		if code := run(strings.Fields(line+" -o json"+config), &out, &errs); code > cli.ExitFailure ||
			json.Unmarshal([]byte(out.String()), into) != nil {
			t.Fatalf("geodns %s: %d %s", line, code, &errs)
		}
	}
	// settled waits until test passes the server's answers, which follow its probes with a delay.
	settled := func() (answers map[key][]string, dir string) {
		if !harness.Within(harness.Patience, 100*time.Millisecond, func() bool {
			answers, dir = look()
			var tested reviewcmd.TestReport
			decode("test "+dir, &tested)
			return tested.Failed == 0
		}) {
			geodns.Expect(t, "test "+dir+config, cli.ExitOK)
			t.Fatalf("the server does not meet the expectations for this zone:\n%s", liveZone(parts, up))
		}
		return answers, dir
	}
	await(t, "site c is down", func() bool { return s.status().Nodes.Counts.Down == 2 })
	before, old := settled()
	moves, fallbacks := 0, 0
	for round := 0; round < changes || moves == 0 || fallbacks == 0; round++ {
		was, fresh := strings.Join(parts, ""), randomParts(rng)
		for range 1 + rng.IntN(4) {
			i := rng.IntN(len(parts))
			parts[i] = fresh[i]
		}
		serve()
		if code, out, errs := s.geodns("reload"); code != cli.ExitOK {
			t.Fatalf("reload: %s%s", out, errs)
		}
		after, now := settled()

		// The old expectations fail against the server exactly where its answers have changed.
		var stale reviewcmd.TestReport
		decode("test --server "+at+" "+old, &stale)
		var world, logged review.Diff
		decode("diff "+old+" "+now, &world)
		decode("diff "+old+" "+now+" --queries "+now+"/log", &logged)
		changed, total := 0, 0.0
		for _, name := range names {
			var n review.NameDiff
			if i := slices.IndexFunc(world.Names, func(n review.NameDiff) bool { return n.Name == name+".up.example." }); i >= 0 {
				n = world.Names[i]
			}
			for label := range clients {
				usual, failed := key{"up", name, label}, key{"down", name, label}
				share := movedShare(before[usual], after[usual])
				if total += share; !slices.Equal(before[usual], after[usual]) {
					if changed++; len(label) == 2 {
						changed++ // a country has two lines
					}
				}
				if name == "ftp" {
					continue // an unchanged alias is listed only with a log
				}
				if label == liveNets[1] && !strings.Contains(was+strings.Join(parts, ""), label) {
					label = "" // no map names it
				}
				has := func(m review.Move) bool {
					return slices.ContainsFunc(m.Countries, func(c review.CountryShare) bool { return c.Country == label }) ||
						slices.ContainsFunc(m.Networks, func(p netip.Prefix) bool { return p.String() == label })
				}
				if listed := slices.ContainsFunc(n.Moves, has); listed != (share > 1e-9) {
					t.Errorf("%s for %q: the server went from %s to %s, but diff has %+v", name, label, before[usual], after[usual], n.Moves)
				} else if listed {
					moves++
				}
				atC := func(a string) bool { return strings.HasPrefix(a, "127.0.173.") }
				if share > 1e-9 || !slices.ContainsFunc(before[usual], atC) {
					continue
				}
				listed := slices.ContainsFunc(n.Fallbacks, func(m review.Move) bool { return m.Down == "c" && has(m) })
				if listed != (movedShare(before[failed], after[failed]) > 1e-9) {
					t.Errorf("%s for %q with c down: the server went from %s to %s, but diff has %+v", name, label, before[failed], after[failed], n.Fallbacks)
				} else if listed {
					fallbacks++
				}
			}
		}
		if want := 100 * total / float64(len(names)*len(clients)); math.Abs(logged.Percent-want) > 1e-6 {
			t.Errorf("diff moves %v %% of the queries, and the server %v %%", logged.Percent, want)
		}
		if stale.Failed != changed || stale.Skipped != 2*(stale.Passed+stale.Failed) {
			t.Errorf("test --server: %d passed, %d failed, %d skipped; want %d failed", stale.Passed, stale.Failed, stale.Skipped, changed)
		}
		clitest.WriteTree(t, now, "recorded/up.example.zone", liveZone(parts, up))
		geodns.Expect(t, "test --record "+now+"/recorded"+config, cli.ExitOK)
		geodns.Expect(t, "test "+now+"/recorded"+config, cli.ExitOK)
		geodns.Expect(t, "test --server "+at+" "+now+"/recorded"+config, cli.ExitOK)
		if t.Failed() {
			t.Fatalf("round %d:\n%s", round, liveZone(parts, up))
		}
		before, old = after, now
	}
	t.Logf("compared %d moves and %d changed fallbacks", moves, fallbacks)
}
