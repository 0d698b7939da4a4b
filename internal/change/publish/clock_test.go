package publish

import (
	"testing"
	"testing/synctest"
	"time"
)

func (s *signingServer) jumpClock() {
	s.Signer.mu.Lock()
	defer s.Signer.mu.Unlock()
	s.Signer.checkedWall = s.Signer.checkedWall.Add(-2 * day)
}

func TestJumpIsForgivenIfClocksAgree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSigningServer(t, ZoneSettings{}, testKeys(1), hostsNamed("a"))
		s.jumpClock()
		s.load(hostsNamed("ab"))
		for _, skew := range []time.Duration{-2 * day, -6 * time.Minute, 6 * time.Minute} {
			s.Signer.ForgiveJump(time.Now().Add(skew))
			s.expect(true, "a")
		}
		s.Signer.ForgiveJump(time.Now().Add(time.Minute))
		s.expect(true, "ab")

		time.Sleep(20 * day)
		s.load(hostsNamed("abc"))
		s.expect(true, "abc")

		s.jumpClock() // each jump needs its own confirmation
		s.load(hostsNamed("abcd"))
		s.expect(true, "abc")
	})
}

// Only an operator can confirm a time that does not fit the last signatures.
func TestForgivenClockMustBePlausible(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSigningServer(t, ZoneSettings{}, testKeys(1), hostsNamed("a"))
		s.stop()
		time.Sleep(31 * day)
		s.start()
		s.Signer.ForgiveJump(time.Now())
		if err := s.Signer.Ready(s.zone()); err == nil {
			t.Error("the zone can be signed 31 days after its last version, want a refusal")
		}
	})
}
