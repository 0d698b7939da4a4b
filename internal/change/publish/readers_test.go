package publish

import (
	"strings"
	"testing"

	"geodns/internal/dns/zone"
)

type oldMembers []string

func (m oldMembers) OldSteering() []string { return m }

func TestVersion2WaitsForAllMembers(t *testing.T) {
	const (
		first  = "www._steer TXT \"v=steer1; policy=all\"\n"
		second = "www._steer TXT \"v=steer2; check=none\"\n"
		check  = "web._check TXT \"v=check2; type=http\"\n"
		node   = "a._node TXT \"v=node2; addr=192.0.2.1\"\n"
	)
	old := oldMembers{"ns3"}
	for _, tt := range []struct {
		name, served, next string
		members            oldMembers
		refused            bool
	}{
		{"policy", first, second, old, true},
		{"check", first, first + check, old, true},
		{"node", first, first + node, old, true},
		{"no old member", first, second, nil, false},
		{"served already", second, second + check, old, false},
		{"back to version 1", second, first, old, false},
		{"ordinary text", first, first + "note TXT \"v=steer2; check=none\"\n", old, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			served := zoneOf(t, "example.", "www A 192.0.2.1\n"+tt.served)
			next := zoneOf(t, "example.", "www A 192.0.2.1\n"+tt.next)
			p := newMember(t)
			p.Publish([]Change{{Apex: served.Domain(), Zone: served, FileHash: 1}})
			p.o.Members = tt.members
			expect := func(what string, err error) {
				namesMember := err != nil && strings.Contains(err.Error(), "upgrade geodns on ns3")
				if namesMember != tt.refused || (err != nil && !tt.refused) {
					t.Errorf("the %s got %v, want a refusal that names ns3: %t", what, err, tt.refused)
				}
			}
			expect("file", p.Check([]Change{{Apex: next.Domain(), Zone: next, FileHash: 2}})[0].Err)
			expect("update", p.Edit(next.Domain(), KindUpdate, func(cur *zone.Zone) []Version {
				z, changes, _ := Advance(cur, &zone.Changeset{Del: Removed(cur, next), Add: Removed(next, cur)})
				return []Version{{Zone: z, Changes: changes}}
			}))
		})
	}
}
