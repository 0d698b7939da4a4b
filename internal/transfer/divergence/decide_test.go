package divergence

import (
	"net/netip"
	"testing"
)

// TestAllHistories has a lone primary. These are the cases of fleets, catalogs, moves and secondaries that sign.
func TestDecide(t *testing.T) {
	dynamic, catalog, strict := Setting{Dynamic: true}, Setting{Catalog: true}, Setting{FixedSerial: true}
	for name, c := range map[string]struct {
		facts Facts
		want  Action
	}{
		"moved with its serial":      {Facts{Setting: dynamic, Start: NewZone, Standing: MovedIn, Contents: Different}, PassNow},
		"the same, strict":           {Facts{Setting: strict, Start: NewZone, Contents: Different}, Diverge},
		"the same, unchanged":        {Facts{Setting: strict, Start: NewZone, Contents: Identical}, PassByEdit},
		"a new secondary is ahead":   {Facts{Setting: dynamic, Lead: 5, Standing: MovedIn, Contents: Different}, PassByEdit},
		"a signer refuses transfers": {Facts{Setting: dynamic, Lead: 5, Standing: Trusted, Contents: Unreadable}, PassByEdit},
		"the same, after a restore":  {Facts{Setting: dynamic, Lead: 5, Contents: Unreadable}, Diverge},
		"a stopped machine's image":  {Facts{Setting: dynamic, Lead: 5, Standing: Trusted, Contents: Different}, Diverge},
		"a follower has jumped":      {Facts{Setting: dynamic, Lead: 5, Standing: Following, Contents: Different}, PassByEdit},
		"after a takeover":           {Facts{Setting: dynamic, Lead: 5, Start: Inherited, Contents: Different}, PassByEdit},
		"a successor":                {Facts{Setting: Setting{Fenced: true, Catalog: true}, Lead: 5, Contents: Equivalent}, NeverPass},
		"a new fleet":                {Facts{Setting: Setting{Fenced: true, NewStore: true}, Lead: 5}, PassNow},
		"a restored catalog":         {Facts{Setting: catalog, Lead: 5, Contents: Equivalent}, PassNow},
		"the same, passed once":      {Facts{Setting: catalog, Lead: 5, Contents: Equivalent, Standing: Passed}, PassByEdit},
		"the same, unreadable":       {Facts{Setting: catalog, Lead: 5, Contents: Unreadable}, PassByEdit},
		"the same, after a change":   {Facts{Setting: catalog, Lead: 5, Contents: Unreadable, Changed: true}, PassNow},
		"a catalog that lacks zones": {Facts{Setting: catalog, Lead: 5, Contents: Different, Changed: true}, PassByEdit},
	} {
		c.facts.Origin = Foreign
		if got := Decide(c.facts); got != c.want {
			t.Errorf("%s: got the action %d, want %d", name, got, c.want)
		}
	}
}

// Regression: a secondary that signs, and refuses transfers, froze the zone that it had just been sent.
func TestEmptySecondaryFollows(t *testing.T) {
	x := TransferLog{Beginning: Beginning{Start: NewZone}}
	x.SeeEmpty(peer())
	x.RecordTransfer(parseZone(t, 1, ""), peer().Addr(), nil, false, true)
	f := x.Facts(x.See(Sighting{Peer: peer(), Serial: 3}, 1, true), 1, Setting{Dynamic: true, NewStore: true})
	f.Contents = Unreadable
	if got := Decide(f); got != PassByEdit {
		t.Errorf("got the action %d, want %d", got, PassByEdit)
	}
}

// Regression: a provider that alters records was excused after a crash, but its next whole transfer froze the zone.
func TestExcusedCopyStaysExcused(t *testing.T) {
	for _, second := range []Contents{Different, Unreadable} {
		x := TransferLog{Beginning: Beginning{Start: Stored, Base: 5, HasBase: true}}
		for look, contents := range []Contents{Different, second, Different} {
			c := x.See(Sighting{Peer: peer(), Serial: 5}, 5, true)
			f := x.Facts(c, 5, Setting{Dynamic: true})
			f.Contents = contents
			if got := Decide(f); got != PassByEdit {
				t.Errorf("look %d at %+v: got the action %d, want %d", look, f, got, PassByEdit)
			}
			x.Settle(peer(), f, Summary{})
			if x.RecordTransfer(parseZone(t, 5, ""), peer().Addr(), new(uint32(5)), false, true) {
				t.Errorf("after look %d: got an increment on top of the other records, want the whole zone", look)
			}
		}
	}
}

// Regression: a primary that lost its role between See and Facts crashed.
func TestFactsAfterSteppingBack(t *testing.T) {
	x := Resume(Kept{Followers: map[netip.AddrPort]uint32{peer(): 5}})
	x.Beginning = Beginning{Start: Stored, Base: 5, HasBase: true}
	c := x.See(Sighting{Peer: peer(), Serial: 9}, 5, false)
	x.Follow(parseZone(t, 9, ""), Inherited)
	if got := x.Facts(c, 5, Setting{}).Contents; got != Unread {
		t.Errorf("got the contents %d, want %d (unread)", got, Unread)
	}
}

// Changes to the public records would leave the hidden records of an earlier transfer in place.
func TestOtherViewIsSentWhole(t *testing.T) {
	for _, wasPublic := range []bool{false, true} {
		var x TransferLog
		x.RecordTransfer(parseZone(t, 1, ""), peer().Addr(), nil, true, wasPublic)
		if got := x.RecordTransfer(parseZone(t, 2, ""), peer().Addr(), new(uint32(1)), true, true); got != wasPublic {
			t.Errorf("after a transfer with public=%t, RecordTransfer = %t, want %[1]t", wasPublic, got)
		}
	}
}
