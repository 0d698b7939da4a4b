package losses

import (
	"fmt"
	"strings"
	"testing"

	"github.com/miekg/dns"
)

var providersDS = "lab DS 12345 13 2 " + strings.Repeat("7C", 32)

func delegateToProvider(s *site) {
	s.Clone.Set(`zone: {"*": {dnssec: on}}`)
	s.write(hub, "lab NS ns.provider.test.", providersDS)
}

// awaitRecords waits until the answer and the authority section have a text.
func (s *site) awaitRecords(name string, t uint16, text string) {
	s.Helper()
	s.await(func() error {
		reply, err := dns.Exchange(new(dns.Msg).SetQuestion(name+".", t), s.server.Addr+":53")
		if err == nil && !strings.Contains(fmt.Sprint(reply.Answer, reply.Ns), text) {
			return fmt.Errorf("got %v, want a record with %q", reply, text)
		}
		return err
	})
}

func TestSignedSubzoneMovesIn(t *testing.T) {
	eachRoute(t, delegateToProvider, func(s *site) {
		s.awaitRecords(hub, dns.TypeDNSKEY, "DNSKEY")
		s.write(hub, "lab NS ns1")
		s.write(lab, "db A "+address)
		if err := s.apply(); err != nil {
			s.Fatal(err)
		}
		s.expect("db."+lab, address)
		s.awaitRecords(lab, dns.TypeDS, "SOA")
	})
}

func TestSignedSubzoneWaitsForForgottenDS(t *testing.T) {
	eachRoute(t, delegateToProvider, func(s *site) {
		s.awaitRecords(hub, dns.TypeDNSKEY, "DNSKEY")
		s.write(hub, "lab NS ns1", providersDS)
		s.write(lab, "db A "+address)
		_ = s.apply()
		s.expectStatus("delete that DS record from example.org.", "example.org.zone:6")
		s.awaitRecords("db."+lab, dns.TypeA, "ns.provider.test.")

		s.write(hub, "lab NS ns1")
		if err := s.apply(); err != nil {
			s.Fatal(err)
		}
		s.expect("db."+lab, address)
		s.awaitRecords(lab, dns.TypeDS, "SOA")
	})
}

func TestConfirmedSubzoneIsServedOnceDSIsDeleted(t *testing.T) {
	t.Parallel()
	s := startSite(t, "edit", delegateToProvider)
	s.awaitRecords(hub, dns.TypeDNSKEY, "DNSKEY")
	s.write(lab, "db A "+address)
	_ = s.apply()
	_, _ = s.server.Run("zone", "reload", lab, "--force") // the zone cannot be signed
	s.expect("db."+lab, "SERVFAIL")
	s.write(hub, "lab NS ns1")
	_ = s.apply()
	s.expect("db."+lab, address)
}

func TestHeldRemovalNamesForgottenDelegation(t *testing.T) {
	eachRoute(t, func(s *site) {
		s.write(hub, "lab NS ns1")
		s.write(lab, "db A "+address)
	}, func(s *site) {
		s.write(hub, "lab NS ns1", "db.lab A "+address)
		_ = s.apply(lab)
		s.expectStatus("the removal would leave db.lab.example.org. without an answer", "example.org.zone:5")
		s.write(hub, "db.lab A "+address)
		_ = s.apply()
		s.server.MustRun("zone", "reload", lab, "--force")
		s.expect("db."+lab, address)
	})
}

// The signed parent keeps serving the NS records that its file no longer has.
func TestHeldRemovalFollowsDeletedDelegation(t *testing.T) {
	eachRoute(t, func(s *site) {
		s.Clone.Set("zone: {example.org: {dnssec: on}}")
		s.write(hub, "lab NS ns1")
		s.write(lab, "db A "+address)
	}, func(s *site) {
		s.write(hub, "lab NS ns1", "db.lab A "+address)
		_ = s.apply(lab)
		s.expectStatus("first delete the zone's NS records from example.org.")

		s.write(hub, "db.lab A "+address, "typo A 192.0.2.300")
		_ = s.apply()
		s.expectStatus("the removal would leave its names without an answer while the edit of example.org. is not served")

		s.write(hub, "db.lab A "+address)
		_ = s.apply()
		s.expectStatus("apply both changes with geodns zone reload lab.example.org. --force")
		if status, _ := s.server.Get("status"); strings.Contains(string(status), "without an answer") {
			s.Errorf("the status warns of a loss, although only the confirmation remains:\n%s", status)
		}
		s.server.MustRun("zone", "reload", lab, "--force")
		s.expect("db."+lab, address)
	})
}
