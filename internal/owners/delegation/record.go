package delegation

import (
	"net/netip"
	"slices"
	"time"

	"geodns/internal/base/problem"
	"geodns/internal/control"
)

// This file decides how one check changes what is known about a zone.

// state is where the parent sends resolvers.
type state uint8

const (
	unknown     state = iota
	undelegated       // elsewhere or nowhere, as it always did
	delegated         // to at least one of our servers
	lost              // elsewhere or nowhere, although it once was to us
)

// finding is the result of one check.
type finding struct {
	state state
	why   string // it is unknown
	// unserved is set if there was no version of the zone to compare.
	unserved bool
	// For an undelegated zone, foreignDS is set if the parent has a DS record that would break the zone here.
	// foreignNS is set if the zone's own NS records name the present provider.
	foreignDS, foreignNS bool
	faults               []fault
	// unjudged lists the hosts whose silence or answer this server could not prove.
	unjudged []string
}

// record is what outlasts a restart. Later releases read its JSON.
type record struct {
	Delegated bool    `json:"delegated"`
	Faults    []fault `json:"faults,omitempty"`
}

type fault struct {
	Code    problem.Code `json:"code"`
	Host    string       `json:"host,omitempty"`
	Address netip.Addr   `json:"address,omitzero"`
	// Silent is set if the address does not respond at all, which concerns all of its zones.
	Silent bool      `json:"silent,omitempty"`
	Text   string    `json:"text"`
	Remedy string    `json:"remedy"`
	Since  time.Time `json:"since"`
}

func (f fault) isSameAs(o fault) bool {
	return f.Code == o.Code && f.Host == o.Host && f.Address == o.Address
}

// after returns the record that follows from a check.
func (r record) after(found finding, now time.Time) record {
	next := record{Delegated: r.Delegated || found.state == delegated}
	for _, f := range found.faults {
		f.Since = now
		if i := slices.IndexFunc(r.Faults, f.isSameAs); i >= 0 {
			f.Since = r.Faults[i].Since
		}
		next.Faults = append(next.Faults, f)
	}
	// Without an answer, a fault that was reported has not ended. A young one must not grow old unobserved.
	for _, f := range r.Faults {
		reported := now.Sub(f.Since) >= control.DelegationPatience
		if reported && found.leavesOpen(f) && !slices.ContainsFunc(next.Faults, f.isSameAs) {
			next.Faults = append(next.Faults, f)
		}
	}
	return next
}

// leavesOpen reports whether a check could not tell if a fault has ended.
func (found finding) leavesOpen(f fault) bool {
	return found.state == unknown || (f.Code == problem.DelegationServerSilent && slices.Contains(found.unjudged, f.Host))
}
