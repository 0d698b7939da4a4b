package primarybyhand

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/tests/harness"
)

// These drills give commands while the primary changes.

// The primary cannot publish a drain during a switchover, however long that takes.
func TestDrainDuringASlowSwitchover(t *testing.T) {
	c, ns1, ns2, _ := newCluster(t)
	c.begin()
	unblock := ns2.blockDNS(ns1, "tcp")
	promoted := ns2.beginSwitchover(ns1)
	out, refused := ns1.Run("drain", "fra", "--for", "1h")
	unblock()
	c.must(<-promoted)
	if refused == nil || !strings.Contains(out, "the primary is changing") {
		t.Errorf("the drain must be refused: %s", out)
	}
	c.awaitPrimary(ns2, 2)
	ns2.MustRun("drain", "fra", "--for", "1h")
	c.awaitAnswer("www", "192.0.2.17")
}

// The successor can neither report the command nor transfer it, until the old primary hands over.
func TestSwitchoverKeepsAnUnreportedFailback(t *testing.T) {
	c, ns1, ns2, _ := newCluster(t)
	c.begin()
	unblockUDP := ns2.blockDNS(ns1, "udp")
	unblockTCP := ns2.blockDNS(ns1, "tcp")
	c.awaitOutput("the command is accepted", func(s *server) error {
		_, err := s.Run("failback", "db."+origin, "--to", "dub", "--local")
		return err
	}, ns2)
	unblockUDP()
	c.awaitAnswer("db", "192.0.2.18", ns1) // the fleet carries the decision
	promoted := ns2.beginSwitchover(ns1)
	ns2.awaitPhase("catching-up")
	unblockTCP()
	c.must(<-promoted)
	c.awaitPrimary(ns2, 2)
	c.must(ns2.expect("db", "192.0.2.18"))
	c.awaitAnswer("db", "192.0.2.18")
}

// blockDNS stops the server's requests to another server over "udp" or "tcp". The two still hear each other's gossip.
func (s *server) blockDNS(to *server, protocol string) (unblock func()) {
	changeRule := func(verb string) {
		harness.MustRun(s.c, "ip", "rule", verb, "from", s.Addr, "to", to.Addr, "ipproto", protocol, "dport", "53", "blackhole")
	}
	changeRule("add")
	return func() { changeRule("del") }
}

// beginSwitchover promotes a server whose transfers are blocked, and returns once the primary is handing over.
func (s *server) beginSwitchover(primary *server) <-chan error {
	s.c.Helper()
	promoted := make(chan error, 1)
	go func() {
		_, err := s.Run("promote")
		promoted <- err
	}()
	primary.awaitPhase("handing-over")
	return promoted
}

func (s *server) awaitPhase(phase string) {
	s.c.Helper()
	s.c.await("the phase is "+phase, func(s *server) error {
		status, err := s.status()
		return cmp.Or(err, unless(status.Role != nil && status.Role.Phase == phase, status.Role))
	}, s)
}

// A cut-off primary still claims the role, in its old term.
func TestRemoteCommandsGoToTheHighestTerm(t *testing.T) {
	c, ns1, ns2, ns3 := newCluster(t)
	harness.MustRun(t, "openssl", "req", "-x509", "-noenc", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-subj", "/CN=ns",
		"-addext", fmt.Sprintf("subjectAltName=IP:%s,IP:%s,IP:%s", ns1.Addr, ns2.Addr, ns3.Addr),
		"-keyout", ns1.Path("key.pem"), "-out", ns1.Path("cert.pem"))
	certificate, err := os.ReadFile(ns1.Path("cert.pem"))
	c.must(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(certificate)
	c.write("geodns.yaml", c.common()+c.list()+fmt.Sprintf("tls: {certificate: %s, key: %s}\n"+
		"api: {listen: [\"0.0.0.0:8443\"], tokens: {deploy: {sha256: \"%x\", drain: [fra]}}}\n",
		ns1.Path("cert.pem"), ns1.Path("key.pem"), sha256.Sum256([]byte("deploy"))))
	drain := func(a, b *server) error {
		client, err := control.NewRemoteClient([]string{"https://" + a.Addr + ":8443", "https://" + b.Addr + ":8443"}, "deploy", roots)
		c.must(err)
		_, err = client.Drain(context.Background(), control.DrainRequest{Name: "fra", Seconds: 3600})
		return err
	}
	c.begin()
	ns1.setLink(false)
	c.await("it is promoted", func(s *server) error { _, err := s.Run("promote"); return err }, ns2)
	c.await("it follows", func(s *server) error {
		status, err := s.status()
		return cmp.Or(err, unless(status.Role != nil && status.Role.Term == 2, status.Role))
	}, ns3)

	if err := drain(ns1, ns3); err == nil || !strings.Contains(err.Error(), "the primary, ns2") {
		t.Errorf("without the new primary in the list, the drain must fail and name it: %v", err)
	}
	c.must(drain(ns1, ns2))
	c.must(ns1.expect("www", "192.0.2.1 192.0.2.17"))
	c.awaitAnswer("www", "192.0.2.17", ns2, ns3)
}

// A primary without keys cannot publish commands in a signed zone, so the next promotion undoes them.
func TestCommandsOnAPrimaryWithoutKeys(t *testing.T) {
	c, ns1, _, ns3 := newCluster(t)
	c.begin()
	ns3.says("promote", "lacks the signing keys of "+origin, "ns3 is the primary now")
	ns3.says("drain fra --for 1h", "reaches no other server", "promote on a server that has the keys")
	c.must(ns3.expect("www", "192.0.2.17"))
	c.awaitOutput("the status has the remedy", func(s *server) error {
		return s.shows("status", "the primary ns3 is not a signer", "on a server that has the keys, run:\n    geodns promote\n")
	})
	ns1.says("promote", "ns3 lacks signing keys", "repeat them here")
	c.awaitPrimary(ns1, 3)
	c.awaitProblem(ns3, problem.DrainsEnded, true)
}

// Regression: a signer that only waited for its keys advised a promotion, and called the drain lost.
func TestDrainWaitsForTheKeys(t *testing.T) {
	c, ns1, ns2, ns3 := newCluster(t)
	c.begin()
	ns2.Kill()
	ns1.Kill()
	ns1.Remove("state")
	ns1.Start()
	ns1.awaitPhase("writing")
	ns1.says("drain fra --for 1h", "until another signer sends them")
	ns2.Start()
	c.awaitAnswer("www", "192.0.2.17", ns1, ns2, ns3)
}

// A primary with a restored store replaces its zones once it hears a member, and must name the drains that end with that.
func TestDrainOnARestoredPrimary(t *testing.T) {
	c, ns1, _, _ := newCluster(t)
	c.begin()
	ns1.Kill()
	harness.MustRun(t, "cp", "-a", ns1.Path("state"), ns1.Path("backup"))
	ns1.Start()
	ns1.add("later")
	ns1.Kill()
	c.must(cmp.Or(os.RemoveAll(ns1.Path("state")), os.Rename(ns1.Path("backup"), ns1.Path("state"))))
	ns1.setLink(false)
	ns1.Start()
	ns1.MustRun("drain", "fra", "--for", "1h")
	ns1.setLink(true)
	c.awaitAnswer("later", added, ns1)
	c.awaitPrimary(ns1, 2)
	c.awaitOutput("it names the drain", func(s *server) error { return s.shows("status", "these drains ended", ": fra;") }, ns1)
}

// Regression: a former primary that had just returned accepted a drain without a word, and dropped it a moment later.
func TestDrainOnReturningPrimaryWarns(t *testing.T) {
	c, ns1, ns2, _ := newCluster(t)
	c.begin()
	ns1.Kill()
	c.await("it is promoted", func(s *server) error { _, err := s.Run("promote"); return err }, ns2)
	c.awaitPrimary(ns2, 2)
	ns1.Launch()
	ns1.warnsUntilDrainsArePassed()
}

// A drain on a primary that hears no other may be overruled. TestMayBeReplaced has the moment after the partition.
func TestDrainOnCutOffPrimaryWarns(t *testing.T) {
	c, ns1, _, _ := newCluster(t)
	c.begin()
	ns1.setLink(false)
	c.awaitOutput("it is alone", func(s *server) error { return s.shows("drain fra --dry-run", "hears no other") }, ns1)
	before := ns1.MustRun("zone", "export", origin)
	c.must(ns1.update("cut-off"))
	serial := regexp.MustCompile(`serial (\d+)`).FindStringSubmatch(before)[1]
	for _, command := range []string{"zone rollback " + origin + " " + serial, "drain fra", "undrain fra", "failback db." + origin + " --to dub"} {
		ns1.says(command, "hears no other")
	}
}

// warnsUntilDrainsArePassed tries drains on a former primary until it has stepped down.
func (s *server) warnsUntilDrainsArePassed() {
	s.c.must(harness.Retry(patience, time.Millisecond, func() error {
		out, err := s.Run("drain", "fra", "--dry-run")
		isPassed := err == nil && strings.Contains(out, "passed to the primary")
		if err == nil && !isPassed && !strings.Contains(out, "hears no other") && !strings.Contains(out, "may no longer be the primary") {
			s.c.Errorf("the command succeeded without a warning that this server may be cut off:\n%s", out)
		}
		return unless(isPassed, out)
	}))
}
