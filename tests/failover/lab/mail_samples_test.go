package lab

import (
	"slices"
	"testing"
	"time"
)

// mailboxesEverywhere gives every MX host the mailboxes.
func mailboxesEverywhere(m *mailSystem) []*host {
	hosts := slices.Concat(mailExchangers(m.r, "@"))
	m.addReceivers(hosts)
	return hosts
}

// mailboxesAtBest gives the best MX hosts the mailboxes, and makes the others backups.
func mailboxesAtBest(m *mailSystem) []*host {
	best, worse := mailExchangers(m.r, "@")
	m.addReceivers(best)
	m.addBackups(worse)
	return slices.Concat(best, worse)
}

// mailboxesBesideDatabase is mailboxesEverywhere for a mail host that is a database too. The run has
// no database, so that check only connects.
func mailboxesBesideDatabase(m *mailSystem) []*host {
	m.r.zones[0].editTags("check", func(_ string, t *tags) {
		if t.get("type") == "mysql" {
			t.remove("use")
			t.set("type", "tcp")
			t.set("port", "3306")
		}
	})
	return mailboxesEverywhere(m)
}

func mailSample() []source {
	return []source{sample("mail.example"), sample("21.0.127.in-addr.arpa"), sample("22.0.127.in-addr.arpa")}
}

// mailAvoidsFaultyHosts is what a steered MX set gains. Senders try the next host by themselves.
var mailAvoidsFaultyHosts = []string{mailDirect + "kill", mailDirect + "drain", mailDirect + "slow"}

// copingTime is how long the manual lets a cascade keep slow hosts beside one that works.
const copingTime = 40 * time.Second

// outlastSlowHosts slows down all hosts but the first. After copingTime, no message may meet them.
func outlastSlowHosts(m *mailSystem, hosts []*host) {
	slow := hosts[1:]
	m.r.slow(slow...)
	m.settle()
	if m.r.steered {
		time.Sleep(copingTime) // the first host shows that it copes
	}
	batch := m.send(m.batchSize)
	avoidsThem := func(message *mailMessage) bool { return !message.touched(slow) }
	m.count(mailDirect+"slow for long", batch, avoidsThem)
	for _, message := range batch {
		if m.r.steered && !avoidsThem(message) {
			m.r.Fatalf("a message met a slow host after %v, want none", copingTime)
		}
	}
}

func TestMailSamples(t *testing.T) {
	t.Parallel()
	compareMail(t,
		mailScenario{
			scenario:  scenario{name: "mail.example inbound", zones: mailSample()},
			servers:   mailboxesAtBest,
			batchSize: mailFullBatch,
		},
		mailScenario{
			scenario: scenario{
				name:   "dead mail servers",
				zones:  []source{recipe("docs/steering.md", "Leave out dead mail servers")},
				better: mailAvoidsFaultyHosts,
				exceptions: []exception{{
					phase: mailDirect + "slow site", atLeast: 0.2, why: "two slow hosts of three are a cascade, and stay until the third copes",
				}},
			},
			servers:   mailboxesAtBest,
			batchSize: mailFullBatch,
		},
		mailScenario{
			scenario: scenario{
				name:   "mail servers that stay slow",
				zones:  []source{recipe("docs/steering.md", "Leave out dead mail servers")},
				better: []string{mailDirect},
				waits:  copingTime,
			},
			servers: mailboxesAtBest,
			story:   outlastSlowHosts,
		},
		mailScenario{
			scenario:  scenario{name: "cluster.example MX", zones: []source{sample("cluster.example")}, better: mailAvoidsFaultyHosts},
			servers:   mailboxesEverywhere,
			batchSize: mailFullBatch,
		},
		mailActiveSample(mailKill),
		mailActiveSample(mailDrain),
		mailActiveSample(mailSlow),
		mailScenario{
			scenario:  scenario{name: "autosurf.example MX", zones: []source{sample("autosurf.example")}},
			servers:   mailboxesBesideDatabase,
			batchSize: mailFullBatch,
		},
		mailScenario{
			scenario: scenario{
				name:       "mail.example outbound",
				zones:      mailSample(),
				outside:    mailCustomer,
				places:     []place{london, newYork},
				better:     mailAvoidsFaultyHosts,
				exceptions: mailOneAddress,
			},
			domain: "customer.example",
			// All eight senders can end up at one node, which must still have time for the probes.
			senderSettings: []string{"relayhost = [smtp.mail.example]", "smtp_destination_concurrency_limit = 2"},
			servers:        mailOutboundAt("smtp"),
			batchSize:      mailFullBatch,
		},
	)
}

// mailActiveSample applies one kind of fault. With eight hosts, a run of all kinds would be too long.
func mailActiveSample(kind mailFaultKind) mailScenario {
	return mailScenario{
		scenario: scenario{
			name:   "active.example MX " + string(kind),
			zones:  []source{sample("active.example")},
			better: []string{mailDirect + string(kind)},
		},
		servers:   mailboxesEverywhere,
		batchSize: mailFullBatch,
		faults: func(r *run, hosts []*host) []mailFault {
			return slices.DeleteFunc(everyMailFault(r, hosts), func(f mailFault) bool { return f.kind != kind })
		},
	}
}

// mailCustomer is somebody else's domain.
var mailCustomer = []string{"customer.example. MX 10 mx.customer.example.", "mx.customer.example. A 198.18.26.25"}

// mailOutboundAt starts outbound servers at the addresses of a name, and the customer's receiver,
// which demands that reverse and forward DNS agree.
func mailOutboundAt(name string) func(m *mailSystem) []*host {
	return func(m *mailSystem) []*host {
		m.addReceivers(m.r.hostsOf("mx.customer.example."),
			"smtpd_peername_lookup = yes",
			"smtpd_recipient_restrictions = reject_unknown_client_hostname",
			"unknown_client_reject_code = 550")
		hosts := m.r.hostsOf(name)
		m.addOutbound(hosts)
		return hosts
	}
}
