package lab

import "testing"

// These scenarios vary the sample mail.example, in which mx1 has the mailboxes and mx2 forwards to it.
const (
	mailPrimary = "127.0.21.25"
	mailBackup  = "127.0.22.25"
)

// mailFaultsAtBest starts the servers of mailboxesAtBest, and spares the backups all faults.
func mailFaultsAtBest(m *mailSystem) []*host {
	mailboxesAtBest(m)
	best, _ := mailExchangers(m.r, "@")
	return best
}

// mailSteeredPrimary gives the best MX a name with a steered address at each of two sites.
func mailSteeredPrimary(tags string) []source {
	return []source{sample("mail.example").replace("10 mx1", "10 in").with(
		"in A 127.0.21.24",
		"in A 127.0.22.24",
		`in._steer TXT "v=steer1; check=smtp; `+tags+`"`,
	)}
}

// mailOneAddress is the price of an answer with a single address.
var mailOneAddress = []exception{{phase: mailAtOnce + "unnoticed", why: "the only address in the answer is dead, so mail waits for a retry"}}

func TestQuickMailBackup(t *testing.T) {
	t.Parallel()
	compareMail(t, mailScenario{
		scenario: scenario{
			name:      "backup keeps its mail",
			zones:     []source{sample("mail.example")},
			resolvers: []*resolverKind{unbound},
			variants:  []variant{{signed: true}},
			quick:     true,
		},
		servers: mailboxesAtBest,
		faults:  onlyMailFaults("kill "+mailPrimary, "drain "+mailPrimary),
	})
}

func TestMailBackup(t *testing.T) {
	t.Parallel()
	bothPrimaries := onlyMailFaults("kill 127.0.21.24", "kill all", "drain all")
	compareMail(t,
		mailScenario{
			scenario: scenario{name: "three priorities", zones: []source{sample("mail.example").with("@ MX 30 mx3", "mx3 A 127.0.23.25")}},
			servers:  mailboxesAtBest,
			story: func(m *mailSystem, hosts []*host) {
				for _, kind := range []mailFaultKind{mailKill, mailDrain} {
					m.endure(mailFault{kind: kind, target: "first", hosts: hosts[:1]})
					m.endure(mailFault{kind: kind, target: "first and second", hosts: hosts[:2]})
					m.endure(mailFault{kind: kind, target: "first and third", hosts: []*host{hosts[0], hosts[2]}})
				}
			},
		},
		mailScenario{
			scenario: scenario{
				name:     "two primaries",
				zones:    []source{sample("mail.example").with("@ MX 10 mx0", "mx0 A 127.0.20.25")},
				variants: twoFamilies,
				better:   []string{mailDirect + "kill", mailDirect + "drain"},
			},
			servers: mailFaultsAtBest,
			faults:  onlyMailFaults("kill "+mailPrimary, "drain "+mailPrimary, "kill all", "drain all"),
		},
		mailScenario{
			scenario: scenario{
				name:     "backups in a short answer",
				zones:    []source{sample("mail.example").with("@ MX 20 mx3", "mx3 A 127.0.23.25").replace("type=MX", "type=MX; answers=1")},
				uncached: true,
			},
			servers: mailFaultsAtBest,
			faults:  onlyMailFaults("kill " + mailPrimary),
		},
		mailScenario{
			scenario: scenario{name: "backup behind a secondary", zones: []source{sample("mail.example")}, config: mailTransfers},
			servers:  mailFaultsAtBest,
			story: func(m *mailSystem, hosts []*host) {
				m.answerFromSecondary()
				m.endure(mailFault{kind: mailKill, target: mailPrimary, hosts: hosts})
			},
		},
		mailScenario{
			scenario: scenario{name: "nearest primary", zones: mailSteeredPrimary("policy=nearest"), exceptions: mailOneAddress},
			servers:  mailFaultsAtBest,
			faults:   bothPrimaries,
		},
		mailScenario{
			scenario: scenario{name: "failover primary", zones: mailSteeredPrimary("policy=failover; order=lon,nyc"), exceptions: mailOneAddress},
			servers:  mailFaultsAtBest,
			faults:   bothPrimaries,
		},
		mailScenario{
			scenario: scenario{
				name: "primary confined to a site",
				zones: []source{mailSteeredPrimary("policy=nearest; map=uk")[0].with(
					`uk._map TXT "v=map1; country=GB; order=lon; only=yes"`,
				)},
				exceptions: []exception{
					{phase: mailAtOnce, why: "only=yes forbids the other site, so mail waits"},
					{phase: mailDirect, why: "only=yes forbids the other site"},
				},
			},
			servers: mailFaultsAtBest,
			faults:  onlyMailFaults("kill 127.0.21.24", "drain 127.0.21.24"),
		},
		mailScenario{
			scenario: scenario{name: "backup as the last resort", zones: mailSteeredPrimary("empty=" + mailBackup)},
			servers:  mailFaultsAtBest,
			faults:   onlyMailFaults("kill all"),
			warnedBy: "steer-bounce",
		},
		mailScenario{
			scenario: scenario{
				name:     "backups behind one name",
				zones:    []source{sample("mail.example").with("mx2 A 127.0.23.25", `mx2._steer TXT "v=steer1; answers=1"`)},
				uncached: true,
			},
			warnedBy: "steer-bounce",
			servers:  mailFaultsAtBest,
			faults:   onlyMailFaults("kill " + mailPrimary),
		},
	)
}
