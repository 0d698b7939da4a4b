package control

import "time"

// ExpiryLead is how long before its deadline an incident turns critical. Removing a DS record, the last remedy for
// signatures, takes two days.
const ExpiryLead = 3 * 24 * time.Hour

// Expiry says when a zone's signatures or a secondary's copy run out.
type Expiry struct {
	Zone     string
	At       time.Time
	Lifetime time.Duration
}

// CriticalFrom returns when somebody must be woken. A short lifetime would always be within ExpiryLead.
func (e Expiry) CriticalFrom() time.Time { return e.At.Add(-min(ExpiryLead, e.Lifetime/2)) }
