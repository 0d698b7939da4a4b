package role

import (
	"strings"
	"testing"
	"time"
)

// All members find the trouble without an update, and without the loss of a server.
func TestRehearsal(t *testing.T) {
	for _, tt := range []struct {
		name    string
		trouble func(cast)
		want    string // in WhyNot, or "" if the fleet stays protected
	}{
		{"the primary cannot write to etcd", func(f cast) { f.primary.readOnly = true }, "the primary ns1 cannot write to etcd"},
		{"one candidate cannot write to etcd", func(f cast) { f.standby.readOnly = true }, ""},
		{"no candidate can write to etcd", func(f cast) {
			f.standby.readOnly = true
			f.third.noKeys = true
		}, "ns2 cannot write to etcd; ns3 lacks zones or signing keys"},
		{"the standby's store fails, and the third server replaces it", func(f cast) { f.standby.fullDisk.Store(true) }, ""},
		{"the only candidate reaches the standby", func(f cast) { f.standby.noKeys = true }, ""},
		{"the only candidate hears only the primary", func(f cast) {
			f.standby.noKeys = true
			f.cut[[2]string{"ns2", "ns3"}] = true
		}, "ns3 does not reach the standby"},
		{"the only candidate hears the standby, but cannot ask it", func(f cast) {
			f.standby.noKeys = true
			f.cut[[2]string{"ns3", "ns2"}] = true
		}, "ns3 does not reach the standby"},
		{"the signers lack a key", func(f cast) {
			f.each(func(s *server) { s.noKeys, s.signer = true, true })
		}, "ns2 lacks zones or signing keys"},
	} {
		withCast(t, tt.name, 0, func(t *testing.T, f cast) {
			f.locked(func() { tt.trouble(f) })
			time.Sleep(ProofLasts + time.Second)
			f.each(func(s *server) {
				got := s.running().Auto.Protection().WhyNot
				if (got == nil) != (tt.want == "") || (got != nil && !strings.Contains(got.Error(), tt.want)) {
					t.Errorf("%s is not protected because %v, want %q", s.name, got, tt.want)
				}
			})
		})
	}
}

// Regression: a primary reported "protected" because of a signer that lacked keys.
func TestSignerWithoutKeysIsNoCandidate(t *testing.T) {
	withCast(t, "no server has the keys", 0, func(t *testing.T, f cast) {
		f.each(func(s *server) { f.locked(func() { s.noKeys, s.signer = true, true }) })
		time.Sleep(ProofLasts)
		f.each(func(s *server) {
			got, primary := s.running().ownReport(), s == f.primary
			if got.Candidate != primary || got.LastResort == primary {
				t.Errorf("%s reports %+v, want Candidate from the primary and LastResort from the others", s.name, got)
			}
		})
	})
}

func TestLossOfALonePrimary(t *testing.T) {
	for name, tt := range map[string]struct{ alone, restored bool }{
		"alone and restored":      {true, true},
		"alone and restarted":     {true, false},
		"restored with a standby": {false, true},
	} {
		withCast(t, name, 0, func(t *testing.T, f cast) {
			f.locked(func() { f.primary.backup = new(f.primary.disk) })
			f.play(2 * time.Second)
			f.primary.isolate(tt.alone)
			f.play(5 * time.Second)
			if f.primary.crash(); tt.restored {
				f.primary.replaceDisk(true, map[string]bool{})
			}
			f.heal()
			auto := f.primary.running().Auto
			if got, want := auto.Protection().Loss, tt.alone && tt.restored; (got != nil) != want {
				t.Errorf("the loss is %+v, want one: %t", got, want)
			}
			if got, want := f.primary.storedLoss.Load() != nil, tt.alone && tt.restored; got != want {
				t.Errorf("a loss is stored: %t, want %t", got, want)
			}
			if auto.ForgetLoss(); auto.Protection().Loss != nil {
				t.Error("the loss is still reported after ForgetLoss")
			}
		})
	}
}

// Regression: only the other members' versions showed the loss, so it went unnoticed if the primary returned first.
func TestLossOfALonePrimaryThatReturnsFirst(t *testing.T) {
	withCast(t, "wiped", 0, func(t *testing.T, f cast) {
		f.primary.isolate(true)
		f.play(5 * time.Second)
		f.primary.revert(false)
		f.play(30 * time.Second) // it waits for the lease of its former process to end
		if got := f.primary.running().Auto.Protection().Loss; got == nil {
			t.Error("a lone primary with an empty store reports no loss, want one")
		}
	})
}

// Regression: a primary saw its own empty store only if it led the next term. Its successor cannot see the loss, because
// the lost updates never left the primary.
func TestLossOfALonePrimaryThatAnotherSucceeds(t *testing.T) {
	withCast(t, "wiped", 0, func(t *testing.T, f cast) {
		f.primary.isolate(true)
		f.play(5 * time.Second)
		f.primary.replaceDisk(false, map[string]bool{})
		f.locked(func() {
			f.primary.readOnly = true     // so it cannot begin the term
			f.primary.zone = f.third.zone // it has fetched a copy before the successor asks
		})
		f.primary.start()
		f.primary.isolate(false)
		f.play(60 * time.Second)
		if leader := f.reading().Primary; leader == f.primary.name {
			t.Fatalf("%s leads, want another server", leader)
		}
		if got := f.primary.running().Auto.Protection().Loss; got == nil {
			t.Error("a former lone primary with an empty store reports no loss, want one")
		}
		f.primary.running().Auto.ForgetLoss()
		f.play(10 * time.Second)
		if got := f.primary.running().Auto.Protection().Loss; got != nil {
			t.Errorf("after ForgetLoss, the loss is %+v, want none", got)
		}
	})
}

// A store that cannot be opened has no role either, but it may still have all updates.
func TestNoLossWhileTheStoreFails(t *testing.T) {
	withCast(t, "unopened", 0, func(t *testing.T, f cast) {
		f.primary.isolate(true)
		f.play(5 * time.Second)
		f.primary.replaceDisk(false, map[string]bool{})
		f.primary.fullDisk.Store(true)
		f.primary.start()
		f.play(30 * time.Second)
		if got := f.primary.running().Auto.Protection().Loss; got != nil {
			t.Errorf("the loss is %+v, want none", got)
		}
	})
}

func TestCutOffPrimaryMayBeReplaced(t *testing.T) {
	for _, tt := range []struct {
		name    string
		trouble func(cast)
		want    bool
	}{
		{"no fault", func(cast) {}, false},
		{"etcd is down", func(f cast) { f.setEtcd(false) }, false},
		{"the standby is lost", func(f cast) { f.standby.crash() }, false},
		{"the primary reaches only etcd", func(f cast) { f.primary.isolate(true) }, false},
		{"the primary reaches nothing", func(f cast) { f.primary.cutOff() }, true},
	} {
		withCast(t, tt.name, 0, func(t *testing.T, f cast) {
			tt.trouble(f)
			time.Sleep(time.Minute)
			if got := f.primary.running().Auto.MayBeReplaced(); got != tt.want {
				t.Errorf("MayBeReplaced() = %t, want %t", got, tt.want)
			}
		})
	}
}
