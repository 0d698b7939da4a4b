package steertxt

import (
	"slices"
	"strings"
)

// Policy determines which sites serve a client. All differences between policies are defined as
// data in this file; code that compiles or applies a policy uses its Sequence.
type Policy uint8

// Values of Policy. PolicyAll is the default.
const (
	PolicyAll Policy = iota
	PolicyNearest
	PolicyFailover
)

// Sequence is the order in which a policy tries the records of a name.
type Sequence uint8

// Values of Sequence.
const (
	Together Sequence = iota // all sites at once
	ByPlace                  // site by site, starting with the best for the client's location
	InSteps                  // in a fixed order for all clients, with one active failover step
)

// policies holds the properties of each Policy.
var policies = [...]struct {
	word     string
	sequence Sequence
	tags     []string // policy-specific tags
	empty    Empty    // default for empty=
}{
	// Package steer rejects country= with PolicyAll, except for MX and SRV, where it has no effect.
	PolicyAll:      {word: "all", sequence: Together, tags: []string{"country"}},
	PolicyNearest:  {word: "nearest", sequence: ByPlace, tags: []string{"default", "map", "country"}},
	PolicyFailover: {word: "failover", sequence: InSteps, tags: []string{"order", "failover", "failback", "lead"}, empty: EmptyHold},
}

var policyWords = func() (words []string) {
	for i := range policies {
		words = append(words, policies[i].word)
	}
	return words
}()

// String returns the value for policy=.
func (p Policy) String() string {
	if int(p) < len(policies) {
		return policies[p].word // the query log must not allocate
	}
	return word(int(p), nil)
}

// Sequence returns the order in which the policy tries records.
func (p Policy) Sequence() Sequence { return policies[p].sequence }

func (p Policy) has(tag string) bool { return slices.Contains(policies[p].tags, tag) }

// validatePolicy reports missing required tags and tags that belong to other policies.
func (p *parser) validatePolicy(s *Steer) {
	if s.Policy.has("order") && p.tag("order") == nil {
		p.missingTag(p.tag("policy").ValueAt, "policy", "policy="+s.Policy.String()+" requires order=",
			"list the sites, nodes or addresses in order of preference, as in order=lon,nyc")
	}
	for i := range p.tags {
		t := &p.tags[i]
		if t != p.tag(t.Key) || s.Policy.has(t.Key) {
			continue
		}
		var with []string
		for other := len(policies) - 1; other >= 0; other-- { // list the default last
			if Policy(other).has(t.Key) {
				with = append(with, "policy="+policies[other].word)
			}
		}
		if with != nil {
			p.clash(t.At, t.Key, t.Key+"= applies only to "+strings.Join(with, " and ")+", but the policy is "+s.Policy.String(),
				"set "+with[0]+", or remove "+t.Key+"=")
		}
	}
	if t := p.tag("default"); t != nil && s.Map != "" && s.Policy.has("map") {
		p.clash(t.At, t.Key, "default= cannot be combined with map=", "remove default=, and give the map a record without a selector")
	}
	if s.ByHand && s.Policy.has("failover") {
		p.validateByHand(s)
	} else if t := p.tag("lead"); t != nil && s.LeadSelf && s.Policy.has("lead") && s.Failback.Mode != FailbackManual {
		p.clash(t.At, t.Key, "lead=self requires failback=manual",
			"set failback=manual, or remove lead=: with automatic failback, each server already decides independently")
	}
}

// validateByHand reports the tags that would move the clients in spite of failover=manual.
func (p *parser) validateByHand(s *Steer) {
	const why = " cannot be combined with failover=manual, which never moves clients automatically"
	if t := p.tag("failback"); t != nil && s.Failback.Mode != FailbackManual {
		p.clash(t.At, t.Key, "failback="+quote(t.Value)+why, "set failback=manual, or remove failover=")
	}
	if t := p.tag("lead"); t != nil && s.LeadSelf {
		p.clash(t.At, t.Key, "lead=self"+why, "remove lead= or failover=")
	}
}
