package delegation

import (
	"cmp"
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
	faults               faults
	presumed             string // see record
	// unjudged lists where this server could prove neither silence nor an answer.
	unjudged []endpoint
	// answering lists the addresses that have the zone over UDP, which is enough for resolvers.
	answering []netip.Addr
	// unjudgedDS is set if the DS record may name the key of a provider that has not answered.
	unjudgedDS bool
	resolution resolution
	service    service
}

func (found finding) isIntact() bool {
	return found.state == delegated && !found.faults.breakDelegation()
}

// whyBlind returns why the check could not have seen every outage, or "".
func (found finding) whyBlind() string {
	if found.resolution.outcome == unanswered {
		return found.resolution.why
	}
	if found.unserved { // that has an incident of its own
		return ""
	}
	return found.why
}

// endpoint is one address of a name server. Without an address, it stands for the whole host.
type endpoint struct {
	host string
	addr netip.Addr
}

// record is what outlasts a restart. Later releases read its JSON.
type record struct {
	Delegated bool `json:"delegated"`
	// Presumed lists the parent's hosts while only the zone's NS records suggest that they are ours.
	Presumed string `json:"presumed,omitempty"`
	Faults   faults `json:"faults,omitempty"`
	// Resolver is the last that has returned the zone. A reboot is a likely moment for a port to close or a clock to go wrong.
	Resolver netip.AddrPort `json:"resolver,omitzero"`
	// Blind is since when the checks have failed, or zero.
	Blind time.Time `json:"blind,omitzero"`
}

func (r record) equals(o record) bool {
	sameDelegation := r.Delegated == o.Delegated && r.Presumed == o.Presumed
	return sameDelegation && r.Resolver == o.Resolver && r.Blind.Equal(o.Blind) && slices.Equal(r.Faults, o.Faults)
}

type faults []fault

func (list faults) have(code problem.Code) bool {
	return slices.ContainsFunc(list, func(f fault) bool { return f.Code == code })
}

func (list faults) breakDelegation() bool {
	return list.have(problem.DelegationLost) || list.have(problem.DelegationDSWrong)
}

func (list faults) stopResolvers() bool { return slices.ContainsFunc(list, fault.stopsResolvers) }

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

func (f fault) stopsResolvers() bool {
	return f.Code == problem.ZoneUnresolvable || f.Code == problem.NameServersFailing
}

func (f fault) isReported(now time.Time) bool { return now.Sub(f.Since) >= control.DelegationPatience }

// after returns the record that follows from a check.
func (r record) after(found finding, now time.Time) record {
	next := record{Delegated: r.Delegated, Presumed: r.Presumed}
	switch {
	case found.state == delegated:
		next = record{Delegated: true, Presumed: found.presumed}
	case found.state == undelegated && r.Presumed != "":
		next = record{}
	}
	if next.Delegated {
		next.Resolver = cmp.Or(found.resolution.resolver, r.Resolver)
	}
	if next.Delegated && found.whyBlind() != "" {
		next.Blind = cmp.Or(r.Blind, now)
	}
	for _, f := range found.faults {
		f.Since = now
		if i := slices.IndexFunc(r.Faults, f.isSameAs); i >= 0 {
			f.Since = r.Faults[i].Since
		}
		next.Faults = append(next.Faults, f)
	}
	// Without an answer, a fault that was reported has not ended. A young one must not grow old unobserved.
	for _, f := range r.Faults {
		if f.isReported(now) && found.leavesOpen(f) && !slices.ContainsFunc(next.Faults, f.isSameAs) {
			next.Faults = append(next.Faults, f)
		}
	}
	return next
}

// leavesOpen reports whether a check could not tell if a fault has ended.
func (found finding) leavesOpen(f fault) bool {
	if f.stopsResolvers() && found.resolution.outcome != unasked {
		return found.resolution.outcome == unanswered
	}
	if found.state == unknown {
		return true
	}
	if f.Code == problem.DelegationDSWrong {
		return found.unjudgedDS
	}
	wholeHost := slices.Contains(found.unjudged, endpoint{host: f.Host})
	itsAddress := slices.Contains(found.unjudged, endpoint{f.Host, f.Address})
	return f.Code == problem.DelegationServerSilent && (wholeHost || itsAddress)
}
