package resolver

import (
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// Trace records how an answer was produced, for geodns explain. It is nil for ordinary queries.
type Trace struct {
	// Zone is the zone that answered, or nil if no served zone contains the name.
	Zone *snapshot.Served
	// Path lists the names looked up: the query name, then any alias targets.
	Path []Step
	// Choices has an entry for each steered RRset in the answer section, in order, and for the
	// hosts that supply their last resorts and address hints.
	Choices []Choice
	// Omitted, if not nil, is an alias target (in wire form) that was omitted from the answer because
	// its records of type OmittedType depend on the client (RFC 7871 7.2.1).
	Omitted     []byte
	OmittedType wire.Type
}

// Found describes how a name matched in its zone.
type Found uint8

// Possible values of Found.
const (
	FoundName     Found = iota // an exact match
	FoundWildcard              // a matching wildcard
	FoundCut                   // a delegation, at the name or above it
	FoundDNAME                 // a DNAME above the name
	FoundNothing               // no match; At is the closest encloser
)

// Step is one name that was looked up.
type Step struct {
	Name  []byte // wire form
	Found Found
	At    []byte // the name of the matched node, in wire form
	Node  zone.Node
}

// Use is what the result of a choice is for.
type Use uint8

// Possible values of Use.
const (
	ForAnswer     Use = iota
	ForLastResort     // the host in another rule's empty=
	ForHint           // address hints in the answer section
	ForAdditional     // address hints in the additional section, which are not traced
)

// Choice records how one steering rule selected its records.
type Choice struct {
	Owner  []byte // wire form
	Type   wire.Type
	Use    Use
	Moment steer.Inputs // the inputs to the choice
	ByECS  bool         // the client's address comes from EDNS Client Subnet
	Result steer.Result
	steer.Trace
}

func (r *Resolver) traceStep(name *wire.Name, m *zone.Match, in *zone.Zone) {
	s := Step{Name: slices.Clone(name.Bytes()), At: slices.Clone(name.Suffix(m.Label)), Node: m.Node}
	switch m.Kind {
	case zone.Cut:
		if r.q.Type != wire.TypeDS || m.Label != 0 {
			s.Found = FoundCut
		}
	case zone.Redirected:
		s.Found = FoundDNAME
	case zone.Missing:
		s.Found = FoundNothing
		if wild, ok := in.Wildcard(m); ok {
			s.Found, s.Node = FoundWildcard, wild
			s.At = slices.Concat([]byte{1, '*'}, s.At)
		}
	}
	r.in.Trace.Path = append(r.in.Trace.Path, s)
}

func (r *Resolver) traceOmitted(owner []byte, t wire.Type) {
	if r.in.Trace != nil {
		r.in.Trace.Omitted = slices.Clone(owner)
		r.in.Trace.OmittedType = t
	}
}

// trace starts recording a steering decision. It returns nil if tracing is off.
func (r *Resolver) trace(owner []byte, t wire.Type) *Choice {
	if r.in.Trace == nil {
		return nil
	}
	if owner == nil {
		owner = r.q.Name.Bytes()
	}
	r.in.Trace.Choices = append(r.in.Trace.Choices, Choice{Owner: slices.Clone(owner), Type: t})
	return &r.in.Trace.Choices[len(r.in.Trace.Choices)-1]
}

// traceSearch is like trace, but for a node that a search has reached.
func (r *Resolver) traceSearch(x *search, n zone.Node, t wire.Type) *Choice {
	if r.in.Trace == nil || x.use == ForAdditional {
		return nil
	}
	c := r.trace(slices.Concat(n.Rel(), r.z.Apex()), t)
	c.Use = x.use
	return c
}

func (c *Choice) choice() *steer.Trace {
	if c == nil {
		return nil
	}
	return &c.Trace
}

func (c *Choice) done(m *steer.Inputs, res *steer.Result) {
	if c != nil {
		c.Moment = *m
		c.ByECS = m.Resolver != nil
		c.Result = *res
		c.Result.Pick = slices.Clone(res.Pick)
	}
}
