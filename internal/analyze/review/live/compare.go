package live

import (
	"bytes"
	"context"
	"errors"
	"math"
	"net/netip"
	"slices"

	"geodns/internal/analyze/forecast"
	"geodns/internal/analyze/review"
	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/dns/alias"
	"geodns/internal/dns/spf"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/steer"
)

// wildcard is the label "*" in wire form.
const wildcard = "\x01*"

// comparison compares one zone.
type comparison struct {
	*Options
	diff     *Diff
	zone     *zone.Zone
	exported *exports
	// listed holds the names that the exports or the files have in this zone.
	listed  questions
	replies map[string]*reply
	// lostKeys holds the server's DNSKEY records, if geodns will answer without signatures.
	lostKeys []wire.RR
}

// compareKeys reports whether the server signs the zone. That is a difference only if geodns is known not to.
func (c *comparison) compareKeys(ctx context.Context, server *client) (isSigned bool) {
	apex := string(c.zone.Apex())
	keys, err := server.askKeys(ctx, apex)
	switch {
	case c.IsUnsigned == nil, !c.IsUnsigned(wire.NameString(c.zone.Apex())):
	case err != nil:
		c.diff.Gaps.Add(humanize.Skipped, "cannot compare %s, %v; try again, or specify another of the zone's servers", nameText(apex), err)
	default:
		c.lostKeys = keys
	}
	return len(keys) > 0
}

// report adds the zone's results to c.diff.
func (c *comparison) report(ctx context.Context) {
	apex := wire.NameString(c.zone.Apex())
	all := zone.Changeset{Del: c.lostKeys}
	unasked := 0
	for _, name := range sortedNames(c.replies) {
		switch err := c.replies[name].err; {
		case errors.Is(err, errGaveUp):
			unasked++
		case err != nil:
			c.diff.Gaps.Add(humanize.Skipped, "cannot compare %s, %v; try again, or specify another of the zone's servers", nameText(name), err)
		default:
			change := c.compareName(ctx, name)
			lost := slices.Concat(change.Del, c.compareExport(name))
			all.Del = append(all.Del, lost...)
			all.Del = append(all.Del, without(c.reportProxyOnly(name), lost)...)
			all.Add = append(all.Add, change.Add...)
			c.diff.Server.Names++
		}
	}
	if unasked > 0 {
		c.diff.Gaps.Add(humanize.Cut, "skipped %s of %s, because %v", humanize.Count(unasked, "name"), apex, errGaveUp)
	}
	c.diff.Server.Zones = append(c.diff.Server.Zones, apex)
	if !all.Empty() {
		c.diff.Zones = append(c.diff.Zones, review.ZoneDiff{
			Zone: apex, Removed: zonefile.Lines(all.Del, math.MaxInt), Added: zonefile.Lines(all.Add, math.MaxInt),
		})
	}
}

// compareName returns the differences at a name that count, and notes the others.
func (c *comparison) compareName(ctx context.Context, name string) zone.Changeset {
	r := c.replies[name]
	if child := c.childAt(name); child != nil {
		return c.compareDelegation(child, r)
	}
	node := c.findNode(name)
	theirs := c.keepCompared(r, r.records)
	ours := c.keepCompared(r, recordsOf(node, name))
	switch {
	case len(theirs)+len(ours) == 0 && r.cut == "" && c.exported.questions[name] != nil:
		c.diff.Gaps.Add(humanize.Skipped,
			"the export has %s, but neither the server nor the files do; correct that name, or make a new export", nameText(name))
	case c.repeatsWildcard(name, node):
		return zone.Changeset{}
	case c.isNameServer(name) && c.looksAbsent(name) && len(without(ours, theirs)) > 0:
		c.diff.notef("%s is a new name server, which only the files have", nameText(name))
		return zone.Changeset{}
	}
	change := zone.Changeset{Del: without(theirs, ours), Add: without(ours, theirs)}
	if node.Valid() && !change.Empty() {
		excuseSPF(name, &change)
		c.excuseAlias(ctx, name, node, &change)
		c.excuseSteering(name, &change)
	}
	return change
}

// compareExport returns the records at a name that only the exports have, such as the standby of a provider's failover.
func (c *comparison) compareExport(name string) []wire.RR {
	if c.exported.questions[name] == nil || c.childAt(name) != nil {
		return nil
	}
	r := c.replies[name]
	node := c.findNode(name)
	ours := recordsOf(node, name)
	if node.Valid() {
		targets, _ := alias.Targets(c.zone, node.Rel())
		_, pool := c.findSteering(forecast.Question{Name: name, Type: wire.TypeCNAME})
		ours = slices.Concat(ours, lists.Map(targets, cnameTo), pool)
	}
	for _, target := range without(lists.Map(c.exported.aliases[name], cnameTo), ours) {
		c.diff.notef("%s is an ALIAS of %s in the export, but not in the files", nameText(name), wire.NameString(target.Data))
	}
	lacking := without(c.keepCompared(r, c.exported.records[name]), slices.Concat(ours, r.records))
	lacking = withoutSameSPF(name, lacking, ours)
	for _, line := range zonefile.Lines(lacking, math.MaxInt) {
		c.diff.notef("only the export has %s; it may be a standby, for other clients, or outdated", line)
	}
	return lacking
}

func cnameTo(target wire.Domain) wire.RR {
	return wire.RR{Type: wire.TypeCNAME, Data: []byte(target)}
}

// findSteering reports whether the files steer a question. It also returns all targets of a steered CNAME,
// because the zone has only one of them as a record.
func (c *comparison) findSteering(q forecast.Question) (steered bool, targets []wire.RR) {
	anyone := &forecast.Client{Prefix: netip.PrefixFrom(netip.IPv4Unspecified(), 0)}
	answer := c.Files.Resolve(q, anyone)
	return answer.Steered, lists.Map(answer.Choice.Members, func(m steer.Member) wire.RR { return cnameTo(wire.Domain(m.WireHost())) })
}

// compareDelegation compares the NS records of a child that the files have too. geodns sets its DS records itself.
func (c *comparison) compareDelegation(child *zone.Zone, r *reply) zone.Changeset {
	if r.cut == "" {
		// The server has the child's names, and those are compared with the child.
		if !slices.ContainsFunc(c.Zones, func(z *zone.Zone) bool { return bytes.Equal(z.Apex(), child.Apex()) }) {
			c.diff.notef("%s has its own zone file, so its names are not compared; specify that file too", wire.NameString(child.Apex()))
		}
		return zone.Changeset{}
	}
	servers := c.zone.Set(child.Apex(), wire.TypeNS)
	if servers.Records == nil {
		servers = child.Set(child.Apex(), wire.TypeNS)
	}
	ours := servers.AppendTo(nil, child.Apex())
	theirs := ofType(r.records, wire.TypeNS)
	return zone.Changeset{Del: without(theirs, ours), Add: without(ours, theirs)}
}

// findNode returns the node that answers for a name in the files. It may be a wildcard, or invalid.
func (c *comparison) findNode(name string) zone.Node {
	var n wire.Name
	n.Set([]byte(name))
	node, _ := steer.Follow(c.zone, &n)
	return node
}

func recordsOf(node zone.Node, owner string) (list []wire.RR) {
	if !node.Valid() {
		return nil
	}
	for sets := node.All(); sets.Next(); {
		list = sets.Set.AppendTo(list, []byte(owner))
	}
	return list
}

// keepCompared returns the records that should survive a move, and whose types r covers.
func (c *comparison) keepCompared(r *reply, list []wire.RR) []wire.RR {
	return slices.DeleteFunc(slices.Clone(list), func(rr wire.RR) bool { return !r.covers(rr.Type) || !isCompared(c.zone, &rr) })
}

func (r *reply) covers(t wire.Type) bool { return t == wire.TypeCNAME || slices.Contains(r.types, t) }

// wildcardAbove returns the closest other wildcard that was asked for and could match a name, or "".
func (c *comparison) wildcardAbove(name string) string {
	for above := name; len(above) > len(c.zone.Apex()); {
		above = parentOf(above)
		if w := wildcard + above; w != name && c.replies[w] != nil {
			return w
		}
	}
	return ""
}

// matchesWildcard reports whether the server answers the same for a name as for the wildcard above it.
func (c *comparison) matchesWildcard(name string) bool {
	r := c.replies[name]
	w := c.replies[c.wildcardAbove(name)]
	if w == nil || w.err != nil {
		return false
	}
	return len(without(r.records, w.records)) == 0 && len(without(c.keepCompared(r, w.records), r.records)) == 0
}

// looksAbsent reports whether the server shows no records of a name's own.
func (c *comparison) looksAbsent(name string) bool {
	return len(c.replies[name].records) == 0 || c.matchesWildcard(name)
}

// repeatsWildcard reports whether both sides answer a guessed name as they answer the wildcard above it. One
// forgotten wildcard would otherwise be reported for every guess.
func (c *comparison) repeatsWildcard(name string, node zone.Node) bool {
	if c.listed[name] != nil || !c.matchesWildcard(name) {
		return false
	}
	source := c.findNode(c.wildcardAbove(name))
	if !source.Valid() {
		return len(recordsOf(node, name)) == 0
	}
	return node.Valid() && bytes.Equal(node.Rel(), source.Rel())
}

// excuseSteering removes the differences of a steered type if the policy can give all that the server answers.
func (c *comparison) excuseSteering(name string, change *zone.Changeset) {
	for _, t := range []wire.Type{wire.TypeA, wire.TypeAAAA, wire.TypeCNAME, wire.TypeMX, wire.TypeSRV} {
		more := ofType(change.Add, t)
		if len(more) == 0 || len(ofType(c.replies[name].records, t)) == 0 {
			continue
		}
		q := forecast.Question{Name: name, Type: t}
		steered, targets := c.findSteering(q)
		lost := ofType(change.Del, t)
		if !steered || len(without(lost, targets)) > 0 {
			continue
		}
		change.Del = without(change.Del, lost)
		change.Add = without(change.Add, more)
		texts := lists.Map(more, func(rr wire.RR) string { return forecast.Describe(c.Files.ZoneOf(name), t, rr.Data, nil).Data })
		c.diff.notef("%s is steered: the files have the server's answer, and also %s", q, humanize.List(texts, humanize.MaxListed))
	}
}

// excuseSPF removes the differences of an SPF record that only names its own domain in another way, as after
// geodns import bind --share.
func excuseSPF(name string, change *zone.Changeset) {
	theirs := change.Del
	change.Del = withoutSameSPF(name, theirs, change.Add)
	change.Add = withoutSameSPF(name, change.Add, theirs)
}

// withoutSameSPF is like without, for the SPF records of a name that have the same meaning.
func withoutSameSPF(name string, list, others []wire.RR) []wire.RR {
	shorten := func(rr wire.RR) string {
		text, _ := wire.JoinText(rr.Data)
		return spf.OmitOwner(string(text), []byte(name))
	}
	texts := lists.Map(ofType(others, wire.TypeTXT), shorten)
	return slices.DeleteFunc(slices.Clone(list), func(rr wire.RR) bool { return rr.Type == wire.TypeTXT && slices.Contains(texts, shorten(rr)) })
}

// excuseAlias removes the differences of an ALIAS if the server leads to the same host.
func (c *comparison) excuseAlias(ctx context.Context, name string, node zone.Node, change *zone.Changeset) {
	targets, _ := alias.Targets(c.zone, node.Rel())
	for _, target := range targets {
		if rest := without(change.Del, []wire.RR{cnameTo(target)}); len(rest) < len(change.Del) {
			change.Del = rest
			change.Add = slices.DeleteFunc(change.Add, func(rr wire.RR) bool { return addressOf(rr).IsValid() })
			c.diff.notef("%s is a CNAME of %s on the server, and an ALIAS in the files", nameText(name), target)
			return
		}
	}
	// Offline, stand-ins take the place of an outside host's addresses.
	isStandIn := func(rr wire.RR) bool { return alias.IsStandIn(addressOf(rr)) }
	if len(targets) == 0 || !slices.ContainsFunc(change.Add, isStandIn) {
		return
	}
	hosts := alias.StandInHosts(c.zone)
	var found []wire.RR
	for _, rr := range change.Add {
		if isStandIn(rr) {
			found = append(found, without(c.resolveStandIn(ctx, rr, hosts[addressOf(rr)].String()), found)...)
		}
	}
	change.Add = append(slices.DeleteFunc(change.Add, isStandIn), without(found, c.replies[name].records)...)
	change.Del = without(change.Del, found)
	if len(found) > 0 && !change.Empty() {
		c.diff.notef("%s is an ALIAS, whose addresses were looked up here; a CDN may give the server other addresses", nameText(name))
	}
}

// resolveStandIn returns the records that a running geodns would have in the place of a stand-in.
func (c *comparison) resolveStandIn(ctx context.Context, standIn wire.RR, host string) (list []wire.RR) {
	addresses, err := c.LookUp(ctx, host)
	if err != nil {
		c.diff.Gaps.Add(humanize.Skipped, "cannot compare %s, type %s: %v; check the target of the ALIAS, and this machine's resolver",
			wire.NameString(standIn.Owner), wire.TypeString(standIn.Type), err)
	}
	for _, a := range addresses {
		rr := standIn
		rr.Data = a.Unmap().AsSlice()
		if len(rr.Data) == len(standIn.Data) {
			list = append(list, rr)
		}
	}
	return list
}

// addressOf returns the address of an A or AAAA record, and otherwise zero.
func addressOf(rr wire.RR) (a netip.Addr) {
	if rr.Type == wire.TypeA || rr.Type == wire.TypeAAAA {
		a, _ = netip.AddrFromSlice(rr.Data)
	}
	return a
}

func ofType(list []wire.RR, t wire.Type) []wire.RR {
	return slices.DeleteFunc(slices.Clone(list), func(rr wire.RR) bool { return rr.Type != t })
}

// without returns the records of list whose type and data are not among others.
func without(list, others []wire.RR) []wire.RR {
	return slices.DeleteFunc(slices.Clone(list), func(rr wire.RR) bool {
		return slices.ContainsFunc(others, func(other wire.RR) bool { return rr.Type == other.Type && sameData(rr.Type, rr.Data, other.Data) })
	})
}

func sameData(t wire.Type, a, b []byte) bool {
	if t != wire.TypeTXT && t != wire.TypeSPF {
		return len(a) == len(b) && bytes.Equal(wire.AppendCaselessData(nil, t, a), wire.AppendCaselessData(nil, t, b))
	}
	// Providers split long texts where they like, and SPF and DKIM join the strings (RFC 7208 3.3, RFC 6376 3.6.2.2).
	textA, _ := wire.JoinText(a)
	textB, _ := wire.JoinText(b)
	return bytes.Equal(textA, textB)
}
