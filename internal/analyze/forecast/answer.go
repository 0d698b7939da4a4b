package forecast

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"geodns/internal/dns/wire"
	"geodns/internal/steer"
)

// The responses without records that have no RCODE of their own, and the RCODEs that are tested for.
const (
	NoData   = "NODATA"
	Referral = "REFERRAL"
	NXDomain = "NXDOMAIN"
	Refused  = "REFUSED"
)

// Record is one thing that a client can get, after following aliases.
type Record struct {
	// Data is the record's data as text, or a word such as NXDOMAIN.
	Data string
	// Site and Node are what the record or an alias before it belongs to. Host is the last alias
	// target, or the target of MX or SRV.
	Site, Node, Host string
	// Words lists everything on the way that an expectation may call the record.
	Words []string
	// Share is the chance that a client uses this record.
	Share float64
	// Maybe is set if only some of the responses have the record.
	Maybe bool
	// Member is the record's index among the members of the policy that chose it, or -1.
	Member int

	// alias is the target of a CNAME, in wire form.
	alias string
}

// Place returns the most general name for where a record sends clients.
func (r *Record) Place() string { return cmp.Or(r.Site, r.Node, r.Host, r.Data) }

// Answer lists all records that a client can get.
type Answer struct {
	Records []Record
	// Steered is set if a policy chose the records, and Sampled if a server sent them.
	Steered, Sampled bool
	// Confined lists the sites that only=yes keeps the client at, if it applies.
	Confined []string
	// Choice is the last policy that was applied on the way, if Steered.
	Choice Choice
}

// Choice describes how a policy chose the records of one type.
type Choice struct {
	Rule  *steer.Rule
	Type  wire.Type
	Stage steer.Stage
	// Spread is set if a cascade spreads the clients over busy nodes.
	Spread bool
	// Members lists what the policy, or that of its last resort, chose from.
	Members []steer.Member
}

// Failed returns a response without records, such as NXDomain.
func Failed(word string) Answer {
	return Answer{Records: []Record{{Data: word, Words: []string{word}, Share: 1, Member: -1}}}
}

// Is reports whether the answer is one of the given responses without records.
func (a Answer) Is(words ...string) bool {
	return len(a.Records) == 1 && slices.Contains(words, a.Records[0].Data)
}

// Places returns the sorted places of the records.
func (a Answer) Places() (list []string) {
	for i := range a.Records {
		list = append(list, a.Records[i].Place())
	}
	return Distinct(list)
}

// Distinct sorts a list, and removes repeated and empty strings.
func Distinct(list []string) []string {
	slices.Sort(list)
	return slices.DeleteFunc(slices.Compact(list), func(s string) bool { return s == "" })
}

// Follow asks a question, and then asks for the targets of its aliases as a resolver would.
func Follow(q Question, ask func(Question) Answer, path ...string) Answer {
	a := ask(q)
	if q.Type == wire.TypeCNAME || a.Records[0].alias == "" || len(path) == steer.ResolverAliases {
		return a
	}
	path = append(slices.Clip(path), q.Name)
	out := Answer{Steered: a.Steered, Sampled: a.Sampled, Confined: a.Confined, Choice: a.Choice}
	for _, alias := range a.Records {
		next := Failed(Refused)
		if !slices.Contains(path, alias.alias) {
			next = Follow(Question{alias.alias, q.Type}, ask, path...)
		}
		if next.Is(Refused, Referral) { // another server answers for the target
			out.Records = append(out.Records, alias)
			continue
		}
		out.Steered = out.Steered || next.Steered
		out.Confined = slices.Concat(out.Confined, next.Confined)
		if next.Steered {
			out.Choice = next.Choice
		}
		for _, r := range next.Records {
			r.Site = cmp.Or(r.Site, alias.Site)
			r.Node = cmp.Or(alias.Node, r.Node)
			if a.Steered && !next.Steered {
				r.Host = cmp.Or(r.Host, alias.Data)
			}
			r.Words = slices.Concat(alias.Words, r.Words)
			r.Share *= alias.Share
			r.Maybe = r.Maybe || alias.Maybe
			out.Records = append(out.Records, r)
		}
	}
	return out
}

// Shares sums the chances of the records by a key.
func (a Answer) Shares(key func(*Record) string) map[string]float64 {
	sums := make(map[string]float64, len(a.Records))
	for i := range a.Records {
		sums[key(&a.Records[i])] += a.Records[i].Share
	}
	return sums
}

// String lists the places, with their shares if these differ.
func (a Answer) String() string {
	shares, list := a.Shares((*Record).Place), a.Places()
	if slices.ContainsFunc(list, func(p string) bool { return math.Abs(shares[p]-shares[list[0]]) > Tiny }) {
		for i, p := range list {
			list[i] = fmt.Sprintf("%s %.3g%%", p, 100*shares[p])
		}
	}
	return strings.Join(list, ", ")
}

// Tiny exceeds the rounding errors in a sum of shares.
const Tiny = 1e-9
