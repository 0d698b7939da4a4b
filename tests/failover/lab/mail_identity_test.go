package lab

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"testing"
	"time"
)

// This file has the scenarios in which a mail server checks in DNS who its peer is.

// mailReverse has two outbound servers whose PTR records both name mx, which has a policy with these tags.
func mailReverse(name, tags string, faults ...string) mailScenario {
	zones := mailZone(
		"out A 127.0.201.25",
		"out A 127.0.202.25",
		"mx A 127.0.201.25",
		"mx A 127.0.202.25",
		`mx._steer TXT "v=steer1; `+tags+`"`,
	)
	reverse := written("0.127.in-addr.arpa", "25.201 PTR mx.shop.example.", "25.202 PTR mx.shop.example.")
	return mailScenario{
		scenario:       scenario{name: name, zones: append(zones, reverse), outside: mailCustomer},
		domain:         "customer.example",
		senderSettings: []string{"relayhost = [out.shop.example]"},
		servers:        mailOutboundAt("out"),
		faults:         onlyMailFaults(faults...),
		warnedBy:       "ptr-steered",
	}
}

func TestMailReverse(t *testing.T) {
	t.Parallel()
	compareMail(t,
		mailReverse("PTR to the nearest site", "policy=nearest"),
		mailReverse("PTR to a failover", "policy=failover; order=lon,nyc; check=smtp"),
		mailReverse("PTR to a short answer", "answers=1"),
		mailReverse("PTR to a checked name", "check=smtp", "drain 127.0.201.25"),
	)
}

// A sender that demands DANE delivers only if the steered MX answer validates.
func TestMailDANE(t *testing.T) {
	t.Parallel()
	// The processes of a scenario must agree on the key.
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		t.Fatal(err)
	}
	tlsa := fmt.Sprintf("TLSA 3 1 1 %x", sha256.Sum256(public))
	demandDANE := []string{"smtp_dns_support_level = dnssec", "smtp_tls_security_level = dane-only"}
	withCertificate := func(m *mailSystem, hosts []*host) []*host {
		m.addReceivers(hosts, "smtpd_tls_security_level = may", "smtpd_tls_chain_files = "+m.writeCertificate(key))
		return hosts
	}
	compareMail(t,
		mailScenario{
			scenario: scenario{
				name:     "cluster.example with DANE",
				zones:    []source{sample("cluster.example").with("_25._tcp.mx1 "+tlsa, "_25._tcp.mx2 "+tlsa)},
				variants: []variant{{signed: true}},
				better:   []string{mailDirect + "kill", mailDirect + "drain"},
			},
			senderSettings: demandDANE,
			servers:        func(m *mailSystem) []*host { return withCertificate(m, m.r.hostsOf("mx1", "mx2")) },
			faults:         onlyMailFaults("kill 127.0.1.25", "drain 127.0.1.25", "kill all"),
		},
		mailScenario{
			scenario: scenario{
				name:     "last resort without the certificate",
				zones:    mailZone("@ MX 10 mx1", "_25._tcp.mx1 "+tlsa, `mx1._steer TXT "v=steer1; check=smtp; empty=127.0.202.25"`),
				variants: []variant{{signed: true}},
			},
			senderSettings: demandDANE,
			servers: func(m *mailSystem) []*host {
				m.addReceivers(m.r.hostsOf("mx2"))
				return withCertificate(m, m.r.hostsOf("mx1"))
			},
			story: func(m *mailSystem, hosts []*host) {
				batch := m.endure(mailFault{kind: mailDrain, target: "mx1", hosts: hosts})
				if !batch.all((*mailMessage).atOnce) {
					m.harm = append(m.harm, "drain mx1: "+batch.outcome())
				}
			},
			warnedBy: "tlsa-steered",
		},
	)
}

// writeCertificate writes a file with a key and its self-signed certificate.
func (m *mailSystem) writeCertificate(key ed25519.PrivateKey) (path string) {
	m.r.Helper()
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().AddDate(1, 0, 0)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	m.r.must(err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	m.r.must(err)
	text := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})
	text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})...)
	return m.r.write("postfix.pem", string(text))
}
