package primarybyhand

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"geodns/internal/control"
)

// These drills check what the status and the log tell the operator of fleet.servers.

// shows returns an error unless a command prints all parts, and none that begins with "!". It ignores the exit code.
func (s *server) shows(command string, parts ...string) error {
	out, _ := s.Run(strings.Fields(command)...)
	for _, part := range parts {
		if text, absent := strings.CutPrefix(part, "!"); strings.Contains(out, text) == absent {
			return fmt.Errorf("geodns %s, want %q:\n%s", command, part, out)
		}
	}
	return nil
}

// note fails the test if err is not nil, and goes on.
func (c *cluster) note(err error) {
	c.Helper()
	if err != nil {
		c.Error(err)
	}
}

func TestStatusOfMembers(t *testing.T) {
	c, ns1, ns2, ns3 := newCluster(t)
	c.write(zoneFile, c.zone(`cdn._node TXT "v=node2; target=www.shop.example."`, "shop CNAME www", `shop._steer TXT "v=steer2; check=none; pool=cdn"`))
	c.write("geodns.yaml", c.common()+c.list()+"transfer: {allow: [192.0.2.9]}\n")
	c.begin()
	for _, s := range c.servers {
		c.note(s.shows("status", "!upgrade the secondaries"))
		c.note(unless(!regexp.MustCompile(`WARN.*refresh-failed.*no primary yet`).MatchString(s.Log()), "a new fleet warns of a failed refresh"))
	}
	c.await("the fleet counts one zone", func(s *server) error {
		status, err := s.status()
		if err != nil {
			return err
		}
		return unless(status.Zones == 1 && status.Fleet.Servers[0].Zones == 1, status.Fleet.Servers)
	}, ns1)
	c.note(ns1.shows("status --peers", "including the catalog"))

	ns1.Kill()
	c.awaitOutput("it does not point to the lost primary", func(s *server) error {
		return s.shows("status --peers", "ns1 is not heard", "!run this command on")
	}, ns3)
	c.await("it is promoted", func(s *server) error { _, err := s.Run("promote"); return err }, ns2)
	c.awaitOutput("it misses ns1", func(s *server) error { return s.shows("status", "The secondary ns1 is not responding") }, ns2)
	c.note(ns2.shows("status", "!transfer.allow", "!upgrade the secondaries"))
}

func TestKeysOfMembers(t *testing.T) {
	c, ns1, ns2, ns3 := newCluster(t)
	c.begin()
	c.write("geodns.yaml", c.common()+strings.Replace(c.list(), "s2, signer: true", "s2", 1))
	for _, s := range c.servers {
		s.MustRun("reload")
	}
	c.awaitOutput("it names the keys that it kept", func(s *server) error {
		return s.shows("status", "is not a signer, but has the private keys of "+origin, s.Path("state/keys"))
	}, ns2)
	ns2.Remove("state/keys")
	c.awaitOutput("the warning ends", func(s *server) error { return s.shows("status", "!private keys") }, ns2)

	ns1.Kill()
	ns3.Kill()
	ns3.Remove("state")
	ns3.Start()
	c.await("a server without zones has no keys", func(s *server) error {
		status, err := s.status()
		if err != nil {
			return err
		}
		fresh := status.Role.Servers[2]
		return cmp.Or(unless(fresh.Heard && fresh.Keys == control.KeysNone, fresh), s.shows("status", "The primary is lost", "!which has the signing keys"))
	}, ns2)
}

// Regression: a drain on one secondary outlived the primary's undrain, and only that secondary reported it.
func TestPrimaryReportsLocalDrains(t *testing.T) {
	c, ns1, _, ns3 := newCluster(t)
	c.begin()
	ns3.MustRun("drain", "fra", "--local")
	c.awaitOutput("it names ns3", func(s *server) error { return s.shows("status", "fra is drained by a local command on ns3") }, ns1)
	c.note(ns3.shows("status", "fra is drained", "!local command"))
	const remedy = "fra has a local drain on ns3; run geodns undrain fra --local there"
	c.note(ns1.shows("undrain fra", remedy))
	ns1.MustRun("drain", "fra")
	c.note(ns1.shows("undrain fra", "no longer drained", remedy))
}
