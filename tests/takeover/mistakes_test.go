package takeover

import (
	"fmt"
	"slices"
	"strings"
	"testing"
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

	foreign.configure(strings.ReplaceAll(c.recipe.fleet, "-file: ", "-file: "+s.path("etc/geodns")+"/"))
	foreign.startServer()
	foreign.explains("another fleet's prefix", "/geodns/state", "another fleet", c.servers[0].addr, "fleet.etcd.prefix")
	if out, err := foreign.geodns("promote"); err == nil {
		t.Errorf("promote with another fleet's prefix printed %q, want a refusal", out)
	}
	if r := s.awaitRecord(); !slices.Contains(r.Fleet, s.addr+":53") {
		t.Errorf("etcd has %+v, want the first fleet's record", r)
	}
}

// explains waits until the check fails, and it and the status have all parts. A stall makes them report a timeout instead.
func (m *machine) explains(mistake string, parts ...string) {
	m.c.Helper()
	for _, command := range []string{"check --etcd", "status"} {
		m.c.await("geodns "+command+" explains "+mistake, func() error {
			out, err := m.geodns(strings.Fields(command)...)
			if err == nil && command != "status" {
				m.c.Fatalf("geodns %s passes with %s, want a failure:\n%s", command, mistake, out)
			}
			for _, part := range parts {
				if !strings.Contains(strings.Join(strings.Fields(out), " "), part) {
					return fmt.Errorf("%q is missing in:\n%s", part, out)
				}
			}
			return nil
		})
	}
}
