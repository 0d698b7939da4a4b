package steer

import (
	"fmt"
	"hash/fnv"
	"slices"

	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// MaxDrains limits the drains in one zone. All drains are reprocessed whenever one starts or ends,
// and the zone's author controls when that happens.
const MaxDrains = 1000

// Command is a _state record, which carries an operator's command from the primary to its
// secondaries. An unparsable record has a zero State and no effect.
type Command struct {
	// Name identifies what the command applies to: the labels before _state, in lower case and
	// without the root label.
	Name []byte
	// TTL and Data are copied from the record.
	TTL  uint32
	Data []byte
	steertxt.State
}

// Label returns the site or node name, or "" if Name is not a single label.
func (c *Command) Label() string { return soleLabel(c.Name) }

func soleLabel(labels []byte) string {
	if len(labels) == 0 || 1+int(labels[0]) != len(labels) {
		return ""
	}
	return string(labels[1:])
}

// CommandRecords returns the zone's _state records, apart from the notes of aliases. p may be nil.
func (p *Program) CommandRecords() (list []wire.RR) {
	if p == nil {
		return nil
	}
	for i := range p.Commands {
		c := &p.Commands[i]
		owner := slices.Concat(c.Name, []byte(StateLabel), p.zone.Apex())
		list = append(list, wire.RR{Owner: owner, Type: wire.TypeTXT, TTL: c.TTL, Data: c.Data})
	}
	return list
}

// CommandsHash returns a hash of the _state records that ignores their order. It is stored, so it
// must stay the same across releases. p may be nil.
func (p *Program) CommandsHash() uint64 {
	if p == nil {
		return 0
	}
	return p.commandsHash
}

// CarryOver returns a copy of p for a new version of its zone. The new version must be derived with
// Apply and differ only in its SOA and digest. p may be nil.
func (p *Program) CarryOver(to *zone.Zone) *Program {
	if p == nil || p.zone == to {
		return p
	}
	if (p.Signatures != nil) != dnssec.Managed(to) {
		return Signed(p, to, nil)
	}
	n := *p
	n.zone = to
	return &n
}

// WithCommands is like CarryOver, but also replaces the records below _state.
func (p *Program) WithCommands(to *zone.Zone, records []wire.RR) *Program {
	if p == nil {
		return nil
	}
	n := *p.CarryOver(to)
	n.Commands = nil
	n.active = nil
	n.commandsHash = 0
	c := compiler{p: &n}
	apex := to.Apex()
	for i := range records {
		rr := &records[i]
		r := raw{owner: rr.Owner, rel: len(rr.Owner) - len(apex), typ: rr.Type, ttl: rr.TTL, records: wire.AppendRecord(nil, rr.Data)}
		head, _ := r.subtree()
		c.command(apex, &r, head)
	}
	return &n
}

// command compiles the records of a name below _state. It skips invalid ones with a warning,
// because an old command must not keep the zone from being served.
func (c *compiler) command(apex []byte, r *raw, head []byte) {
	for data := range wire.Records(r.records) {
		if r.typ != wire.TypeTXT {
			c.problem(RuleOtherType, r.owner, data, 0, "only TXT records are allowed here", "remove this record", true)
			return
		}
		if steertxt.IsNote(data) && isAliasRecord(head, data) {
			continue
		}
		s := c.state(apex, r.owner, data)
		drainsOne := s.Drain && soleLabel(head) != ""
		if drainsOne && c.tooManyDrains(r.owner, data) {
			s = steertxt.State{}
		}
		if s.Active != "" {
			if c.p.active == nil {
				c.p.active = Decisions{}
			}
			c.p.active[string(head)] = append(c.p.active[string(head)], s)
		}
		c.p.Commands = append(c.p.Commands, Command{append([]byte(nil), head...), r.ttl, data, s})
		sum := fnv.New64a()
		sum.Write(r.owner)
		sum.Write(data)
		c.p.commandsHash ^= sum.Sum64()
	}
}

// tooManyDrains counts a drain and reports whether it exceeds MaxDrains.
func (c *compiler) tooManyDrains(owner, data []byte) bool {
	if c.drains++; c.drains == MaxDrains+1 {
		c.problem(steertxt.RuleNoEffect, owner, data, 0,
			fmt.Sprintf("the zone has more than %d drains: this drain and all later ones are ignored", MaxDrains),
			"cancel some drains, or drain whole sites", true)
	}
	return c.drains > MaxDrains
}

// state parses a record below _state.
func (c *compiler) state(apex, owner, data []byte) steertxt.State {
	text, ok := wire.JoinText(data)
	if !ok {
		c.problem(steertxt.RuleValue, owner, data, 0, "the TXT record is malformed", "remove it", true)
		return steertxt.State{}
	}
	spec, problems := steertxt.ParseState(text, steertxt.Origin{Apex: apex, Lenient: true})
	for _, p := range problems {
		c.problem(p.Rule, owner, data, p.At, p.Text, p.Remedy, true)
		if !p.Warning {
			spec = steertxt.State{}
		}
	}
	return spec
}
