package steertxt

import (
	"fmt"
	"net/netip"
	"strconv"

	"geodns/internal/dns/wire"
)

// ParseNode parses a _node record. The Node is valid only if none of the problems is an error.
func ParseNode(text []byte, o Origin) (Node, []Problem) {
	p := newParser(node, text, o)
	n := Node{Version: p.version, Weight: 1, Must: p.must, Tags: p.all}
	p.read(n.fields)
	if p.tag("probe-addr") == nil {
		n.ProbeAddr = n.defaultProbeAddr()
		n.TriesAddr = len(n.Probes) > 0 && !n.ProbeAddr
	}
	n.validate(p)
	p.need(&n, p.tag("need"))
	if t := p.tag("probe-addr"); t != nil && !n.Tags.Has("probe") {
		p.clash(t.ValueAt, t.Key, "probe-addr= requires probe=", "remove probe-addr=: without probe=, the node itself is always probed")
	}
	p.slips(func(w *walker) { new(Node).fields(w) })
	return n, p.done()
}

func (n *Node) fields(w *walker) {
	eachField(w, "addr", &n.Addrs, (*parser).addrTag, netip.Addr.String)
	w.field("target", func(p *parser, t *Tag) { n.Target = readTarget(p, t) }, func() []string { return nameValue(n.Target) })
	eachField(w, "probe", &n.Probes, (*parser).addrTag, netip.Addr.String)
	w.field("need", nil, func() []string { return valueIf(n.Need > 1, strconv.Itoa(n.Need)) }) // parsed after all probe= tags
	w.field("probe-addr", func(p *parser, t *Tag) { n.ProbeAddr = p.yes(t) }, n.probeAddrText)
	numberField(w, "weight", &n.Weight, 0, maxWeight, 1)
	labelField(w, "site", &n.Site, (*parser).label)
	yesField(w, "drain", &n.Drain)
	numberField(w, "capacity", &n.Capacity, 1, maxCapacity, 0)
	numberField(w, "fleet-capacity", &n.FleetCapacity, 1, maxCapacity, 0)
	n.Overrides.fields(w)
}

func (n *Node) defaultProbeAddr() bool { return len(n.Probes) > 0 && n.Version.defaults().probeAddr }

// probeAddrText formats probe-addr=, omitting the default. No value stands for TriesAddr.
func (n *Node) probeAddrText() []string {
	if n.ProbeAddr {
		return valueIf(!n.defaultProbeAddr(), "yes")
	}
	return valueIf(len(n.Probes) > 0 && !n.TriesAddr, "no")
}

func (p *parser) addrTag(t *Tag) (netip.Addr, bool) { return p.addr(t.Key, item{t.Value, t.ValueAt}) }

func readTarget(p *parser, t *Tag) wire.Domain {
	if looksLikeAddr(t.Value) {
		p.bad(t, "target="+quote(t.Value)+" is not a valid hostname", "use addr= for an address, and check-port= for a port")
		return ""
	}
	n, ok := p.name(t.Key, item{t.Value, t.ValueAt})
	if ok && !isHost(n) {
		p.bad(t, "target="+quote(t.Value)+" is not a valid hostname", "use only letters, digits, hyphens and underscores")
	}
	return n
}

// validate reports a node that has both addr= and target=, or neither.
func (n *Node) validate(p *parser) {
	switch t := p.tag("target"); {
	case t != nil && n.Tags.Has("addr"):
		p.clash(t.At, t.Key, "target= cannot be combined with addr=", "declare one node for the host and another for the addresses")
	case len(p.tags) > 0 && !n.Tags.Has("addr") && !n.Tags.Has("target"):
		p.missingTag(0, "addr", "the _node record has no addr=", "add addr=192.0.2.10 (values: ADDRESS), or target= for a host")
	}
}

// maxWeight matches the limit for SRV weights (RFC 2782).
const maxWeight = 65535

// need parses need= and validates it against the number of probe= tags.
func (p *parser) need(n *Node, t *Tag) {
	if len(n.Probes) > 0 {
		n.Need = 1
	}
	if t == nil {
		return
	}
	need, ok := p.number(t, 1, 65535)
	switch {
	case !ok:
	case len(n.Probes) == 0:
		p.clash(t.ValueAt, t.Key, "need= requires probe=", "add probe= addresses, or remove need=")
	case need > uint64(len(n.Probes)):
		p.clash(t.ValueAt, t.Key, fmt.Sprintf("need=%d exceeds the number of probe= addresses (%d)", need, len(n.Probes)),
			"lower need=, or add probe= addresses")
	default:
		n.Need = int(need)
	}
}
