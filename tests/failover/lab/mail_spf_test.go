package lab

import (
	"testing"

	"geodns/tests/harness/needs"
	"geodns/tests/harness/suite"
)

const mailSPFProgram = "/usr/bin/policyd-spf"

// mailSPFSettings rejects what fails the check. By default, the program exempts the samples' loopback addresses.
const mailSPFSettings = `HELO_reject = SPF_Not_Pass
skip_addresses = 192.0.2.0/32
`

// mailSPFServers starts the outbound servers of mail.example, and a receiver in London that checks SPF.
func mailSPFServers(m *mailSystem) []*host {
	r := m.r
	m.add(&postfix{
		addrs:     r.hostsOf("mx.customer.example.")[0].addrs,
		resolvers: r.clients,
		services:  []string{"spf unix - n n - 0 spawn user=nobody argv=" + mailSPFProgram + " " + r.write("spf.conf", mailSPFSettings)},
		settings: []string{
			"relay_domains = " + m.domain,
			"relay_transport = discard",
			"smtpd_recipient_restrictions = check_policy_service unix:private/spf",
		},
	})
	hosts := r.hostsOf("smtp")
	// For a message without a sender, SPF checks the name in EHLO (RFC 7208 2.4). Each connection
	// starts an interpreter at the receiver, so there are few.
	m.addOutbound(hosts, "smtp_helo_name = mail.example", "smtp_destination_concurrency_limit = 2")
	return hosts
}

func TestMailSPF(t *testing.T) {
	t.Parallel()
	if suite.Lab.Chosen() {
		needs.Programs(t, mailSPFProgram)
	}
	spf := func(name string, zone source, warning string, faults ...string) mailScenario {
		return mailScenario{
			scenario: scenario{
				name:      name,
				zones:     []source{zone},
				outside:   mailCustomer,
				places:    []place{london, newYork},
				resolvers: []*resolverKind{bind},
			},
			domain:         "customer.example",
			senderSettings: []string{"relayhost = [smtp.mail.example]"},
			servers:        mailSPFServers,
			faults:         onlyMailFaults(faults...),
			warnedBy:       warning,
		}
	}
	steeredName := sample("mail.example").replace("a:smtp-lon.mail.example a:smtp-nyc.mail.example", "a:smtp.mail.example")
	compareMail(t,
		spf("mail.example with SPF", sample("mail.example"), "", "drain 127.0.21.26"),
		spf("SPF with a steered name", steeredName, "spf-steered"),
	)
}
