package lab

import (
	"net/netip"
	"testing"
)

// This file has the answers that a sender takes for a permanent error: no data, or no usable host.

// mailZone is shop.example, with the host mx1 in London and mx2 in New York.
func mailZone(lines ...string) []source {
	return []source{written("shop.example",
		"mx1 A 127.0.201.25",
		"mx2 A 127.0.202.25",
		`lon._site TXT "v=site1; net=127.0.201.0/24; net=fd00:201::/64; at=51.51,-0.13"`,
		`nyc._site TXT "v=site1; net=127.0.202.0/24; net=fd00:202::/64; at=40.71,-74.01"`,
		`smtp._check TXT "v=check1; type=smtp"`,
	).with(lines...)}
}

// mailboxesAt gives the hosts of some names the mailboxes.
func mailboxesAt(names ...string) func(m *mailSystem) []*host {
	return func(m *mailSystem) []*host {
		hosts := m.r.hostsOf(names...)
		m.addReceivers(hosts)
		return hosts
	}
}

func TestMailUnresolvedAlias(t *testing.T) {
	t.Parallel()
	lateResolver := netip.MustParseAddr("198.18.0.99")
	// By default, PowerDNS remembers a SERVFAIL for up to two minutes, which only makes the run longer.
	forgetful := powerDNS.with("forgetful", "packetcache-servfail-ttl=1\ndont-throttle-netmasks=0.0.0.0/0")
	alias := func(name string, prepare func(m *mailSystem)) mailScenario {
		return mailScenario{
			scenario: scenario{
				name:      name,
				zones:     mailZone("@ MX 10 mx", "mx ALIAS mail.provider.example."),
				outside:   []string{"mail.provider.example. A 198.18.26.25"},
				config:    "probe-resolver: " + lateResolver.String() + ":53\n" + mailTransfers,
				resolvers: []*resolverKind{unbound, bind, forgetful, knot},
			},
			servers:   mailboxesAt("mail.provider.example."),
			batchSize: mailFullBatch,
			story: func(m *mailSystem, _ []*host) {
				m.r.addAddress(lateResolver)
				prepare(m)
				batch := m.send(m.batchSize)
				m.r.startInstance(&instance{kind: unbound, name: "late-resolver", listen: []netip.Addr{lateResolver}, source: lateResolver})
				m.deliverQueued(batch)
				m.account("before the first look-up", batch)
			},
		}
	}
	compareMail(t,
		alias("ALIAS on the primary", func(*mailSystem) {}),
		alias("ALIAS on a secondary", (*mailSystem).answerFromSecondary),
	)
}

func TestMailEmptyAnswers(t *testing.T) {
	t.Parallel()
	compareMail(t,
		mailScenario{
			scenario: scenario{name: "empty=none on the MX set", zones: mailZone(
				"@ MX 10 mx1",
				"@ MX 10 mx2",
				`_steer TXT "v=steer1; type=MX; check=smtp; empty=none"`,
			)},
			servers: mailboxesEverywhere,
			faults:  onlyMailFaults("kill all"),
		},
		mailScenario{
			scenario: scenario{name: "empty=none on an MX host", zones: mailZone(
				"@ MX 10 mx1",
				`mx1._steer TXT "v=steer1; check=smtp; empty=none"`,
			)},
			servers: mailboxesEverywhere,
			faults:  onlyMailFaults("kill 127.0.201.25"),
		},
		mailScenario{
			scenario: scenario{name: "empty=none without MX", zones: mailZone(`mx1._steer TXT "v=steer1; check=smtp; empty=none"`)},
			domain:   "mx1.shop.example",
			servers:  mailboxesAt("mx1"),
			faults:   onlyMailFaults("kill 127.0.201.25"),
		},
		mailScenario{
			scenario: scenario{
				name:     "steered name without MX",
				zones:    mailZone("@ A 127.0.201.25", "@ A 127.0.202.25", `_steer TXT "v=steer1; check=smtp"`),
				variants: twoFamilies,
				better:   []string{mailDirect + "kill", mailDirect + "drain"},
			},
			servers: mailboxesAt("@"),
			faults:  onlyMailFaults("kill 127.0.201.25", "drain 127.0.201.25", "kill all"),
		},
	)
}

// The senders of these scenarios have no IPv6.
func TestMailUnusableHosts(t *testing.T) {
	t.Parallel()
	const filter = `_steer TXT "v=steer1; type=MX; check=smtp"`
	compareMail(t,
		mailScenario{
			scenario: scenario{name: "other MX has only IPv6", zones: mailZone("@ MX 10 mx1", "@ MX 10 mx6", "mx6 AAAA fd00:202::25", filter)},
			servers:  mailboxesEverywhere,
			faults:   onlyMailFaults("kill 127.0.201.25", "drain 127.0.201.25"),
		},
		mailScenario{
			scenario: scenario{name: "active step has only IPv6", zones: mailZone(
				"@ MX 10 mx1",
				"mx1 AAAA fd00:202::25",
				`mx1._steer TXT "v=steer1; policy=failover; order=nyc,lon; check=smtp"`,
			)},
			servers: mailboxesEverywhere,
			faults:  onlyMailFaults(),
		},
	)
}
