package publish

import (
	"fmt"
	"time"

	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

const (
	// maxClockStep is the largest step of the clock that needs no confirmation. Validators would reject
	// signatures from a clock that is a day ahead.
	maxClockStep = 12 * time.Hour
	// maxClockSkew is how far apart two clocks may be and still agree. TSIG allows the same.
	maxClockSkew = 5 * time.Minute
)

// Clock is a reading of this server's clock.
type Clock struct {
	Now time.Time
	// Jumped is true after a large step that neither an operator nor another server has confirmed.
	Jumped bool
	// Err is why the clock can't be trusted, or nil.
	Err error
}

// ReadClock judges the clock for the successor of a version. signed is from dnssec.SignedAt, and may be zero.
func (s *Signer) ReadClock(signed time.Time) Clock {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	elapsed := now.Sub(s.checkedAt)
	if step := now.Sub(s.checkedWall) - elapsed; step.Abs() > maxClockStep {
		return Clock{Now: now, Jumped: true, Err: fmt.Errorf("the clock has jumped by %.0f hours", step.Hours())}
	}
	if s.vouched && elapsed < time.Hour {
		return Clock{Now: now}
	}
	return Clock{Now: now, Err: dnssec.CheckClock(signed, now)}
}

// checkClock returns an error if the clock can't be trusted to sign the successor of last.
func (s *Signer) checkClock(last *zone.Zone) error {
	if !dnssec.Managed(last) {
		return nil
	}
	if err := s.ReadClock(dnssec.SignedAt(last)).Err; err != nil {
		return fmt.Errorf("%w; correct the clock or, if it is right, run geodns dnssec resign %s", err, wire.NameString(last.Apex()))
	}
	return nil
}

// ForgiveJump accepts the clock's steps so far if it agrees with the time of a trusted clock, and reports whether it does.
// Unlike after Resign, the time must still be plausible for each zone.
func (s *Signer) ForgiveJump(trusted time.Time) bool {
	now := time.Now()
	agrees := now.Round(0).Sub(trusted).Abs() <= maxClockSkew
	if agrees {
		s.confirmClock(now, false)
	}
	return agrees
}

// Resign confirms for all zones that the clock is right, and then calls Sync.
func (s *Signer) Resign(apex wire.Domain) error {
	s.confirmClock(time.Now(), true)
	return s.Sync(apex)
}

// confirmClock measures later steps from now, and retries the zones that the clock has blocked.
func (s *Signer) confirmClock(now time.Time, byOperator bool) {
	s.mu.Lock()
	s.checkedAt = now
	s.checkedWall = now.Round(0)
	s.vouched = byOperator
	s.mu.Unlock()
	s.Refresh()
}
