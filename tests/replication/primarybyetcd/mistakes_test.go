package primarybyetcd

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"geodns/internal/base/problem"
)

// geodns check and the status give the cause and the remedy, and the server keeps answering.
func TestMistakesAreExplained(t *testing.T) {
	t.Parallel()
	c := newCluster(t, withWitness)
	s := c.named(c.begin().Takeover.Set[1])
	other := newCluster(t, 1) // another fleet, with another CA
	foreign := other.servers[0]
	for _, mistake := range []struct {
		name    string
		replace []string
		want    []string
	}{
		{"a wrong port", []string{":2379", ":2378"}, []string{":2378", "connection refused", "listen-client-urls"}},
		{"no TLS", []string{"https:", "http:", "ca-file", "#", "cert-file", "#", "key-file", "#"}, []string{"use https://"}},
		{"another CA", []string{"etcd-ca.pem", other.dir + "/ca.pem"}, []string{"unknown authority", "fleet.etcd.ca-file"}},
		{"a foreign certificate", []string{" etcd.", " " + other.dir + "/ns1."}, []string{"fleet.etcd.cert-file"}},
	} {
		s.killServer()
		s.configure(strings.NewReplacer(mistake.replace...).Replace(c.recipe.fleet))
		s.startServer()
		s.awaitAnswers()
		s.explains(mistake.name, mistake.want...)
	}
	primary := without(c.servers, s)[0]
	primary.awaitOutput("status --peers", "no: it cannot write to etcd")
	s.configure(strings.ReplaceAll(c.recipe.fleet, ":2379", ":2380"))
	s.awaitOutput("check --etcd", "2380 is etcd's port for its own members")
	s.configure(regexp.MustCompile(`, "https[^"]*"`).ReplaceAllString(c.recipe.fleet, ""))
	s.awaitOutput("check --etcd", "lists 1 of etcd's 3 members")
	s.killServer()
	s.configure("fleet:\n")
	s.startServer()
	s.awaitOutput("promote --dry-run", "refused", "runs without fleet.etcd")

	foreign.configure(strings.ReplaceAll(c.recipe.fleet, "-file: ", "-file: "+s.Dir+"/"))
	foreign.startServer()
	foreign.explains("another fleet's prefix", "/geodns/state", "another fleet", c.servers[0].Addr, "fleet.etcd.prefix")
	if out, err := foreign.RunWithConfig("promote"); err == nil {
		t.Errorf("promote with another fleet's prefix printed %q, want a refusal", out)
	}
	if r := s.awaitRecord(); !slices.Contains(r.Fleet, s.Addr+":53") {
		t.Errorf("etcd has %+v, want the first fleet's record", r)
	}
}

// The status must not promise more than holds: with a key that was revoked, or with etcd's bare majority.
func TestRisksAreNamed(t *testing.T) {
	t.Parallel()
	withEachEtcd(t, withWitness, nameRisks)
}

func nameRisks(t *testing.T, layout int) {
	c := newCluster(t, layout)
	stale := c.servers[1]
	stale.Replace(configFile, "keys: [", "keys: [{name: old., algorithm: hmac-sha256, secret: "+secret+"}, ")
	c.begin()
	c.promote(c.servers[0])
	stale.awaitOutput("status --peers", "its configuration differs in keys")
	c.promote(stale)
	stale.awaitOutput("status --output json", string(problem.TakeoverConfig), "the key old.")
	_, err := stale.RunWithConfig("reload") // as after any commit
	c.must(err)
	stale.awaitOutput("status --output json", string(problem.TakeoverConfig))
	stale.Write(configFile, c.clone.Read(configFile))
	_, err = stale.RunWithConfig("reload")
	c.must(err)
	if out, _ := stale.RunWithConfig("status", "--output", "json"); strings.Contains(out, string(problem.TakeoverConfig)) {
		t.Errorf("the status without the key is %s, want no %s", out, string(problem.TakeoverConfig))
	}
	if c.builtIn {
		third := c.ranked(c.awaitProtected())[2]
		repair := third.FailWrites() // its etcd keeps working until it needs more room
		stale.awaitOutput("status", "not protected", "the disk of "+third.Name)
		repair()
		c.awaitProtected()
		c.machines[2].killEtcd()
		stale.awaitOutput("status", "not protected", c.machines[2].Name)
		return
	}
	c.machines[2].killEtcd()
	stale.awaitOutput("status --output json", "only 2 of etcd's 3 members")
}

// awaitOutput waits until a command prints all parts, whether or not it fails.
func (m *machine) awaitOutput(command string, parts ...string) {
	m.c.Helper()
	m.c.await("geodns "+command+" has the wanted text", func() error {
		out, _ := m.RunWithConfig(strings.Fields(command)...)
		return hasAll(out, parts)
	})
}

func hasAll(out string, parts []string) error {
	for _, part := range parts {
		if !strings.Contains(strings.Join(strings.Fields(out), " "), part) {
			return fmt.Errorf("%q is missing in:\n%s", part, out)
		}
	}
	return nil
}

// explains waits until the check fails, and it and the status have all parts. A stall makes them report a timeout instead.
func (m *machine) explains(mistake string, parts ...string) {
	m.c.Helper()
	for _, command := range []string{"check --etcd", "status"} {
		m.c.await("geodns "+command+" explains "+mistake, func() error {
			out, err := m.RunWithConfig(strings.Fields(command)...)
			if err == nil && command != "status" {
				m.c.Fatalf("geodns %s passes with %s, want a failure:\n%s", command, mistake, out)
			}
			return hasAll(out, parts)
		})
	}
}
