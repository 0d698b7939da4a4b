package delegation

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/cluster/fleet/fleettest"
	"geodns/internal/steer/snapshot"
	"geodns/tests/harness/suite"
)

const foreignDS = "@ DS 1 13 2 abababababababababababababababababababababababababababababababab\n"

const key = "@ DNSKEY 257 3 15 AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=\n"

// withOutsideSecondary lets a provider transfer the zones, so that its name servers may be serving our version.
const withOutsideSecondary = commonConfig + "transfer: {allow: [203.0.113.9]}\n"

func dsOfKey() string {
	record := parseRecords("example.org.", key, dns.TypeDNSKEY)[0].(*dns.DNSKEY)
	return record.ToDS(dns.SHA256).String() + "\n"
}

func TestFaultsAtTheParentEndWithTheirRepair(t *testing.T) {
	for want, entered := range map[string]string{
		"delegation-lost: org no longer delegates example.org":      "",
		"delegation-lost: org now delegates example.org to ns.prov": provider,
		"delegation-lost: org now delegates example.org to ns1":     "@ NS ns1\nns1 A 203.0.113.3\n",
		"to ns.provider.org (203.0.113.3), which the zone's NS":     right + provider,
		"has 192.0.2.20 as glue for ns2.example.org":                strings.Replace(right, "192.0.2.2", "192.0.2.20", 1),
		"has no address as glue for ns2.example.org":                strings.Replace(right, "ns2 A 192.0.2.2", "", 1),
		"delegation-ds-wrong":                                       right + foreignDS,
	} {
		simulate(t, func(t *testing.T, n *internet) {
			m := n.install("ns1")
			n.change(func() { n.entered = entered })
			m.expect("after the mistake", want)
			n.change(func() { n.entered = right })
			m.expect("after the repair")
		})
	}
}

func TestHarmlessDifferencesAreNoFaults(t *testing.T) {
	for name, entered := range map[string]string{
		"capitals":            strings.ToUpper(right),
		"a server fewer":      strings.Replace(right, "@ NS ns2", "", 1),
		"glue of one family":  strings.Replace(right, "ns3 AAAA 2001:db8::3", "", 1),
		"one right DS of two": right + foreignDS + dsOfKey(),
	} {
		simulate(t, func(t *testing.T, n *internet) {
			n.serve(right+key, "example.org.")
			n.entered = entered
			if m := n.install("ns1"); m.Summary().Delegated != 1 {
				t.Errorf("with %s: %s (%v), want a sound delegation", name, m.Summary().Summary(), m.Problems())
			}
		})
	}
}

func TestMoveFromAProvider(t *testing.T) {
	simulate(t, func(t *testing.T, n *internet) {
		n.entered = provider + foreignDS
		n.serve(provider, "example.org.")
		m := n.install("ns1")
		expectAdvice := func(want string) {
			t.Helper()
			m.expect("before the move")
			if got := m.Summary().Advice; !strings.Contains(got, want) {
				t.Errorf("the advice is %q, want %q in it", got, want)
			}
		}
		expectAdvice("its own NS records still lead to the present provider")
		n.change(func() { n.serve(right, "example.org.") })
		expectAdvice("ns2.example.org (192.0.2.2), ns3.example.org (192.0.2.3 and 2001:db8::3)")
		expectAdvice("remove the provider's DS record")
		n.change(func() { n.entered = provider + right })
		m.expect("with the provider left in the first delegation", "delegation-foreign-server")
	})
}

func TestNewNSRecordsInACopiedZoneAreNoLoss(t *testing.T) {
	simulate(t, func(t *testing.T, n *internet) {
		n.config = withOutsideSecondary
		n.entered = provider
		n.serve(provider, "example.org.")
		m := n.install("ns1")
		n.change(func() { n.entered = "" })
		m.expect("after the domain has expired", "delegation-lost")
		n.change(func() { n.entered = provider })
		m.stop()
		n.serve(right, "example.org.")
		n.change(m.start)
		m.expect("before the change at the registrar")
		n.change(func() { n.entered = right })
		n.change(func() { n.entered = provider })
		m.expect("after the registrar has undone the move", "delegation-lost")
	})
}

func TestProviderMaySignOurZone(t *testing.T) {
	simulate(t, func(t *testing.T, n *internet) {
		n.config = withOutsideSecondary
		n.entered = provider + dsOfKey()
		n.serve(provider, "example.org.")
		n.tamper = func(to string, r *dns.Msg) {
			if q := r.Question[0]; to == "203.0.113.3" && q.Qtype == dns.TypeDNSKEY {
				r.Answer = parseRecords(q.Name, key, q.Qtype)
			}
		}
		m := n.install("ns1")
		m.expect("with the provider's DS")
		n.change(func() { n.dropped = []string{"udp 203.0.113.3", "tcp 203.0.113.3"} })
		m.expect("with a silent provider", "delegation-server-silent")
		n.change(func() { n.dropped = nil })
		n.change(func() { n.entered = provider + foreignDS })
		m.expect("with the DS of an unknown key", "delegation-ds-wrong")
		n.change(func() { n.dropped = []string{"udp 203.0.113.3", "tcp 203.0.113.3"} })
		m.expect("with that DS and a silent provider", "delegation-ds-wrong", "delegation-server-silent")
		n.change(func() { n.dropped = nil })
		n.change(func() {
			n.entered = provider + right + dsOfKey()
			n.serve(provider+right, "example.org.")
		})
		m.expect("with our unsigned servers beside the provider's", "delegation-ds-wrong")
	})
}

func TestRepairCountsWithoutIPv6(t *testing.T) {
	simulate(t, func(t *testing.T, n *internet) {
		m := n.install("ns1")
		n.change(func() { n.dropped = []string{"udp 2001:", "tcp 2001:", "udp 192.0.2.3"} })
		m.expect("with a closed port", "192.0.2.3")
		n.change(func() { n.dropped = []string{"udp 2001:", "tcp 2001:"} })
		m.expect("after the repair")
	})
}

func TestReferralMayClaimAuthority(t *testing.T) {
	simulate(t, func(t *testing.T, n *internet) {
		m := n.install("ns1")
		n.change(func() { n.tamper = func(_ string, r *dns.Msg) { r.Authoritative = true } })
		m.expect("with the AA bit in the referral")
	})
}

func TestSilenceCountsOnlyIfProven(t *testing.T) {
	ns3 := []string{"udp 192.0.2.3", "tcp 192.0.2.3", "udp 2001:db8::3", "tcp 2001:db8::3"}
	for name, c := range map[string]struct {
		dropped, want []string
		away          string
		behindNAT     bool
	}{
		"UDP closed":          {dropped: ns3[:1], want: []string{"(192.0.2.3) of example.org does not answer over UDP;"}},
		"TCP closed":          {dropped: ns3[1:2], want: []string{"over TCP;"}},
		"IPv6 closed":         {dropped: ns3[2:], want: []string{"(2001:db8::3) of example.org does not answer over UDP or TCP"}},
		"TCP closed on all":   {dropped: []string{"tcp 192."}, want: []string{"ns2", "ns3"}},
		"seen through NAT":    {dropped: ns3[:1], behindNAT: true, want: []string{"over UDP;"}},
		"no IPv6 here":        {dropped: []string{"udp 2001:", "tcp 2001:"}},
		"no outgoing TCP":     {dropped: []string{"tcp"}},
		"NAT without hairpin": {dropped: []string{"udp 192.0.2.1", "udp 192.0.2.2"}, behindNAT: true},
		"a lost member":       {dropped: ns3, away: "ns3"},
	} {
		simulate(t, func(t *testing.T, n *internet) {
			n.behindNAT = c.behindNAT
			n.dropped = c.dropped
			n.away = c.away
			m := n.install("ns1")
			m.expect("with "+name, c.want...)
			if m.Summary().Unknown > 0 {
				t.Errorf("with %s: %s, want the parent's answer", name, m.Summary().Summary())
			}
		})
	}
}

func TestSilentServerIsOneFaultForAllZones(t *testing.T) {
	simulate(t, func(t *testing.T, n *internet) {
		n.serve(right, "a.org.", "b.org.", "c.org.")
		m := n.install("ns1")
		n.change(func() { n.dropped = []string{"udp 192.0.2.2"} })
		m.expect("with a closed port", "192.0.2.2")
		n.change(func() { n.away = "ns2" })
		m.expect("while that server reboots", "192.0.2.2")
		n.change(func() {
			n.away = ""
			n.dropped = nil
		})
		m.expect("after the repair")
	})
}

func TestZoneIsCheckedSoonAfterItsFirstTransfer(t *testing.T) {
	simulate(t, func(t *testing.T, n *internet) {
		awaited := snapshot.Unavailable("\x07example\x03org\x00")
		n.snapshot.Store(&snapshot.Snapshot{Zones: snapshot.NewTable().With(snapshot.Change{Put: []*snapshot.Served{awaited}})})
		m := n.install("ns1")
		n.serve(right, "example.org.")
		time.Sleep(2 * time.Minute)
		if got := m.Summary(); got.Delegated != 1 {
			t.Errorf("two minutes after the transfer: %s, want it delegated", got.Summary())
		}
	})
}

func TestServerWithoutTheZone(t *testing.T) {
	simulate(t, func(t *testing.T, n *internet) {
		n.tamper = func(to string, r *dns.Msg) {
			if to == "192.0.2.2" {
				r.Rcode = dns.RcodeRefused
			}
		}
		n.install("ns1").expect("with a lame server", "does not answer for example.org: REFUSED")
	})
}

func TestUnreachableParentChangesNothing(t *testing.T) {
	for why, breakParent := range map[string]func(*internet){
		"cannot find the parent":         func(n *internet) { n.dropped = []string{"udp " + resolverAddr} },
		"name servers of org: timed out": func(n *internet) { n.dropped = []string{"udp " + registryAddr, "udp " + registryIPv6} },
		"neither a referral nor authoritative": func(n *internet) {
			n.tamper = func(to string, r *dns.Msg) {
				if to != resolverAddr {
					r.Ns = nil
					r.Authoritative = false
				}
			}
		},
	} {
		simulate(t, func(t *testing.T, n *internet) {
			m := n.install("ns1")
			n.change(func() { breakParent(n) })
			if got := m.Summary(); got.Unknown != 1 || !strings.Contains(got.Why, why) {
				t.Errorf("got %s, want it unknown: %s", got.Summary(), why)
			}
		})
		simulate(t, func(t *testing.T, n *internet) {
			m := n.install("ns1")
			n.change(func() { n.entered = "" })
			n.change(func() { breakParent(n) })
			m.expect("with "+why, "delegation-lost")
		})
	}
}

func TestLossIsRemembered(t *testing.T) {
	simulate(t, func(t *testing.T, n *internet) {
		m := n.install("ns1")
		m.stop()
		n.entered = ""
		n.change(m.start)
		m.expect("after a loss while it was stopped", "delegation-lost")
		m.stop()
		m.start()
		m.expect("right after a restart", "delegation-lost")
		rebuilt := n.install("ns2")
		n.change(func() {})
		m.stop()
		n.change(func() {})
		rebuilt.expect("after a rebuild", "delegation-lost")
		n.install("ns1").expect("after the rebuild of the only witness", "delegation-lost")
	})
}

func TestTurningOffAndRemovingForget(t *testing.T) {
	for name, leave := range map[string]func(*member){
		"the zone's setting": func(m *member) { m.reload(commonConfig + "zone: {example.org: {watch-delegation: false}}") },
		"a wildcard": func(m *member) {
			m.reload(commonConfig + `zone: {"*": {watch-delegation: false}, example.org: {shared: true}}`)
		},
		"a private zone": func(m *member) { m.reload(commonConfig + "zone: {example.org: {query-allow: [10.0.0.0/8]}}") },
		"no resolver":    func(m *member) { m.reload(strings.Replace(commonConfig, resolverAddr+":53", "off", 1)) },
		"a removal":      func(m *member) { m.n.change(func() { m.n.serve(right, "corp.internal.") }) },
	} {
		simulate(t, func(t *testing.T, n *internet) {
			m := n.install("ns1")
			n.change(func() { n.entered = provider })
			leave(m)
			m.expect("after " + name)
			n.change(func() { clear(n.asked) })
			m.stop()
			if len(n.asked) > 0 {
				t.Errorf("after %s, it asked for %v, want no query", name, n.asked)
			}
			n.serve(right, "example.org.")
			n.config = commonConfig
			n.change(m.start)
			m.expect("after undoing " + name)
		})
	}
}

func TestGuardKeepsQueriesFromAParent(t *testing.T) {
	simulate(t, func(t *testing.T, n *internet) {
		n.tamper = func(_ string, r *dns.Msg) {
			if q := r.Question[0]; q.Name == "tld.org." {
				r.Answer = parseRecords(q.Name, "@ A 10.0.0.1\n", q.Qtype)
			}
		}
		m := n.install("ns1")
		m.stop()
		if got := m.Summary().Why; !strings.Contains(got, "probe-allow") || n.asked["example.org."] > 0 {
			t.Errorf("got the reason %q after the queries %v, want probe-allow, and no query for the zone", got, n.asked)
		}
	})
}

func TestManyZonesSpareTheParent(t *testing.T) {
	for _, zones := range []int{300, 10_000} {
		t.Run(fmt.Sprint(zones), func(t *testing.T) {
			suite.Extra.Case(t, zones == 300)
			simulate(t, func(t *testing.T, n *internet) { checkPace(t, n, zones) })
		})
	}
}

func checkPace(t *testing.T, n *internet, zones int) {
	n.serve(right, nameZones(zones)...)
	members := []*member{n.install("ns1"), n.install("ns2"), n.install("ns3")}
	for range zones / 25 { // frequent reloads must neither add queries, nor keep any zone waiting
		members[0].Recheck()
		time.Sleep(time.Minute)
	}
	for _, m := range members {
		m.stop()
		if got := m.Summary(); got.Delegated != zones {
			t.Errorf("%s has %s, want all %d zones checked", m.name, got.Summary(), zones)
		}
	}
	perSecond := map[int64]int{}
	most := 0
	for _, at := range n.parentQueries {
		perSecond[at.Unix()]++
		most = max(most, perSecond[at.Unix()])
	}
	t.Logf("%.2f queries a second, and at most %d", float64(len(n.parentQueries))/time.Since(n.parentQueries[0]).Seconds(), most)
	if most > 5 {
		t.Errorf("the parent and the resolver got %d queries in one second, want at most 5", most)
	}
}

// Later releases must read this file, and these topics.
func TestFormats(t *testing.T) {
	const stored = `{"example.org.":{"delegated":true,"presumed":"ns2.example.org.",` +
		`"faults":[{"code":"delegation-server-silent","host":"ns2.example.org.",` +
		`"address":"192.0.2.2","silent":true,"text":"closed","remedy":"open it","since":"1999-12-31T00:00:00Z"}]}}` + "\n"
	simulate(t, func(t *testing.T, n *internet) {
		n.dropped = []string{"udp"}
		m := n.install("ns1")
		m.stop()
		must(0, os.WriteFile(m.File, []byte(stored), 0o600))
		n.change(m.start)
		m.expect("with the file of format 1.9", "closed; open it")
		m.stop()
		newer := strings.Replace(stored, "]", `],"resolver":"203.0.113.1:53","blind":"1999-12-01T00:00:00Z"`, 1)
		must(0, os.WriteFile(m.File, []byte(newer), 0o600))
		n.change(m.start)
		m.expect("with the file of format 1.10", "closed; open it", "delegation-unknown")
		if got := string(must(os.ReadFile(m.File))); got != newer {
			t.Errorf("the file was rewritten as %s, want %s", got, newer)
		}
	})
	pair := fleettest.NewPair(t)
	send := func() { topicLost.SetEach(pair.Sender, map[string]bool{"example.org.": true}) }
	pair.ExpectBytes("delegation-lost", send, map[string]string{"example.org.": "true"})
	send = func() { topicWorks.SetEach(pair.Sender, map[string]bool{"example.org.": false}) }
	pair.ExpectBytes("delegation-works", send, map[string]string{"example.org.": "false"})
}
