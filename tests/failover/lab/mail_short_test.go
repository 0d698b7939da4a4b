package lab

import (
	"fmt"
	"net/netip"
	"testing"
)

// loseSites cuts the senders off each site in turn. The probes still pass, so each message meets
// an answer like one that a resolver had cached before the site was lost.
func (m *mailSystem) loseSites(hosts []*host) {
	for _, site := range sitesOf(hosts) {
		lost := atSite(hosts, site)
		var addrs []netip.Addr
		for _, h := range lost {
			addrs = append(addrs, h.addrs[0])
		}
		reconnect := m.filter("filter", fmt.Sprintf("ip saddr %s ip daddr { %s } tcp dport 25 reject with tcp reset",
			mailSenderNetwork, each("%s", addrs, ", ")))
		batch := m.send(m.batchSize)
		if len(batch.where(func(message *mailMessage) bool { return message.touched(lost) })) == 0 {
			m.r.Errorf("no message tried the lost site %s, want about half of %d", site, len(batch))
		}
		reconnect()
		m.deliverQueued(batch)
		m.account("unnoticed loss of a site", batch)
	}
}

func TestQuickMailShortAnswers(t *testing.T) {
	t.Parallel()
	compareMail(t, mailScenario{
		scenario: scenario{
			name: "two of four MX",
			zones: mailZone(
				"@ MX 10 mx1", "@ MX 10 mx2", "@ MX 10 mx3", "@ MX 10 mx4",
				"mx3 A 127.0.201.26",
				"mx4 A 127.0.202.26",
				`_steer TXT "v=steer1; type=MX; answers=2"`,
			),
			resolvers: []*resolverKind{unbound},
			variants:  []variant{{}},
			uncached:  true,
			quick:     true,
		},
		servers: mailboxesEverywhere,
		story:   (*mailSystem).loseSites,
	})
}

func TestMailShortAnswers(t *testing.T) {
	t.Parallel()
	afterDrain := func(m *mailSystem, hosts []*host) {
		m.r.drain(hosts[1])
		m.settle()
		m.loseSites(hosts)
	}
	compareMail(t,
		mailScenario{
			scenario:  scenario{name: "three of eight MX", zones: []source{sample("active.example")}, uncached: true},
			servers:   mailboxesEverywhere,
			story:     (*mailSystem).loseSites,
			batchSize: mailFullBatch,
		},
		mailScenario{
			scenario: scenario{
				name:     "two of eight addresses after a drain",
				zones:    []source{sample("active.example").with("shop MX 10 www")},
				uncached: true,
			},
			domain:    "shop.active.example",
			servers:   mailboxesAt("www"),
			story:     afterDrain,
			batchSize: mailFullBatch,
		},
	)
}
