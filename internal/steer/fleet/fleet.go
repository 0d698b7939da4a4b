// Package fleet owns what name servers share: verdicts, load and status.
package fleet

import "geodns/internal/health"

// Fleet is this server's membership. All methods of a nil *Fleet do nothing and return zero values.
type Fleet struct{}

// Summarize sets the source of this server's summary.
func (f *Fleet) Summarize(Summarizer) {}

// Status returns a snapshot of the fleet.
func (f *Fleet) Status() (s Status) { return s }

// Ballots returns the verdicts of the heard peers on a target, sorted by site and name.
func (f *Fleet) Ballots(health.TargetID) []Ballot { return nil }

// Share sends values to all peers at once, without blocking. Call it about every 10 s: a peer drops a
// value 30 s after it arrived. A key and its value may have 800 bytes together, and a server 8,192 keys.
func (f *Fleet) Share(topic string, values map[string][]byte) {}

// Shared returns what the peers have shared under a topic in the last 30 s, by key.
func (f *Fleet) Shared(topic string) map[string][]Shared { return nil }
