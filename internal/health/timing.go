package health

import "time"

// This file has every duration that follows from a check's timing. Where a method takes sharers, that is the number of
// name servers that take turns at the probes, or 1 for a check without turns.

const (
	// Turns is the number of a node's names that are probed in each interval. With an interval of a second, a node
	// gets fewer than ten requests a second, even if it redirects each probe.
	Turns = 4
	// MaxSharers limits the servers that share one rate. With more, each would need too long for its verdict.
	MaxSharers = 3
	// fleetSlack lengthens a fleet's gaps by this fraction, which its time for a verdict allows. A page often comes with
	// a redirect that runs the application too.
	fleetSlack = 8
	// ReportAge is how long a report of the fleet counts.
	ReportAge = 3 * time.Second
	// staleAfter is how many probe intervals a target stays up without a new result.
	staleAfter = 3
)

// TurnGap returns the longest time between one server's routine probes of a machine.
func TurnGap(every time.Duration, sharers int) time.Duration {
	if sharers <= 1 {
		return every
	}
	gap := every * time.Duration(min(sharers, MaxSharers))
	return gap + gap/fleetSlack
}

// Detection returns the longest time from a machine's failure to a server's verdict. Only the first probe waits for
// its turn, and each further one for the previous one to end.
func (r Rule) Detection(sharers int) time.Duration {
	d := TurnGap(r.Every, sharers) + time.Duration(r.Fall-1)*max(r.Every, r.Timeout) + r.Timeout
	if sharers > 1 {
		d += r.Every / 2 // a probe for another of the machine's names is repeated if it starts so soon after one of these
	}
	return d
}

// FailureSpan returns how long the probes that make one verdict can take, including the interval before them.
func (r Rule) FailureSpan() time.Duration { return r.Detection(1) }

// ShortestOutage returns how long an outage must last at least to get a verdict.
func (r Rule) ShortestOutage() time.Duration { return time.Duration(max(1, r.Fall-1)) * r.Every }

// NextResult returns about how long a server needs for its next result.
func (r Rule) NextResult(sharers int) time.Duration {
	return time.Duration(sharers)*r.Every + r.Timeout
}

// Lifetime returns how long a target stays up without a new probe result.
func (r Rule) Lifetime() time.Duration { return staleAfter*max(r.Every, r.Timeout) + r.Timeout }

// LongestRecovery returns how long a target can stay down while its probes pass, with the most damping.
func (r Rule) LongestRecovery() time.Duration {
	if r.Writer {
		return time.Duration(r.Rise+1)*r.Every + r.Timeout
	}
	return time.Duration(r.Rise<<maxDamping)*r.Every + r.Timeout
}
