package publish

import (
	"maps"
	"math"
	"slices"

	"geodns/internal/dns/alias"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer/snapshot"
)

// FileLoss compares a zone file with an earlier one. Generated records do not count.
type FileLoss struct {
	// Had is the size of the earlier file, and Lost how many of its records are gone. A record that another of its
	// name and type replaces is not lost.
	Had, Lost int
	// Moved counts the records that a subzone has instead. They are not lost either.
	Moved int
	// Ignored counts the DNSSEC records of the new file that geodns replaces by its own.
	Ignored int
	// Names has the names that lose records, sorted.
	Names []string
}

// CompareWithAccepted compares a file with the zone's last accepted one. It returns false if that cannot be read.
// others is Checked.Others, or nil.
func (p *Publisher) CompareWithAccepted(c Change, others func() *snapshot.Table) (loss FileLoss, known bool) {
	defer p.locks.lock(c.Apex)()
	d := p.draftOf(c)
	d.kept, _ = p.Storage.storedState(d.apex)
	z := p.replacedBy(d)
	if z == nil {
		return FileLoss{}, d.fileIsAccepted() || d.kept.removed || !d.kept.known
	}
	served := z
	if file, err := p.Storage.loadBaseline(z); err == nil {
		z = file
	}
	loss = p.CompareFiles(z, c.Zone, others)
	if d.kept.baseline.rewound != 0 {
		loss.Had = math.MaxInt32 // a rollback has undone edits of that file
	}
	for owner, s := range c.Zone.Each {
		if dnssec.Generated(served, owner, s.Type) {
			loss.Ignored += s.Count()
		}
	}
	return loss, true
}

// CompareFiles returns what after lacks. before may also be a version that was made from a file. others is Checked.Others, or nil.
func (p *Publisher) CompareFiles(before, after *zone.Zone, others func() *snapshot.Table) FileLoss {
	type rrset struct {
		owner string
		kind  uint16
	}
	changes := Difference(before, after)
	losses := map[rrset]int{}
	for _, rr := range changes.Del {
		losses[rrset{string(alias.NameOf(before, &rr)), rr.Type}]++
	}
	for _, rr := range changes.Add {
		losses[rrset{string(alias.NameOf(after, &rr)), rr.Type}]--
	}
	loss := FileLoss{Had: CountAuthored(before)}
	names := map[string]bool{}
	for set, n := range losses {
		if n > 0 && others != nil {
			moved := min(n, p.countInSubzone(others(), before, []byte(set.owner), set.kind))
			loss.Moved += moved
			n -= moved
		}
		if n > 0 {
			loss.Lost += n
			names[wire.NameString([]byte(set.owner))] = true
		}
	}
	loss.Names = slices.Sorted(maps.Keys(names))
	return loss
}

// countInSubzone returns how many records a subzone gives to all of a parent's clients in place of one of its RRsets.
func (p *Publisher) countInSubzone(zones *snapshot.Table, parent *zone.Zone, owner []byte, t wire.Type) int {
	var name wire.Name
	if !name.Set(owner) {
		return 0
	}
	child, _ := zones.Find(&name, false)
	if child == nil || child.Zone == nil || len(child.Apex()) <= len(parent.Apex()) {
		return 0
	}
	if t == wire.TypeNS && child.Domain() == wire.Domain(owner) {
		return 0 // a subzone does not replace its delegation
	}
	if !p.o.Rules.ZoneSettings(child.Domain()).Access.Covers(p.o.Rules.ZoneSettings(parent.Domain()).Access) {
		return 0
	}
	set := child.Zone.Set(owner, t)
	count := set.Count()
	if declaration := alias.DeclaredAt(child.Zone, owner); declaration != nil && t == wire.TypeTXT {
		aliases := child.Zone.Set(declaration, t)
		count += aliases.Count()
	}
	return count
}

// CountAuthored returns how many records a file needs for z, including the SOA.
func CountAuthored(z *zone.Zone) (n int) {
	for owner, s := range z.Each {
		if !IsGenerated(z, owner, s.Type) {
			n += s.Count()
		}
	}
	return n
}

// IsGenerated reports whether geodns makes an RRset of z: for signing, a digest, an ALIAS or a command in force.
func IsGenerated(z *zone.Zone, owner []byte, t wire.Type) bool {
	return t == wire.TypeZONEMD || IsStateName(z, owner) || dnssec.Generated(z, owner, t) || alias.Generated(z, owner, t)
}
