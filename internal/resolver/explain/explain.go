package explain

import (
	"fmt"
	"net/netip"
	"time"

	"geodns/internal/base/lists"
	"geodns/internal/dns/alias"
	"geodns/internal/dns/wire"
	"geodns/internal/geo"
	"geodns/internal/geo/anycast"
	"geodns/internal/geo/towns"
	"geodns/internal/resolver"
	"geodns/internal/steer"
	"geodns/internal/steer/ranking"
	"geodns/internal/steer/snapshot"
)

// maxMessage is the maximum DNS message size over TCP, in octets.
const maxMessage = 65535

// Explain resolves a query against w and reports how the answer was chosen. draw determines all
// random choices. table supplies geolocation data for zones without steering; it may be nil or
// return nil.
func Explain(snap *snapshot.Snapshot, table func() *geo.Table, asked *Query, draw uint64) (*Report, error) {
	e := explainer{w: snap, asked: asked, draw: draw, reply: wire.NewReply()}
	if err := e.ask(); err != nil {
		return nil, err
	}
	if s := e.trace.Zone; s != nil && s.Steering != nil && s.Steering.Rankings() != nil {
		e.table = s.Steering.Rankings().Table()
	} else if table != nil {
		e.table = table()
	}
	return e.report(), nil
}

type explainer struct {
	w       *snapshot.Snapshot
	asked   *Query
	draw    uint64
	table   *geo.Table // nil without geolocation data
	msg     []byte
	query   wire.Query
	reply   *wire.Reply
	trace   resolver.Trace
	outcome resolver.Outcome
	answer  Answer
	// tableMissing is set if a steered answer in a signed zone found no signature.
	tableMissing bool
	// standIns lists the outside hosts of aliases that were not looked up.
	standIns []wire.Domain
}

// ask resolves the query as if it arrived over UDP, and retries as TCP if the response is
// truncated.
func (e *explainer) ask() error {
	var err error
	if e.msg, err = e.asked.message(); err != nil {
		return fmt.Errorf("internal error: cannot encode the query: %w", err)
	}
	if err := e.resolve(false); err != nil || !e.answer.Truncated {
		return err
	}
	if err := e.resolve(true); err != nil {
		return err
	}
	e.answer.Truncated = true
	return nil
}

func (e *explainer) resolve(tcp bool) error {
	if v := e.query.Parse(e.msg, tcp); v != wire.Accept {
		return fmt.Errorf("the query for %s was rejected (RCODE %d)", wire.NameString(e.asked.Name), e.query.Rcode)
	}
	e.trace = resolver.Trace{}
	var r resolver.Resolver
	req := resolver.Request{TCP: tcp, Source: steer.ClientOf(e.asked.Client), Draw: e.draw, Now: uint32(time.Now().Unix()), Trace: &e.trace}
	e.outcome = r.Resolve(e.w, &e.query, req, e.reply)
	e.tableMissing = r.TableMissing
	x := wire.Response{Limit: wire.UDPLimit(&e.query, payload), UDPSize: payload}
	if tcp {
		x.Limit = maxMessage
	}
	var encoder wire.Encoder
	msg := encoder.Append(make([]byte, 0, maxMessage), e.msg, &e.query, e.reply, &x)
	var err error
	e.answer, err = decode(msg)
	return err
}

func (e *explainer) report() *Report {
	r := &Report{
		Question: e.asked.strings(),
		Draw:     fmt.Sprintf("%#016x", e.draw),
		Health:   e.health(),
		Outcome:  e.outcome.String(),
		Path:     []Lookup{},
		Choices:  []Choice{},
		Answer:   e.answer,
	}
	if s := e.trace.Zone; s != nil {
		r.Zone = &Zone{Name: wire.NameString(s.Apex()), State: notReady, Steered: s.Steering != nil, Signing: e.signing()}
		if s.Zone != nil {
			r.Zone.State = serving
			r.Zone.Serial = s.Zone.Serial()
			r.Zone.Signed = s.Zone.Signed()
		}
	}
	r.Client = e.client()
	for i := range e.trace.Path {
		r.Path = append(r.Path, e.lookupOf(&e.trace.Path[i]))
	}
	for i := range e.trace.Choices {
		r.Choices = append(r.Choices, e.choice(&e.trace.Choices[i]))
		r.Overruled = r.Overruled || e.tableMissing || e.unfiltered(&e.trace.Choices[i])
	}
	r.Aliases = e.aliases()
	r.Why = e.why()
	if !e.admitted() {
		r.Why += " (if the client were in the zone's query-allow; as it is not, the zone does not exist for it)"
	}
	r.Scope = e.scope()
	r.nameStandIns(e.standIns)
	r.Conclusion = e.conclude(r)
	return r
}

// health returns the text for Report.Health.
func (e *explainer) health() string {
	s := e.trace.Zone
	switch {
	case s == nil || s.Steering == nil:
		return "not used: no steering policy applies"
	case len(s.Steering.Targets) == 0:
		return "the zone's policies have no health checks: all nodes count as live"
	case s.Steering.Slots == nil || e.w.Verdicts == nil:
		return "no health data: all nodes count as live"
	}
	return "based on current health data"
}

var foundWords = [...]string{"name", "wildcard", "delegation", "dname", "nothing"}

func (e *explainer) lookupOf(s *resolver.Step) Lookup {
	l := Lookup{Name: wire.NameString(s.Name), Found: foundWords[s.Found], At: wire.NameString(s.At), Types: []string{}}
	if s.Found == resolver.FoundNothing {
		return l
	}
	for it := s.Node.All(); it.Next(); {
		typ := wire.TypeString(it.Set.Type)
		if it.Set.Type == alias.TypePlaceholder && alias.Generated(e.trace.Zone.Zone, s.At, it.Set.Type) {
			typ = "ALIAS"
		}
		l.Types = lists.AppendNew(l.Types, typ) // there is one RRSIG set for each type
	}
	return l
}

// subject returns the address that scopes refer to, and whether it came from ECS.
func (e *explainer) subject() (netip.Addr, bool) {
	if e.asked.ECS.IsValid() && e.asked.ECS.Bits() > 0 {
		return e.asked.ECS.Addr(), true
	}
	return e.asked.Client, false
}

func (e *explainer) client() Client {
	at, byECS := e.subject()
	c := Client{Address: at.String(), Origin: "source", Why: "the query has no client subnet, so its source address is used"}
	switch {
	case byECS && e.useResolver(at):
		at = e.asked.Client
		c.Address, c.Why = at.String(), "the client subnet "+e.asked.ECS.String()+
			" is private and has no known location, so the source address locates the client (RFC 7871 10)"
	case byECS:
		c.Origin, c.Why = "ecs", "the client subnet "+e.asked.ECS.String()+" takes precedence over the source address"
	case e.asked.ECS.IsValid():
		c.Why = "the client subnet /0 opts out of ECS, so the source address is used (RFC 7871 7.1.2)"
	}
	if e.table != nil {
		c.Place = placeOf(e.table, at)
	}
	return c
}

func (e *explainer) useResolver(subnet netip.Addr) bool {
	if e.table == nil {
		return false
	}
	use, _ := ranking.UseResolver(e.table.ByPlace(), new(steer.ClientOf(subnet)))
	return use
}

func placeOf(t *geo.Table, at netip.Addr) *Place {
	n, scope := t.Find(at)
	p := t.Place(n)
	out := &Place{
		Known: p.Source != geo.Nowhere, Country: p.Country, Continent: p.Continent, City: p.City, ASN: p.ASN,
		Source: p.Source.String(), Network: prefixOf(at, scope), Point: towns.BasisOf(&p),
	}
	if !out.Known {
		out.Note = anycast.Note(at)
	}
	if p.Subdivision != "" {
		out.Subdivision = p.Country + "-" + p.Subdivision
	}
	if p.Located {
		out.At = &[2]float64{p.Lat, p.Lon}
	}
	for _, info := range t.Describe() {
		if info.Source != p.Source {
			continue
		}
		out.Database = info.Type
		if !info.Built.IsZero() {
			out.Date = info.Built.UTC().Format(time.DateOnly)
		}
	}
	return out
}

// prefixOf masks an address to the given prefix length and formats it in CIDR notation.
func prefixOf(a netip.Addr, length int) string {
	p, err := a.Prefix(min(length, a.BitLen()))
	if err != nil {
		return ""
	}
	return p.String()
}
