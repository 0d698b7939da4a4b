package losses

import (
	"errors"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

func TestMailPointersFromUpdatesHoldNothing(t *testing.T) {
	eachRoute(t, func(s *site) {
		s.Clone.Set(key, `zone: {"*": {updates: [{key: k.}]}}`)
		s.write(hub, "old A "+address, `_spf TXT "v=spf1 -all"`, "mail A "+address)
		s.write("a.example", "@ MX 10 mail.example.org.")
	}, func(s *site) {
		for _, zone := range []string{"a.example.", hub + "."} {
			s.add(zone, zone+" 60 MX 20 old.example.org.")
			s.add(zone, "_sip._tcp."+zone+" 60 SRV 0 0 5060 old.example.org.")
			s.add(zone, zone+` 60 TXT "v=spf1 include:_spf.example.org -all"`)
		}
		s.write(hub, "new A "+address, "new TXT x", "mail A "+address)
		if err := s.apply(); err != nil {
			s.Fatal(err)
		}
		s.expect("new."+hub, address)

		// The file's own record in the same RRset still counts.
		s.write(hub, "new A "+address, "new TXT x", "post A "+address)
		_ = s.apply()
		s.expectStatus("the mail exchanger mail.example.org.")
		s.expect("mail."+hub, address)
	})
}

func TestPulledDomainWaitsForItsTarget(t *testing.T) {
	t.Parallel()
	s := startSite(t, "pull", func(s *site) { s.write(hub) })
	s.write("a.example", "@ ALIAS www.example.org.")
	_ = s.apply()
	s.expectStatus("would leave a.example. without the target www.example.org.")
	s.expect("a.example", "REFUSED")
	s.write(hub, "www A "+address)
	if err := s.apply(); err != nil {
		s.Fatal(err)
	}
	s.expect("a.example", address)
}

// The customers' name server is in the zone that has the error.
func TestCopiedDomainsAreServedDespiteDeadRecord(t *testing.T) {
	t.Parallel()
	s := startSite(t, "start", func(*site) {})
	s.write(hub, "www A "+address, "_sip._tcp SRV 0 0 5060 gone")
	s.write("a.example", "@ A "+address)
	_ = s.apply()
	s.expect("www."+hub, address, "a.example", address)
}

func TestRestoredDomainIsServedDespiteDeadRecord(t *testing.T) {
	t.Parallel()
	s := startSite(t, "edit", func(s *site) {
		s.write(hub)
		s.write("a.example", "@ A "+address, "@ MX 10 gone")
	})
	s.expect("a.example", address)
	_ = s.apply("a.example")
	s.server.MustRun("zone", "reload", "a.example", "--force")
	s.expect("a.example", "REFUSED")
	s.server.MustRun("zone", "restore", "a.example")
	s.expect("a.example", address)
}

// Only a pull waits for a target that may be in a held file.
func TestBrokenNeighbourHoldsNoEditedDomain(t *testing.T) {
	t.Parallel()
	s := startSite(t, "edit", func(s *site) { s.write(hub) })
	s.write(hub, "typo A 192.0.2")
	s.write("a.example", "@ A "+address, "ftp CNAME ftp.example.org.")
	_ = s.apply()
	s.expect("a.example", address)
}

func TestHeldRemovalListsPointers(t *testing.T) {
	eachRoute(t, func(s *site) {
		s.write(hub, "www CNAME web.a.example.", "moved CNAME web.a.example.")
		s.write("a.example", "web A "+address, "www CNAME web")
		s.write("b.example", "@ MX 10 web.a.example.", "@ ALIAS web.a.example.", "x CNAME web.a.example.", "y CNAME web.a.example.")
	}, func(s *site) {
		s.write(hub, "www CNAME web.a.example.", "moved A "+address)
		_ = s.apply("a.example")
		s.expectStatus("records of 4 names (b.example., www.example.org., x.b.example. and 1 more) point into the zone")
		s.write("b.example", "@ A "+address, "x A "+address, "y A "+address)
		_ = s.apply()
		s.expectStatus("records of www.example.org. point into the zone")
	})
}

// Confirming the removal first would leave the parent's served delegation without a zone.
func TestFaultyMergeIsCorrectedFirst(t *testing.T) {
	eachRoute(t, func(s *site) {
		s.Clone.Set("zone: {example.org: {dnssec: on}}")
		s.write(hub, "lab NS ns1")
		s.write(lab, "db A "+address)
	}, func(s *site) {
		s.write(hub, "db.lab A "+address, "lab MX 10 gone")
		_ = s.apply(lab)
		s.expectStatus("first correct or accept this change, and then confirm the removal of lab.example.org. at once")
		s.expectStatus("without an answer while the edit of example.org. is not served")
	})
}

// Only the confirmation shows that the copied SPF record lacks its target.
func TestConfirmationOfFaultyMergeRemovesNothing(t *testing.T) {
	const spf = ` TXT "v=spf1 include:_spf.` + lab + ` -all"`
	eachRoute(t, func(s *site) {
		s.Clone.Set("zone: {example.org: {dnssec: on}}")
		s.write(hub, "lab NS ns1")
		s.write(lab, "db A "+address, "@"+spf, `_spf TXT "v=spf1 -all"`)
	}, func(s *site) {
		s.write(hub, "db.lab A "+address, "new A "+address, "lab"+spf)
		_ = s.apply(lab)
		s.expectStatus("while the removal of lab.example.org. is held")
		for range 2 {
			if out, err := s.server.Run("zone", "reload", lab, "--force"); err == nil || !strings.Contains(out, "include:_spf."+lab) {
				s.Errorf("the confirmation gives %v, want a failure that names the SPF term:\n%s", err, out)
			}
			s.expect("db."+lab, address, "new."+hub, "NXDOMAIN")
		}

		s.write(hub, "db.lab A "+address, "new A "+address, "lab"+spf, `_spf.lab TXT "v=spf1 -all"`)
		_ = s.apply()
		s.server.MustRun("zone", "reload", lab, "--force")
		s.expect("db."+lab, address, "new."+hub, address)
	})
}

func TestConfirmationOfRemovalAcceptsNoMistakeOfParent(t *testing.T) {
	t.Parallel()
	s := startSite(t, "pull", func(s *site) {
		s.write(hub, "lab NS ns1")
		s.write(lab, "db A "+address)
		s.write("customer.example", "www CNAME db."+lab+".")
	})
	s.write(hub, "new A "+address)
	_ = s.apply(lab)
	if out, err := s.server.Run("zone", "reload", lab, "--force"); err == nil || !strings.Contains(out, "www.customer.example.") {
		t.Errorf("the confirmation gives %v, want a failure that names the CNAME:\n%s", err, out)
	}
	s.expect("db."+lab, address, "new."+hub, "NXDOMAIN")

	s.server.MustRun("zone", "reload", hub, "--force")
	s.server.MustRun("zone", "reload", lab, "--force")
	s.expect("db."+lab, "NXDOMAIN", "new."+hub, address)
}

func TestNestedMergeWaitsForTypoInParent(t *testing.T) {
	const nested = "eu." + lab
	eachRoute(t, func(s *site) {
		s.write(hub, "lab NS ns1")
		s.write(lab, "db A "+address, "eu NS ns1."+hub+".")
		s.write(nested, "db A "+address)
	}, func(s *site) {
		merged := []string{"db.lab A " + address, "db.eu.lab A " + address, "new A " + address}
		s.write(hub, append([]string{"typo A 192.0.2.300"}, merged...)...)
		_ = s.apply(lab, nested)
		s.expectStatus("while the edit of example.org. is not served")
		for _, zone := range []string{nested, lab} {
			if out, err := s.server.Run("zone", "reload", zone, "--force"); err == nil || !strings.Contains(out, "the change of example.org. that replaces the subzone") {
				s.Fatalf("the confirmation for %s gives %v, want a failure that names the parent:\n%s", zone, err, out)
			}
		}
		_, _ = s.server.Run("reload", "--force")
		s.expect("db."+lab, address, "db."+nested, address)

		s.write(hub, merged...)
		_ = s.apply()
		s.server.MustRun("reload", "--force")
		s.expect("db."+lab, address, "db."+nested, address, "new."+hub, address)
	})
}

func TestUndelegatedMergeWaitsForTypoInParent(t *testing.T) {
	t.Parallel()
	s := startSite(t, "edit", func(s *site) {
		s.write(hub)
		s.write(lab, "db A "+address)
	})
	s.write(hub, "typo A 192.0.2.300", "db.lab A "+address)
	_ = s.apply(lab)
	if out, err := s.server.Run("zone", "reload", lab, "--force"); err == nil {
		t.Fatalf("the confirmation succeeds, want it to wait for the parent:\n%s", out)
	}
	s.expect("db."+lab, address)
}

func TestRemovalIgnoresUnrelatedTypoInParent(t *testing.T) {
	t.Parallel()
	s := startSite(t, "edit", func(s *site) {
		s.write(hub, "lab NS ns1")
		s.write(lab, "db A "+address)
	})
	s.write(hub, "typo A 192.0.2.300", "lab NS ns1")
	_ = s.apply(lab)
	if out := s.server.MustRun("zone", "reload", lab, "--force"); !strings.Contains(out, "no longer served") {
		t.Errorf("the confirmation does not remove the zone:\n%s", out)
	}
}

func TestTwoMergesAreConfirmedTogether(t *testing.T) {
	const shop = "shop." + hub
	eachRoute(t, func(s *site) {
		s.Clone.Set("zone: {example.org: {dnssec: on}}")
		s.write(hub, "lab NS ns1", "shop NS ns1")
		s.write(lab, "db A "+address)
		s.write(shop, "db A "+address)
	}, func(s *site) {
		s.write(hub, "db.lab A "+address, "db.shop A "+address, "new A "+address)
		_ = s.apply(lab, shop)
		s.expectStatus("while the removal of lab.example.org. is held")
		if out, err := s.server.Run("zone", "reload", lab, "--force"); err == nil || !strings.Contains(out, "geodns reload --force") {
			s.Errorf("the confirmation gives %v, want a failure that names the command for both:\n%s", err, out)
		}
		s.expect("db."+lab, address, "db."+shop, address, "new."+hub, "NXDOMAIN")

		s.server.MustRun("reload", "--force")
		s.expect("db."+lab, address, "db."+shop, address, "new."+hub, address)
	})
}

func TestLargeSplitIsLoadedAfterPromotion(t *testing.T) {
	t.Parallel()
	const hosts = "$GENERATE 1-20 h$." + lab + ". A " + address
	f := harness.NewFleetOf(t, target, hub, 2, "")
	s := &site{Fleet: f, T: t, route: "edit", server: f.Members[0]}
	s.head = "ns1 A " + s.server.Addr + "\n"
	f.Clone.MustShell("rm zones/*")
	s.write(hub, hosts)
	f.Copy(f.Members...)
	for _, m := range f.Members {
		m.Start()
	}
	s.promote()
	next := &site{Fleet: f, T: t, server: f.Members[1], route: "edit"}
	next.expect("h20."+lab, address)

	s.server.Stop()
	s.write(hub, "lab NS ns1")
	s.write(lab, hosts)
	f.Copy(next.server)
	next.promote("--force")
	next.expectStatus(`"zone-file-held"`)
	if status, _ := next.server.Get("status"); strings.Contains(string(status), "held-file-shrinks") {
		t.Errorf("the status reports a loss of records:\n%s", status)
	}
}

// The new primary has never seen the subzone's file.
func TestMergeStillWaitsAfterPromotion(t *testing.T) {
	t.Parallel()
	f := harness.NewFleetOf(t, target, hub, 2, "")
	s := &site{Fleet: f, T: t, route: "edit"}
	s.head = "ns1 A " + f.Members[0].Addr + "\n"
	f.Clone.MustShell("rm zones/*")
	f.Clone.Set("zone: {example.org: {dnssec: on}}")
	s.write("spare.example")
	s.write(hub, "lab NS ns1")
	s.write(lab, "db A "+address)
	f.Copy(f.Members...)
	for _, m := range f.Members {
		m.Start()
	}
	s.server = f.Members[0]
	s.promote()
	next := &site{Fleet: f, T: t, server: f.Members[1], route: "edit"}
	next.expect("db."+lab, address, "ns1."+hub, s.server.Addr)
	next.await(func() error {
		status, err := next.server.Get("status")
		if strings.Count(string(status), `"keys":"all"`) < len(f.Members) {
			return errors.Join(err, errors.New("a member lacks the signing key"))
		}
		return nil
	})

	s.write(hub, "db.lab A "+address, "new A "+address)
	_ = s.apply(lab)
	f.Copy(next.server)
	next.server.Remove("zones/" + lab + ".zone")
	s.server.Stop()
	next.promote("--force")
	_, _ = next.server.Run("zone", "reload", hub)
	next.expectStatus("while the removal of lab.example.org. is held")
	if status, _ := next.server.Run("status"); strings.Contains(status, "reload example.org. --force") {
		t.Errorf("the status advises a command that would make the subzone bogus:\n%s", status)
	}
	next.expect("db."+lab, address, "new."+hub, "NXDOMAIN")

	next.expectStatus("restore the file of lab.example.org. and run geodns reload; to remove the zone, then delete the file again")
	s.write(lab, "db A "+address)
	_ = next.apply()
	_ = next.apply(lab)
	next.server.MustRun("zone", "reload", lab, "--force")
	next.expect("db."+lab, address, "new."+hub, address)
}

// geodns replaces the DS records of a child only once its keys are in use.
func TestWrongDSIsHeld(t *testing.T) {
	eachRoute(t, func(s *site) {
		s.Clone.Set(`zone: {"*": {dnssec: on}}`)
		s.write(hub, "lab NS ns1")
		s.write(lab, "db A "+address)
	}, func(s *site) {
		s.expect("db."+lab, address, "ns1."+hub, s.server.Addr)
		s.write(hub, "lab NS ns1", "new A "+address, "lab DS 1 13 2 "+strings.Repeat("0", 64))
		_ = s.apply()
		s.expectStatus("no DNSKEY in the child zone matches")
		s.expect("new."+hub, "NXDOMAIN")

		reply, err := dns.Exchange(new(dns.Msg).SetQuestion(lab+".", dns.TypeDNSKEY), s.server.Addr+":53")
		if err != nil {
			s.Fatal(err)
		}
		s.write(hub, "lab NS ns1", "new A "+address, reply.Answer[0].(*dns.DNSKEY).ToDS(dns.SHA256).String())
		if err := s.apply(); err != nil {
			s.Fatal(err)
		}
		s.expect("new."+hub, address)
	})
}

// A restart ends a kept entry, so the version that stays loses its health checks.
func TestStatusAdmitsLostCheckEntry(t *testing.T) {
	t.Parallel()
	useEntry := func(s *site, entry, more string) {
		s.Clone.Set("checks: {" + entry + ": {command: [/bin/true]}}")
		s.write(hub, "www A "+s.Address(1, 80), `www._steer TXT "v=steer2; check=web"`,
			`web._check TXT "v=check2; type=exec; use=`+entry+`"`, more)
	}
	s := startSite(t, "pull", func(s *site) { useEntry(s, "old", "") })
	s.expectStatus(`"verdict":"up"`)
	useEntry(s, "new", "typo A 192.0.2.300")
	_ = s.apply()
	s.expectStatus("But the latest edit is not being served.")
	s.server.Restart()
	s.expectStatus("This server cannot run all health checks of the version that it serves.")
}
