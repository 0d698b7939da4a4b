// Package answersummary owns what geodns explain shows if the type or the client is not given: which types matter at a
// name, and who gets which answer.
//
// Invariant: nothing here decides an answer. Package forecast says who gets what, and package explain says why.
package answersummary

import (
	"errors"
	"net/netip"
	"slices"

	"geodns/internal/analyze/forecast"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/resolver/explain"
	"geodns/internal/steer"
)

// Summary describes the answers at one name. JSON keys may be added but never changed; see docs/protocol.md.
type Summary struct {
	// CNAMEs lists the ordinary CNAME records that lead from the name in the question to the name that Types describe.
	CNAMEs []explain.RR `json:"cnames"`
	// Client is empty if the summary is for all clients.
	Client string `json:"client"`
	// Private is set if the zone has a query-allow.
	Private bool `json:"private"`
	// Types has at least one entry.
	Types []Type `json:"types"`
	// OtherTypes lists the name's types that Types omits.
	OtherTypes []string `json:"other-types"`
}

// Type describes the answers of one record type.
type Type struct {
	Type string `json:"type"`
	// Headline and Groups are empty if there is a client, or if no policy chooses the records.
	Headline string   `json:"headline"`
	Groups   []Group  `json:"groups"`
	Notes    []string `json:"notes"`
	// Report is for the client in the question, or else for a sample client of the first group.
	Report *explain.Report `json:"report"`
}

// Request is a valid question that may lack the type, the client or both.
type Request struct {
	asked   explain.Query
	draw    uint64
	hasType bool
}

// sampleClient asks for answers that are the same for all clients (RFC 5737).
var sampleClient = netip.MustParseAddr("192.0.2.1")

// Parse checks a question whose type or client may be empty.
func Parse(q control.Question) (r Request, err error) {
	anyClient := q.Client == ""
	if anyClient {
		if q.ECS != "" || q.Draw != "" {
			return r, errors.New("--client is missing: --ecs and --draw need the address of the querying resolver")
		}
		q.Client = sampleClient.String()
	}
	if r.hasType = q.Type != ""; !r.hasType {
		q.Type = "A"
	}
	r.asked, r.draw, err = explain.ParseQuestion(q)
	r.asked.Sample = anyClient
	return r, err
}

// Source is a running server, or zone files.
type Source struct {
	Explain func(asked *explain.Query, draw uint64) (*explain.Report, error)
	Model   *forecast.Model
	Cells   *forecast.CellCache
}

// summariser holds the state of one call of Summarise. After an error, its reports are empty.
type summariser struct {
	Source
	Request
	err error
}

// Summarise describes the answers to a request.
func (src Source) Summarise(r Request) (*Summary, error) {
	s := summariser{Source: src, Request: r}
	out := &Summary{CNAMEs: []explain.RR{}, OtherTypes: []string{}}
	if !r.asked.Sample {
		out.Client = r.asked.Client.String()
	}
	if r.asked.Type != wire.TypeCNAME {
		out.CNAMEs = s.followCNAMEs()
	}
	types := []wire.Type{r.asked.Type}
	if !s.hasType {
		types, out.OtherTypes = s.chooseTypes()
	}
	for _, t := range types {
		out.Types = append(out.Types, s.describe(t))
	}
	if z := s.Model.ZoneOf(string(s.asked.Name)); z != nil {
		out.Private = !z.Access.IsPublic()
	}
	return out, s.err
}

func (s *summariser) report(name []byte, t wire.Type, client netip.Addr) *explain.Report {
	asked := s.asked
	asked.Name = name
	asked.Type = t
	asked.Client = client
	r, err := s.Explain(&asked, s.draw)
	if err != nil {
		s.err = err
		return &explain.Report{}
	}
	return r
}

// ask explains one type at the request's name, for the request's client.
func (s *summariser) ask(t wire.Type) *explain.Report {
	return s.report(s.asked.Name, t, s.asked.Client)
}

// followCNAMEs moves the request along ordinary CNAME records while their targets are served here, as a resolver would.
func (s *summariser) followCNAMEs() []explain.RR {
	followed := []explain.RR{}
	start := s.asked.Name
	for r := s.ask(wire.TypeCNAME); len(r.Choices) == 0 && len(r.Answer.Answer) > 0; {
		if len(followed) == steer.ResolverAliases {
			// The report on a query that follows the whole chain shows the loop.
			s.asked.Name = start
			s.hasType = true
			return []explain.RR{}
		}
		cname := r.Answer.Answer[len(r.Answer.Answer)-1] // it follows the DNAME, if there is one
		target, err := zonefile.ParseNameLower(cname.Data, []byte{0})
		if err != nil {
			break
		}
		if r = s.report(target, wire.TypeCNAME, s.asked.Client); r.Zone == nil {
			break
		}
		s.asked.Name = target
		followed = append(followed, cname)
	}
	return followed
}

// chooseTypes returns the steered types of the name, or all its types if none is steered. For one client, it adds the
// addresses and mail servers. others lists the rest.
func (s *summariser) chooseTypes() (chosen []wire.Type, others []string) {
	all := s.typesAtName()
	others = []string{}
	steered := slices.DeleteFunc(slices.Clone(all), func(t wire.Type) bool { return !isSteered(s.ask(t)) })
	if len(steered) == 0 {
		return all, others
	}
	for _, t := range all {
		everyday := t == wire.TypeA || t == wire.TypeAAAA || t == wire.TypeMX
		if slices.Contains(steered, t) || (everyday && !s.asked.Sample) {
			chosen = append(chosen, t)
		} else {
			others = append(others, wire.TypeString(t))
		}
	}
	return chosen, others
}

// typesAtName returns the types of the name's records, with addresses first. If there are none, it returns A, whose
// report says why.
func (s *summariser) typesAtName() (types []wire.Type) {
	path := s.ask(wire.TypeCNAME).Path
	if len(path) == 0 || (path[0].Found != "name" && path[0].Found != "wildcard") {
		return []wire.Type{wire.TypeA}
	}
	present := path[0].Types
	for _, t := range []wire.Type{wire.TypeA, wire.TypeAAAA} {
		if slices.Contains(present, wire.TypeString(t)) || slices.Contains(present, "ALIAS") {
			types = append(types, t)
		}
	}
	for _, word := range slices.Sorted(slices.Values(present)) {
		t, err := zonefile.ParseType(word)
		proof := t == wire.TypeRRSIG || t == wire.TypeNSEC
		if err == nil && word != "ALIAS" && !proof && !slices.Contains(types, t) {
			types = append(types, t)
		}
	}
	if types == nil {
		return []wire.Type{wire.TypeA}
	}
	return types
}

// isSteered reports whether a policy chose the records of an answer, and not only their address hints.
func isSteered(r *explain.Report) bool { return len(r.Choices) > 0 && !r.Choices[0].Hint }

func (s *summariser) describe(t wire.Type) Type {
	r := s.ask(t)
	out := Type{Type: wire.TypeString(t), Groups: []Group{}, Notes: append([]string{}, r.Notes()...), Report: r}
	if s.asked.Sample && isSteered(r) && !r.Overruled {
		s.survey(t, &out)
	}
	return out
}
