package commandrelay

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/cluster/role"
	"geodns/internal/control"
)

// hearsFrom is a secondary that hears its primary, ns1, from a given time on.
type hearsFrom time.Time

func (h hearsFrom) Role() *control.Role {
	return &control.Role{
		Self: "ns2", Primary: "ns1", Heard: !time.Now().Before(time.Time(h)),
		Servers: []control.RoleServer{{Name: "ns1"}, {Name: "ns2"}},
	}
}

// A restarted primary accepts commands a moment before its first report counts on a secondary.
func TestCommandWaitsForTheNextReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := New(Options{Member: hearsFrom(time.Now().Add(time.Second))})
		if to, err := r.awaitPrimary(t.Context()); err != nil || to.Name != "ns1" {
			t.Errorf("got %q and %v, want ns1", to.Name, err)
		}
	})
}

func TestSilentPrimaryGetsNoCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := New(Options{Member: hearsFrom(time.Now().Add(2 * role.HeardFor))})
		_, _, err := r.Pass(t.Context(), control.RelayedRequest{})
		if err == nil || !strings.Contains(err.Error(), "does not hear the primary, ns1") {
			t.Errorf("got %v, want a refusal that names the silent primary", err)
		}
	})
}
