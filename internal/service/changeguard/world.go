package changeguard

import (
	"slices"

	"geodns/internal/base/lists"
	"geodns/internal/config"
	"geodns/internal/dns/alias"
	"geodns/internal/dns/spf"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/service/settings"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// maxAliasDepth bounds the stack. Only a file that is refused anyway has a longer chain.
const maxAliasDepth = 100

// world is one set of zones, as clients would find it. Every world has the settings in force.
type world struct {
	zones  *snapshot.Table
	config *config.Config
	rules  *settings.Zones
	// hasKeys is as in Judge.
	hasKeys func(wire.Domain) bool
	// held has the zones that keep their served version, and with it their query-allow.
	held map[wire.Domain]bool
	// awaited has the new zones whose files are held.
	awaited map[wire.Domain]bool
	// aliases has the answer of each ALIAS that was followed, by owner.
	aliases map[string]answer
	// depth counts the ALIASes that are being followed.
	depth int
	// without has the worlds of the clients that may not query one zone.
	without map[wire.Domain]*world
}

func newWorld(zones *snapshot.Table, s *settings.Current) *world {
	return &world{zones: zones, config: s.Config(), rules: s.Zones(), aliases: map[string]answer{}, without: map[wire.Domain]*world{}}
}

// with returns a world that differs in some zones.
func (w *world) with(c snapshot.Change) *world {
	other := *w
	other.zones = w.zones.With(c)
	other.aliases = map[string]answer{}
	other.without = map[wire.Domain]*world{}
	return &other
}

// content is what clients get for a name, the worst first.
type content uint8

const (
	nothing content = iota
	otherRecords
	onlyIPv6
	addresses // one of them is IPv4, which most clients need
	unknown   // another server decides
)

func (c content) isAddressless() bool { return c < onlyIPv6 }

func (c content) hasAddress() bool { return c == onlyIPv6 || c == addresses }

// answer is the outcome of following a name's CNAMEs and ALIASes.
type answer struct {
	content
	// end is the last name that was looked up.
	end []byte
	// way lists the zones that decide the answer.
	way []wire.Domain
	// isLame is true if end is delegated to this server, which lacks its zone.
	isLame bool
	// node has the records that answer, if they are here.
	node zone.Node
}

// has reports whether one of the answering records of a type passes a test.
func (a *answer) has(t wire.Type, test func(data []byte) bool) bool {
	if !a.node.Valid() {
		return false
	}
	set, _ := a.node.Set(t)
	for data := range wire.Records(set.Records) {
		if test(data) {
			return true
		}
	}
	return false
}

// hasText ignores SPF records, which wildcards often have.
func (a *answer) hasText() bool {
	return a.has(wire.TypeTXT, func(data []byte) bool { return !spf.IsRecord(data) })
}

// resolve returns what clients get for a name in lower case.
func (w *world) resolve(name []byte) (a answer) {
	for range steer.ResolverAliases + 1 {
		a.end = name
		z, isHere := w.findAuthority(name)
		if z != nil {
			a.way = lists.AppendNew(a.way, z.Domain())
		}
		awaited := w.findAwaited(name)
		if awaited != "" {
			a.way = lists.AppendNew(a.way, awaited)
		}
		if !isHere && awaited == "" {
			if next := followDNAME(z, name); next != nil {
				name = next
				continue
			}
		}
		a.isLame = !isHere && w.findLameCut(z, name) != ""
		if !isHere && awaited == "" && !a.isLame {
			a.content = unknown
		}
		if !isHere {
			return a
		}
		rel, exists := alias.Match(z, z.Relative(name))
		if !exists {
			return a
		}
		owner := slices.Concat(rel, z.Apex())
		if cname := z.Set(owner, wire.TypeCNAME); cname.Records != nil {
			name = wire.AppendLower(nil, cname.First())
			continue
		}
		return w.answerAt(z, owner, a)
	}
	return a // resolvers give up
}

// findAuthority returns the closest local zone that contains a name, or nil. isHere is false if another server has the
// name's records.
func (w *world) findAuthority(name []byte) (z *zone.Zone, isHere bool) {
	var n wire.Name
	if !n.Set(name) {
		return nil, false
	}
	s, _ := w.zones.Find(&n, false)
	if s == nil || s.Zone == nil || w.rules.Secondary(s.Domain()) {
		return nil, false
	}
	kind := s.Zone.Lookup(&n).Kind
	return s.Zone, kind != zone.Cut && kind != zone.Redirected
}

// findLameCut returns the zone that z delegates a name to, if that has z's own name servers, and is not served here.
// z may be nil.
func (w *world) findLameCut(z *zone.Zone, name []byte) wire.Domain {
	var n wire.Name
	if z == nil || !n.Set(name) {
		return ""
	}
	m := z.Lookup(&n)
	if m.Kind != zone.Cut {
		return ""
	}
	cut := wire.Domain(slices.Concat(m.Node.Rel(), z.Apex()))
	if w.rules.Secondary(cut) || len(w.config.Catalog.Consume) > 0 { // a catalog's zone is accepted only after its delegation
		return ""
	}
	servers := listNameServers(z, []byte(cut))
	// A provider's name servers may have both zones, but their addresses are not ours to give.
	hasAddressHere := func(host string) bool {
		home, _ := w.findAuthority([]byte(host))
		if home == nil {
			return false
		}
		node, _ := home.Find([]byte(host))
		return node.Addresses() != nil
	}
	if !slices.Equal(servers, listNameServers(z, z.Apex())) || !slices.ContainsFunc(servers, hasAddressHere) {
		return ""
	}
	return cut
}

func listNameServers(z *zone.Zone, owner []byte) (hosts []string) {
	for data := range wire.Records(z.Set(owner, wire.TypeNS).Records) {
		hosts = append(hosts, string(wire.AppendLower(nil, data)))
	}
	slices.Sort(hosts)
	return hosts
}

// findAwaited returns the held new zone that would answer for a name, or "".
func (w *world) findAwaited(name []byte) wire.Domain {
	if len(w.awaited) == 0 {
		return ""
	}
	for ; name != nil && w.zones.Get(name) == nil; name = wire.Parent(name) {
		if w.awaited[wire.Domain(name)] {
			return wire.Domain(name)
		}
	}
	return ""
}

// answerAt completes an answer with the records of an owner that has no CNAME.
func (w *world) answerAt(z *zone.Zone, owner []byte, a answer) answer {
	a.node, _ = z.Find(owner)
	if targets, _ := alias.Targets(z, z.Relative(owner)); targets != nil {
		behind := w.followAlias(owner, targets)
		a.content, a.end = behind.content, behind.end
		for _, apex := range behind.way {
			a.way = lists.AppendNew(a.way, apex)
		}
		return a
	}
	switch {
	case z.Set(owner, wire.TypeA).Records != nil:
		a.content = addresses
	case z.Set(owner, wire.TypeAAAA).Records != nil:
		a.content = onlyIPv6
	case HasOwnRecords(z, owner):
		a.content = otherRecords
	}
	return a
}

// followAlias asks the targets, because the addresses at an ALIAS date from the served zones. One target suffices.
func (w *world) followAlias(owner []byte, targets []wire.Domain) answer {
	if a, known := w.aliases[string(owner)]; known {
		return a
	}
	if w.depth == maxAliasDepth {
		return answer{content: unknown, end: owner}
	}
	w.depth++
	defer func() { w.depth-- }()
	a := answer{content: otherRecords, end: owner}
	w.aliases[string(owner)] = a // it ends a loop
	for _, target := range targets {
		found := w.resolve([]byte(target))
		a.end = found.end
		a.way = append(a.way, found.way...)
		if a.content = max(a.content, min(found.content, addresses)); a.content == addresses {
			break
		}
	}
	slices.Sort(a.way)
	a.way = slices.Compact(a.way)
	w.aliases[string(owner)] = a
	return a
}

// lacksAddress reports whether a name surely leads to no address.
func (w *world) lacksAddress(name []byte) bool { return w.resolve(name).isAddressless() }

// resolveFor is like resolve, but counts only what is of use to a kind of link.
func (w *world) resolveFor(k linkKind, name []byte) answer {
	a := w.resolve(name)
	var isUseful bool
	switch {
	case a.content == unknown:
		return a
	case k == textLink:
		isUseful = a.hasText()
	case k == dnameLink:
		isUseful = a.content != nothing || w.hasSubtree(a.end)
	default:
		return a
	}
	a.content = nothing
	if isUseful {
		a.content = otherRecords
	}
	return a
}

// resolveTarget is like resolve for the target of a link.
func (w *world) resolveTarget(p *link) answer {
	a := w.resolveFor(p.kind, p.target)
	// An awaited zone answers no client, and could not be removed below.
	isPrivate := func(apex wire.Domain) bool { return w.zones.Named(apex) != nil && !w.covers(apex, p.apex) }
	i := slices.IndexFunc(a.way, isPrivate)
	switch {
	case i < 0:
	case p.kind == aliasLink && a.hasAddress(): // it takes no address from a zone that fewer clients may query
		a.content = nothing
	case p.asOutsider: // a private zone leaves its names to its parent
		private := a.way[i]
		if w.without[private] == nil {
			w.without[private] = w.with(snapshot.Change{Remove: []wire.Domain{private}})
		}
		outside := w.without[private].resolveTarget(p)
		outside.way = slices.Concat(a.way, outside.way)
		return outside
	}
	return a
}

// covers reports whether all clients of one zone (other) may query a zone.
func (w *world) covers(apex, other wire.Domain) bool {
	return w.isMeantToCover(apex, other) && !w.awaitsOpening(apex, other)
}

func (w *world) isMeantToCover(apex, other wire.Domain) bool {
	return w.rules.Zone(apex).Access.Covers(w.rules.Zone(other).Access)
}

// awaitsOpening reports whether a held zone still shuts out some clients of another, although the settings admit them.
func (w *world) awaitsOpening(apex, other wire.Domain) bool {
	if !w.held[apex] {
		return false
	}
	s := w.zones.Named(apex)
	return s != nil && w.isMeantToCover(apex, other) && !s.Access.Covers(w.rules.Zone(other).Access)
}

// offer is something that a name gives to clients.
type offer uint8

const (
	anAddress offer = iota
	mailHosts
	spfRecord
	mailPolicy // a DKIM key or a DMARC policy
	anyRecord
)

// serves reports whether clients get something from a name, or ask another server for it.
func (w *world) serves(name []byte, need offer) bool {
	a := w.resolve(name)
	switch {
	case a.content == unknown:
		return true
	case need == mailHosts:
		return a.has(wire.TypeMX, func([]byte) bool { return true })
	case need == spfRecord:
		return a.has(wire.TypeTXT, spf.IsRecord)
	case need == mailPolicy:
		return a.hasText()
	case need == anyRecord:
		return a.content != nothing
	}
	return a.hasAddress()
}

// findSignedParent returns the signed zone that fails to delegate a served zone, or "". Validating resolvers then reject
// all of its answers, because the parent proves that no such zone exists.
func (w *world) findSignedParent(child wire.Domain) wire.Domain {
	above := wire.Parent([]byte(child))
	if above == nil || versionIn(w.zones, child) == nil {
		return ""
	}
	if access := w.rules.Zone(child).Access; access != nil && access.Catalog {
		return "" // no resolver asks for it
	}
	parent, _ := w.findAuthority(above)
	var name wire.Name
	if parent == nil || !name.Set([]byte(child)) || parent.Lookup(&name).Kind == zone.Cut {
		return ""
	}
	if !w.isSigned(parent) {
		return ""
	}
	return parent.Domain()
}

// isSigned asks the settings too, because geodns diff has no keys.
func (w *world) isSigned(z *zone.Zone) bool {
	return z.Signed() || w.config.SigningOf(z.Domain().String()).On
}

// lacksKeys reports whether a new zone surely cannot be signed with the keys of its former signer.
func (w *world) lacksKeys(z *zone.Zone) bool {
	switch {
	case z.Signed():
		return false // geodns check compares its keys with the DS
	case !w.isSigned(z):
		return true
	}
	return w.hasKeys != nil && !w.hasKeys(z.Domain())
}

// versionIn returns a zone's records, or nil.
func versionIn(zones *snapshot.Table, apex wire.Domain) *zone.Zone {
	if s := zones.Named(apex); s != nil {
		return s.Zone
	}
	return nil
}

// closestZone returns the entry whose zone contains a name, or nil.
func closestZone(zones *snapshot.Table, name []byte) *snapshot.Served {
	var n wire.Name
	if !n.Set(name) {
		return nil
	}
	s, _ := zones.Find(&n, false)
	return s
}
