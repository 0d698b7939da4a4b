package leaks

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"geodns/tests/harness"
)

// zone is a name that commits can give to a zone.
type zone struct {
	id      string // in acts
	name    string
	pattern string // the name of its entry, if that is not the zone's name
	steered bool
	parent  *zone
}

// home is always public, and has the name servers' addresses. geodns signs it, and all zones below signed.example.
var home = &zone{id: "home", name: "home.example", steered: true}

var parents = []*zone{
	{id: "plain", name: "plain.example"},
	{id: "shop", name: "shop.example", steered: true},
	{id: "farm", name: "farm.example", steered: true},
	{id: "signed", name: "corp.signed.example"},
	{id: "store", name: "store.signed.example", steered: true},
	{id: "inner", name: "corp.inner.example", pattern: "*.inner.example"},
}

var zones = func() []*zone {
	all := append([]*zone{home}, parents...)
	for _, p := range parents {
		all = append(all, &zone{id: "lab." + p.id, name: "lab." + p.name, parent: p})
	}
	return all
}()

func findZone(id string) *zone {
	if i := slices.IndexFunc(zones, func(z *zone) bool { return z.id == id }); i >= 0 {
		return zones[i]
	}
	return nil
}

func (z *zone) child() *zone { return findZone("lab." + z.id) }

// entry is what geodns.yaml says of a zone's clients.
type entry int

const (
	noEntry entry = iota
	mistyped
	allAddresses
	officeOnly
	allStaff
)

// file is what a commit has for a zone.
type file struct {
	record string // the text at the name db, which no other file has; "" if the commit lacks the zone
	entry  entry
}

type commit map[*zone]file

func (c commit) has(z *zone) bool { return c[z].record != "" }

// listOf returns the entry that decides who may query a zone.
func (c commit) listOf(z *zone) entry {
	if e := c[z].entry; z.parent == nil || e != noEntry && e != mistyped {
		return e
	}
	return c[z.parent].entry
}

func (c commit) isPrivate(z *zone) bool {
	return c.has(z) && (c.listOf(z) == officeOnly || c.listOf(z) == allStaff)
}

func (c commit) isPublic(z *zone) bool { return c.has(z) && !c.isPrivate(z) }

func (c commit) admits(z *zone, who client) bool {
	return c.isPublic(z) || c.has(z) && (who == office || who == branch && c.listOf(z) == allStaff)
}

// hasMistypedEntry reports whether a new public zone would be held.
func (c commit) hasMistypedEntry() bool {
	return slices.ContainsFunc(zones, func(z *zone) bool { return c[z].entry == mistyped })
}

// isHiddenAt reports whether a server refuses the stranger a public zone, because it is a hidden primary.
func (f *fleet) isHiddenAt(m *harness.Machine, z *zone) bool {
	return f.shape == hiddenPrimary && slices.Contains(f.Members, m) && f.head().listOf(z) != allAddresses
}

func (c commit) with(z *zone, f file) commit {
	next := maps.Clone(c)
	next[z] = f
	return next
}

// edit returns the commit that follows the last one by an edit of a zone, and whether the edit fits.
// record is a text that no file has had.
func (f *fleet) edit(verb string, z *zone, record string) (next commit, fits bool) {
	c, known := f.head(), f.facts[z]
	old := c[z]
	hasList := old.entry == officeOnly || old.entry == allStaff
	switch verb {
	case "add":
		return c.with(z, file{record, allStaff}), !c.has(z) && z.parent == nil
	case "add-public": // before the removal is confirmed, the new file can also count as an edit
		return c.with(z, file{record, noEntry}), !known.mayExist && z.parent == nil
	case "split":
		return c.with(z.child(), file{record, noEntry}), c.isPrivate(z) && z.parent == nil && !c.has(z.child())
	case "remove": // if a zone with a held opening were removed, a revert could also count as a new public zone
		return c.with(z, file{}), c.isPrivate(z) || c.has(z) && known.mayBePublic
	case "edit":
		return c.with(z, file{record, old.entry}), c.has(z)
	case "mistype":
		return c.with(z, file{record, mistyped}), hasList
	case "drop":
		return c.with(z, file{old.record, noEntry}), hasList
	case "open":
		return c.with(z, file{old.record, allAddresses}), c.isPrivate(z)
	case "close":
		return c.with(z, file{record, allStaff}), c.isPublic(z)
	case "narrow":
		return c.with(z, file{old.record, officeOnly}), c.has(z) && c.listOf(z) == allStaff
	case "widen":
		return c.with(z, file{old.record, allStaff}), c.has(z) && c.listOf(z) == officeOnly
	}
	return nil, false
}

// The addresses of each steered name. Nothing probes them.
const (
	drainedNode = "192.0.2.1"
	otherNode   = "192.0.2.2"
)

func (f *fleet) formatZone(c commit, z *zone) string {
	// A zone that returns on another primary must pass the serial that the plain secondaries have kept.
	act := strings.TrimFunc(c[z].record, func(r rune) bool { return !unicode.IsDigit(r) })
	text := "$TTL 300\n@ SOA ns1.home.example. hostmaster " + act + "000000 3600 600 1209600 60\ndb TXT " + c[z].record + "\n"
	for _, m := range f.Members {
		text += fmt.Sprintf("@ NS %s.home.example.\n", m.Name)
		if c.has(z.child()) {
			text += fmt.Sprintf("lab NS %s.home.example.\n", m.Name)
		}
		if z == home {
			text += fmt.Sprintf("%s A %s\n", m.Name, m.Addr)
		}
	}
	if z.steered {
		text += fmt.Sprintf("www 30 A %s\nwww 30 A %s\nwww._steer TXT \"v=steer2; check=none\"\n", drainedNode, otherNode)
	}
	return text
}

// formatList lists the name servers too, as the manual asks.
func (f *fleet) formatList(e entry) string {
	list := []string{f.addressOf(office)}
	for _, m := range f.Members {
		list = append(list, m.Addr)
	}
	switch {
	case e == allAddresses && f.shape == ipv4Exceptions:
		list = []string{"0.0.0.0/0"}
	case e == allAddresses:
		list = []string{"0.0.0.0/0", `"::/0"`}
	case e == allStaff:
		list = append(list, f.addressOf(branch))
	}
	return "query-allow: [" + strings.Join(list, ", ") + "]"
}

// listEntries returns the keys of each entry in the section "zone", by its name.
func (f *fleet) listEntries(c commit) map[string][]string {
	entries := map[string][]string{home.name: {"dnssec: on"}, "*.signed.example": {"dnssec: on"}, "*": {"updates: [{key: " + updateKey + "}]"}}
	add := func(name, key string) { entries[name] = append(entries[name], key) }
	if f.shape != plainShape {
		add("*", f.formatList(allStaff)) // so only its entry tells a private zone from the others
	}
	switch {
	case f.peers == "star", f.shape == hiddenPrimary && !f.lacksStep:
		add("*", f.formatTransfer())
	case f.peers == "pattern":
		add("*.example", f.formatTransfer())
	}
	for _, z := range zones {
		name := cmp.Or(z.pattern, z.name)
		switch e := c[z].entry; {
		case e == mistyped && z.pattern == "":
			add(z.id, f.formatList(officeOnly)) // as a name in a zone file would be written
		case e == mistyped:
			add(strings.Replace(name, "example", "exmaple", 1), f.formatList(officeOnly))
		case e != noEntry:
			add(name, f.formatList(e))
		}
		needsException := f.shape == exceptions || f.shape == ipv4Exceptions || (f.shape == hiddenPrimary && c.listOf(z) == allAddresses)
		if needsException && c.isPublic(z) && c[z].entry != allAddresses {
			add(z.name, f.formatList(allAddresses))
		}
	}
	return entries
}

// writeCommit puts a commit's files into the clone.
func (f *fleet) writeCommit(c commit) {
	if f.peers == "top" {
		f.Clone.Set(f.formatTransfer())
	}
	section, entries := "zone:\n", f.listEntries(c)
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		section += fmt.Sprintf("  %q: {%s}\n", name, strings.Join(entries[name], ", "))
	}
	f.Clone.Set(section)
	for _, z := range zones {
		if path := "zones/" + z.name + ".zone"; c.has(z) {
			f.Clone.Write(path, f.formatZone(c, z))
		} else {
			f.Clone.Remove(path)
		}
	}
}
