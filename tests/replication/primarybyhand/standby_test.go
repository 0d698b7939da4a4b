package primarybyhand

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/internal/change/gitdir"
)

// awaitReady waits until all running servers give these verdicts on ns1, ns2 and ns3.
func (c *cluster) awaitReady(want ...string) {
	c.Helper()
	c.await(fmt.Sprintf("the members are %q", want), func(s *server) error {
		peers, err := s.control.Peers(context.Background(), false)
		var got []string
		for _, m := range peers.Members {
			got = append(got, strings.TrimSuffix(m.Ready+": "+m.Why, ": "))
		}
		return cmp.Or(err, unless(slices.Equal(got, want), peers.Members))
	})
}

// Regression: the status recommended the one server that had missed a git pull.
func TestStatusNamesTheReadyMember(t *testing.T) {
	c, ns1, ns2, ns3 := newCluster(t)
	c.write("geodns.yaml", strings.Replace(c.common(), `http: ""`, "http: 127.0.0.1:8053", 1)+strings.ReplaceAll(c.list(), "signer: false", "signer: true"))
	c.begin()
	c.awaitReady("primary", "yes", "yes")
	ns1.Write(zoneFile, c.zone("new A 192.0.2.100"))
	ns3.Write(zoneFile, c.zone("new A 192.0.2.100"))
	c.awaitAnswer("new", "192.0.2.100")
	c.awaitReady("primary", "no: its zone files differ", "yes")
	c.awaitOutput("it explains what differing files mean", func(s *server) error {
		return cmp.Or(s.shows("status --peers", "do not prevent a takeover"), ns2.shows("status", "here and on ns1, run:\n    geodns pull\n"))
	})

	commit := ns2.MustShell("git init -qb main; git commit -qm first --allow-empty; git rev-parse HEAD")
	c.must(gitdir.Record(ns2.Path(".git"), "cannot fetch"+strings.Repeat(" <", 500), time.Now()))
	c.awaitOutput("it sees the failing pull of ns2", func(s *server) error {
		return cmp.Or(s.shows("status --peers", commit[:8]+" (pull fails)"), s.shows("status", "been failing on ns2", "cannot fetch"))
	}, ns1, ns3)
	if out, err := ns2.Shell("curl -sS http://127.0.0.1:8053/metrics"); !strings.Contains(out, "geodns_pull_failing 1\n") {
		t.Errorf("the metrics of ns2 lack its failing pull: %v\n%s", err, out)
	}

	ns1.Kill()
	c.awaitOutput("it recommends ns3", func(s *server) error { return s.shows("status", "Run this on ns3") }, ns2)
	c.awaitOutput("it recommends itself", func(s *server) error { return s.shows("status", "Run this on ns3") }, ns3)
	ns3.Kill()
	c.awaitOutput("it warns of the only choice", func(s *server) error {
		return s.shows("status", "so it may be cut off", "If they are lost, run geodns promote on ns2", "is ns2, but its zone files differ")
	})
}

// Regression: a grant that only the primary had reloaded ended with a switchover, without a warning.
func TestUnreloadedConfiguration(t *testing.T) {
	c, ns1, ns2, ns3 := newCluster(t)
	c.begin()
	c.write("geodns.yaml", strings.Replace(c.common(), `names: ["*"]`, "steering: true", 1)+c.list())
	ns1.MustRun("reload")
	ns3.MustRun("reload")
	const keyless = "no: it lacks signing keys"
	c.awaitReady("primary", "no: its configuration differs in zone; its configuration file was changed but not reloaded", keyless)
	ns2.says("promote --dry-run --force", "differs from that of ns1 in zone;", "not reloaded; run geodns reload")
	ns2.MustRun("reload")
	c.note(ns2.shows("promote --dry-run --force", "would be the primary", "!configuration"))
	c.awaitReady("primary", "yes", keyless)
}

// Regression: a token that was revoked only on the primary worked again after a takeover, without a warning.
// Here the promoted server was down at the time, and never hears that primary again.
func TestRevokedTokenIsNamed(t *testing.T) {
	c, ns1, ns2, _ := newCluster(t)
	token := func(name string) string {
		return fmt.Sprintf("    %s: {sha256: \"%x\", status: true}\n", name, sha256.Sum256([]byte(name)))
	}
	revoked := c.common() + c.list() + fmt.Sprintf("api:\n  listen: [%q]\n  tokens:\n", apiAddress) + token("monitor")
	c.write("geodns.yaml", revoked+token("deploy"))
	c.begin()
	ns2.Kill()
	ns1.Write("geodns.yaml", revoked)
	ns1.MustRun("reload")
	const unheard, differs = "unknown: it is not heard", "no: its configuration differs in api"
	c.awaitReady("primary", unheard, differs+"; it lacks signing keys")
	ns1.Kill()
	ns2.Start()
	c.awaitReady(unheard, differs, differs+"; it lacks signing keys")
	for _, command := range []string{"promote --dry-run", "promote"} {
		ns2.says(command, "differs from that of ns1 in api;", "ns1 had revoked or never had: the token deploy\n")
	}

	out, err := ns2.asDeploy("status")
	c.must(unless(err == nil, "the token must work, as promote said: "+out))
	ns2.Write("geodns.yaml", revoked)
	ns2.MustRun("reload")
	out, err = ns2.asDeploy("status")
	c.must(unless(err != nil, "the token still works after the remedy: "+out))
}
