// Package losses brings changes by which clients would lose names to a real server, on each route. Package prepublish has
// the many forms of such changes.
package losses

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

var target harness.Target

func TestMain(m *testing.M) {
	if code, done := harness.Isolate(0); done {
		os.Exit(code)
	}
	os.Exit(harness.Main(m, &target))
}

const (
	hub     = "example.org"
	lab     = "lab.example.org"
	address = "192.0.2.80"
	key     = `keys: [{name: k., algorithm: hmac-sha256, secret: "` + secret + `"}]`
	secret  = "c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0MTI="
)

// site is one name server, whose files arrive by one route.
type site struct {
	*harness.Fleet
	*testing.T
	server *harness.Machine
	route  string
	head   string // the hub's own records
}

// eachRoute runs a test once for each way in which files reach a server. prepare writes the first files.
func eachRoute(t *testing.T, prepare, test func(*site)) {
	t.Parallel()
	for _, route := range []string{"edit", "pull", "start"} {
		t.Run(route, func(t *testing.T) {
			t.Parallel()
			test(startSite(t, route, prepare))
		})
	}
}

func startSite(t *testing.T, route string, prepare func(*site)) *site {
	f := harness.NewFleetOf(t, target, hub, 1, "")
	s := &site{Fleet: f, T: t, server: f.Members[0], route: route}
	s.head = "ns1 A " + s.server.Addr + "\n"
	f.Clone.MustShell("rm zones/*")
	s.write("spare1.example", "") // so that one removal is no mass removal
	s.write("spare2.example", "")
	prepare(s)
	if route == "pull" {
		f.Push()
		f.Install(s.server)
	} else {
		f.Copy(s.server)
	}
	s.server.Start()
	s.promote()
	return s
}

func (s *site) promote(flags ...string) {
	s.Helper()
	s.await(func() error {
		_, err := s.server.Run(append([]string{"promote"}, flags...)...)
		return err
	})
	s.AwaitPrimary()
}

func (s *site) write(zone string, records ...string) {
	text := "$TTL 60\n@ SOA ns1.example.org. hostmaster 1 3600 600 1209600 60\n@ NS ns1.example.org.\n"
	if zone == hub {
		text += s.head
	}
	s.Clone.Write("zones/"+zone+".zone", text+strings.Join(records, "\n")+"\n")
}

// apply brings the clone's files to the server, and deletes the files of some zones. It returns the error of a pull.
func (s *site) apply(deleted ...string) error {
	for _, zone := range deleted {
		s.Clone.Remove("zones/" + zone + ".zone")
	}
	if s.route == "pull" {
		s.Push()
		_, err := s.server.RunWithConfig("pull")
		return err
	}
	if s.route == "start" {
		s.server.Stop()
	}
	for _, zone := range deleted {
		s.server.Remove("zones/" + zone + ".zone")
	}
	s.Copy(s.server)
	if s.route == "start" {
		s.server.Start()
		s.AwaitPrimary()
	}
	_, _ = s.server.Run("reload") // it fails while a file is held
	return nil
}

func (s *site) await(check func() error) {
	s.Helper()
	if err := harness.Retry(time.Minute, 50*time.Millisecond, check); err != nil {
		s.Fatal(err)
	}
}

// expect takes pairs of a name and its answer.
func (s *site) expect(pairs ...string) {
	s.Helper()
	s.await(func() (err error) {
		for i := 0; i < len(pairs); i += 2 {
			err = errors.Join(err, s.server.Expect(pairs[i], pairs[i+1]))
		}
		return err
	})
}

// add sends a dynamic update, which must succeed.
func (s *site) add(zone, record string) {
	s.Helper()
	rr, _ := dns.NewRR(record)
	update := new(dns.Msg).SetUpdate(zone)
	update.Insert([]dns.RR{rr})
	update.SetTsig("k.", dns.HmacSHA256, 300, time.Now().Unix())
	client := dns.Client{Net: "tcp", Timeout: time.Minute, TsigSecret: map[string]string{"k.": secret}}
	if reply, _, err := client.Exchange(update, s.server.Addr+":53"); err != nil || reply.Rcode != dns.RcodeSuccess {
		s.Fatalf("the update got %v (error: %v), want NOERROR", reply, err)
	}
}

// expectStatus waits until the status has each text.
func (s *site) expectStatus(texts ...string) {
	s.Helper()
	s.await(func() error {
		status, err := s.server.Get("status")
		for _, text := range texts {
			if !strings.Contains(string(status), text) {
				return errors.Join(err, errors.New("the status lacks "+text+": "+string(status)))
			}
		}
		return nil
	})
}

func TestRenamedHostWaitsForItsCustomers(t *testing.T) {
	eachRoute(t, func(s *site) {
		s.write(hub, "www A "+address)
		s.write("a.example", "@ ALIAS www.example.org.")
	}, func(s *site) {
		s.expect("a.example", address)
		s.write(hub, "web A "+address)
		if err := s.apply(); (err != nil) != (s.route == "pull") {
			s.Fatalf("got the error %v, want one exactly from a pull", err)
		}
		s.expectStatus("would leave a.example. without the target www.example.org.", "a.example.zone:4")
		s.expect("a.example", address, "web.example.org", "NXDOMAIN")

		s.write("a.example", "@ ALIAS web.example.org.")
		if err := s.apply(); err != nil {
			s.Fatal(err)
		}
		s.expect("a.example", address, "web.example.org", address)
	})
}

func TestHeldSubzoneLeavesParentAnswering(t *testing.T) {
	eachRoute(t, func(s *site) { s.write(hub, "db.lab A "+address) }, func(s *site) {
		s.write(lab, "www A "+address)
		_ = s.apply()
		s.expectStatus("would leave db.lab.example.org. without the records")
		s.expect("db."+lab, address, "www."+lab, "NXDOMAIN")
		s.server.Restart()
		s.expectStatus("would leave db.lab.example.org. without the records")
		s.expect("db."+lab, address, "www."+lab, "NXDOMAIN")

		s.write(lab, "www A "+address, "db A "+address)
		if err := s.apply(); err != nil {
			s.Fatal(err)
		}
		s.expect("db."+lab, address, "www."+lab, address)
	})
}

func TestLargeSplitNeedsNoConfirmation(t *testing.T) {
	const hosts = "$GENERATE 1-20 h$." + lab + ". A " + address
	eachRoute(t, func(s *site) { s.write(hub, hosts) }, func(s *site) {
		s.write(hub, "lab NS ns1", "new A "+address)
		s.write(lab, hosts, "h1 MX 10 gone")
		_ = s.apply()
		s.expectStatus("first correct lab.example.org.")
		s.expect("h20."+lab, address, "new."+hub, "NXDOMAIN")

		s.write(lab, hosts)
		if err := s.apply(); err != nil {
			s.Fatal(err)
		}
		s.expect("h20."+lab, address, "new."+hub, address)
	})
}

// Outsiders get the parent's records until someone confirms that the subzone is public.
func TestParentWaitsForOpeningOfSubzone(t *testing.T) {
	eachRoute(t, func(s *site) {
		s.Clone.Set("zone: {lab.example.org: {query-allow: [192.168.0.0/16]}}")
		s.write(hub, "db.lab A "+address)
		s.write(lab, "db A "+address)
	}, func(s *site) {
		s.expect("db."+lab, address)
		s.Clone.Set("zone:")
		s.write(hub, "lab NS ns1", "new A "+address)
		_ = s.apply()
		s.expectStatus("while lab.example.org. is held")
		s.expect("db."+lab, address, "new."+hub, "NXDOMAIN")

		s.server.MustRun("zone", "reload", lab, "--force")
		s.expect("db."+lab, address, "new."+hub, address)
	})
}

func TestMergeIsAppliedWhole(t *testing.T) {
	eachRoute(t, func(s *site) {
		s.Clone.Set("zone: {example.org: {dnssec: on}}")
		s.write(hub, "lab NS ns1")
		s.write(lab, "db A "+address)
	}, func(s *site) {
		s.expect("db."+lab, address, "ns1."+hub, s.server.Addr)
		s.write(hub, "db.lab A "+address, "new A "+address)
		if err := s.apply(lab); err != nil {
			s.Fatalf("the pull fails, although its changes only wait for a confirmation: %v", err)
		}
		s.expectStatus("while the removal of lab.example.org. is held")
		s.server.Restart()
		s.expectStatus("while the removal of lab.example.org. is held")
		if status, _ := s.server.Run("status"); strings.Contains(status, "reload example.org.") {
			s.Errorf("the status advises a command that would make the subzone bogus:\n%s", status)
		}
		s.expect("db."+lab, address, "new."+hub, "NXDOMAIN")

		s.server.MustRun("zone", "reload", lab, "--force")
		if err := errors.Join(s.server.Expect("db."+lab, address), s.server.Expect("new."+hub, address)); err != nil {
			s.Errorf("when the confirmation has ended: %v", err)
		}
	})
}

// A confirmation releases the zones that have only waited for it, and accepts no other mistake.
func TestConfirmationReleasesOnlyWaitingZones(t *testing.T) {
	t.Parallel()
	s := startSite(t, "pull", func(s *site) {
		s.write(hub, "www A "+address)
		s.write("follows.example", "@ ALIAS www.example.org.")
		s.write("forgotten.example", "@ ALIAS www.example.org.")
		s.write("typo.example", "@ A "+address)
	})
	s.write(hub, "web A 192.0.2.81")
	s.write("follows.example", "@ ALIAS web.example.org.")
	s.write("typo.example", "@ ALIAS wbe.example.org.")
	_ = s.apply()
	s.expect("follows.example", address)
	s.server.MustRun("zone", "reload", hub, "--force")
	s.expect("follows.example", "192.0.2.81", "typo.example", address)
}

func TestRollbackIsJudged(t *testing.T) {
	t.Parallel()
	s := startSite(t, "edit", func(s *site) { s.write(hub) })
	reply, err := dns.Exchange(new(dns.Msg).SetQuestion(hub+".", dns.TypeSOA), s.server.Addr+":53")
	if err != nil {
		t.Fatal(err)
	}
	serial := strings.Fields(reply.Answer[0].String())[6]
	s.write(hub, "www A "+address)
	s.write("a.example", "@ ALIAS www.example.org.")
	_ = s.apply()
	s.expect("a.example", address)
	if out, err := s.server.Run("zone", "rollback", hub, serial); err == nil || !strings.Contains(out, "a.example. without the target") {
		t.Fatalf("the rollback printed %q (error: %v), want a refusal that names a.example", out, err)
	}
	s.server.MustRun("zone", "rollback", hub, serial, "--force")
	s.expect("www."+hub, "NXDOMAIN")
}

// Only the program can delete its CNAME.
func TestPointerFromUpdateHoldsNothing(t *testing.T) {
	eachRoute(t, func(s *site) {
		s.Clone.Set(key, "zone: {a.example: {updates: [{key: k.}]}}")
		s.write(hub, "old A "+address)
		s.write("a.example")
	}, func(s *site) {
		s.add("a.example.", "app.a.example. 60 CNAME old.example.org.")
		s.write(hub, "new A "+address)
		if err := s.apply(); err != nil {
			s.Fatal(err)
		}
		s.expect("new."+hub, address)
	})
}

// No program could add the record again, until the new zone takes updates too.
func TestSubzoneHidesDynamicRecord(t *testing.T) {
	t.Parallel()
	s := startSite(t, "pull", func(s *site) {
		s.Clone.Set(key, "zone: {example.org: {updates: [{key: k.}]}}")
		s.write(hub)
	})
	s.add(hub+".", "db."+lab+". 60 A "+address)
	s.write(lab, "www A "+address)
	_ = s.apply()
	s.expectStatus("would leave db.lab.example.org. without the records")
	s.expect("db."+lab, address)
	s.Clone.Set(`zone: {"*": {updates: [{key: k.}]}}`)
	if err := s.apply(); err != nil {
		t.Fatal(err)
	}
	s.expect("www."+lab, address)
}

// SERVFAIL, and an entry in the catalog, would give away the name of a zone that is meant to be private.
func TestZoneBesideUnusedEntryLeavesNoTrace(t *testing.T) {
	eachRoute(t, func(s *site) { s.write(hub) }, func(s *site) {
		s.Clone.Set("zone: {copr.example: {query-allow: [192.168.0.0/16]}}")
		_ = s.apply()
		s.write("corp.example", "db A "+address)
		_ = s.apply()
		s.expectStatus("publishes a new zone")
		s.expect("db.corp.example", "REFUSED")
	})
}

func TestUndoneMergeLeavesNoRecordBehind(t *testing.T) {
	t.Parallel()
	s := startSite(t, "pull", func(s *site) {
		s.write(hub, "lab NS ns1")
		s.write(lab, "db A "+address)
	})
	s.write(hub, "db.lab A "+address)
	_ = s.apply(lab)
	s.write(lab, "www A "+address)
	_ = s.apply()
	s.expectStatus("would leave db.lab.example.org. without the records")
	s.expect("db."+lab, address)
}

// The store still has the last version of a removed zone.
func TestReturningSubzoneIsNew(t *testing.T) {
	t.Parallel()
	s := startSite(t, "pull", func(s *site) {
		s.Clone.Set(`zone: {"*": {dnssec: on}}`)
		s.write(hub, "lab NS ns1")
		s.write(lab, "db A "+address)
	})
	s.expect("db."+lab, address)
	s.write(hub, "db.lab A "+address)
	_ = s.apply(lab)
	s.server.MustRun("zone", "reload", lab, "--force")
	s.write(hub, "lab NS ns1", "db.lab A "+address)
	s.write(lab, "www A "+address)
	_ = s.apply()
	s.expectStatus("would leave db.lab.example.org. without the records")
	s.expect("db."+lab, address)
}
