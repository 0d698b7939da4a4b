package drill

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// trio connects the runner of ns1 to those of ns2 and ns3.
type trio map[string]*theatre

func (trio) ListMembers() (self string, others []string, err error) {
	return "ns1", []string{"ns2", "ns3"}, nil
}

func (f trio) SendDrill(ctx context.Context, member string, order []byte) ([]byte, error) {
	return f[member].runner.ServeMember(ctx, "ns1", order)
}

// All names fail over in time, so a member that does not learn of the harm passes.
func TestHarmReachesAllMembers(t *testing.T) {
	for _, witness := range []string{"ns1", "ns2"} {
		synctest.Test(t, func(t *testing.T) {
			const zone = stageZone + harmZone
			fleet := trio{"ns1": open(t, zone), "ns2": open(t, zone), "ns3": open(t, zone)}
			fleet["ns1"].runner.Members = fleet
			fleet[witness].loseSurvivors(2 * time.Second)
			events, err := fleet["ns1"].play(t.Context(), Order{For: time.Minute, Fleet: true})
			r := reportOf(t, events)
			isUnaware := func(m Member) bool { return m.Held || m.Error != "" }
			if err != nil || r.Harm == "" || len(r.Members) != len(fleet) || slices.ContainsFunc(r.Members, isUnaware) {
				t.Errorf("a fault seen by %s gave the harm %q and %+v (%v), want it to fail all members", witness, r.Harm, r.Members, err)
			}
		})
	}
}
