package remedies

import (
	"slices"
	"strings"
	"testing"

	"geodns/internal/base/problem"
	"geodns/internal/control"
)

// Regression: a secondary warned about its files seconds after a push, before its timer had fired.
func TestNoWarningBeforeTheNextPull(t *testing.T) {
	t.Parallel()
	l := newLab(t, remedy{})
	ns1, ns2, ns3 := l.members()
	push := l.checkOut(ns1, ns2, ns3)
	l.begin()
	push("new A 192.0.2.1")
	ns1.sh("geodns pull")
	ns2.awaitRole("its files and its commit differ", func(r *control.Role) bool {
		return slices.ContainsFunc(r.Servers, func(s control.RoleServer) bool {
			return s.Name == "ns2" && s.Checkout == control.MatchDiffers && s.Commit != r.Servers[0].Commit
		})
	})
	if p, err := ns2.problem(problem.CheckoutDiffers); err == nil {
		t.Errorf("ns2 reports %q, want no warning before its next pull is due", p)
	}
}

// Regression: the advice was to edit geodns.yaml on the server, which stops geodns pull.
func TestReceiversAreAddedInTheClone(t *testing.T) {
	t.Parallel()
	s := newLab(t, remedy{}).server().start()
	for _, c := range []struct{ before, want string }{
		{"true", "in geodns.yaml and run geodns reload"},
		{"git init -q zones; git -C zones remote add origin ~/remote", "in geodns.yaml and run geodns reload"},
		{"rm -rf zones/.git; git init -q", "in geodns.yaml and run geodns reload"}, // as etckeeper does
		{"git remote add origin ~/remote", "in geodns.yaml in your clone and push"},
	} {
		if got := s.sh(c.before + "; ! geodns notifications test"); !strings.Contains(got, c.want) {
			t.Errorf("after %s, the test prints %q, want %q in it", c.before, got, c.want)
		}
	}
}
