package catalog

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// Catalog is one parsed version of a catalog zone.
type Catalog struct {
	// Apex is the catalog's own name in wire form, lower case.
	Apex wire.Domain
	// Serial is the SOA serial.
	Serial uint32
	// Members is sorted by Name and has no duplicates.
	Members []Member

	zone *zone.Zone // the version that was parsed
}

// Member is one zone of a catalog.
type Member struct {
	// Name is the zone name in lower-case wire form.
	Name wire.Domain
	// ID is the member label (<unique-N> in RFC 9432 4.2) in lower case, without the length octet.
	// Make assigns one if it is empty.
	ID string
	// Groups holds the sorted, unique values of the group property (RFC 9432 4.4.2). The strings of
	// each TXT record are concatenated.
	Groups []string
	// Coo is the catalog that may take over the zone, or "" (RFC 9432
	// 4.4.1).
	Coo wire.Domain
}

// Problem is a violation of RFC 9432 in a catalog zone.
type Problem struct {
	// Owner is the offending name in wire form.
	Owner []byte
	// Message describes the problem and its remedy.
	Message string
}

// Error returns the owner name and the message.
func (p Problem) Error() string { return wire.NameString(p.Owner) + ": " + p.Message }

// maxProblems limits the problems reported per catalog.
const maxProblems = 20

// Members parses a catalog zone. If the catalog is broken, it returns nil and the reasons, and the
// last good version stays in effect (RFC 9432 5.1). Otherwise any problems describe skipped
// members.
//
// Records that the RFC does not define are ignored, including custom properties and properties from
// newer schema versions or BIND's version 1.
func Members(z *zone.Zone) (*Catalog, []Problem) {
	r := reader{z: z, apex: z.Domain()}
	r.zones = append([]byte(zones), r.apex...)
	if !r.version() {
		return nil, r.problems
	}
	r.collect()
	r.properties()
	r.checkDuplicates()
	if r.broken {
		return nil, r.problems
	}
	return &Catalog{Apex: r.apex, Serial: z.Serial(), Members: r.members, zone: z}, r.problems
}

// reader holds the state of one Members call.
type reader struct {
	z        *zone.Zone
	apex     wire.Domain
	zones    []byte
	members  []Member
	problems []Problem
	broken   bool
	owner    [2 * wire.MaxName]byte
}

// fail records a problem that invalidates the catalog.
func (r *reader) fail(owner []byte, format string, args ...any) {
	if !r.broken {
		r.problems = nil // drop earlier warnings, since the whole catalog is rejected
	}
	r.broken = true
	r.addProblem(owner, format, args...)
}

func (r *reader) addProblem(owner []byte, format string, args ...any) {
	if len(r.problems) < maxProblems {
		r.problems = append(r.problems, Problem{bytes.Clone(owner), fmt.Sprintf(format, args...)})
	}
}

// version reports whether the catalog uses the supported schema version (RFC 9432 4.3.1).
func (r *reader) version() bool {
	owner := append([]byte(version), r.apex...)
	const remedy = `publish a single record "version TXT 2" (RFC 9432 4.3.1)`
	switch set := r.z.Set(owner, wire.TypeTXT); {
	case set.Records == nil:
		r.fail(owner, "no TXT record found, so the zone is not a catalog; %s", remedy)
	case set.Count() > 1:
		r.fail(owner, "found %d TXT records; %s", set.Count(), remedy)
	case string(set.First()) != "\x012":
		text, _ := wire.JoinText(set.First())
		r.fail(owner, "version %q is not supported; %s", text, remedy)
	}
	return !r.broken
}

// collect finds the member nodes: the names directly below zones.<catalog> that have a PTR record.
func (r *reader) collect() {
	for owner, s := range r.z.Each {
		if s.Type != wire.TypePTR || !isMemberNode(owner, r.zones) {
			continue
		}
		// RFC 9432 4.2: multiple PTR records invalidate the catalog.
		if n := s.Count(); n > 1 {
			r.fail(owner, "the member has %d PTR records; remove all but one (RFC 9432 4.2)", n)
			continue
		}
		name := target(s)
		if name == "" {
			r.fail(owner, "invalid PTR target; republish the catalog")
			continue
		}
		r.members = append(r.members, Member{Name: name, ID: memberID(owner)})
	}
}

// isMemberNode reports whether owner is a direct child of zones.<catalog>.
func isMemberNode(owner, zones []byte) bool {
	at := len(owner) - len(zones)
	return at > 0 && at == 1+int(owner[0]) && bytes.Equal(owner[at:], zones)
}

// memberNode returns the <ID>.zones.<catalog> that a name is at or below, or nil.
func memberNode(name, zones []byte) []byte {
	for name != nil && !isMemberNode(name, zones) {
		name = wire.Parent(name)
	}
	return name
}

func memberID(node []byte) string { return string(node[1 : 1+node[0]]) }

// target returns the first PTR target in lower case, or "" if it is invalid.
func target(s *zone.RRset) wire.Domain {
	if !validName(s.First()) {
		return ""
	}
	return wire.Domain(wire.AppendLower(nil, s.First()))
}

func validName(name []byte) bool { return len(name) > 0 && wire.NameLen(name) == len(name) }

// propertyOwner returns the owner name of a member's property, or of the member itself if property is
// empty. The result is valid until the next call.
func (r *reader) propertyOwner(property, id string) []byte {
	owner := append(append(r.owner[:0], property...), byte(len(id)))
	return append(append(owner, id...), r.zones...)
}

// properties reads the member properties defined in RFC 9432 4.4. Records of the wrong type are
// ignored (4.3).
func (r *reader) properties() {
	for i := range r.members {
		m := &r.members[i]
		owner := r.propertyOwner(coo, m.ID)
		if s := r.z.Set(owner, wire.TypePTR); s.Records != nil {
			// RFC 9432 4.4.1: the coo property must have exactly one PTR record.
			if n := s.Count(); n > 1 {
				r.fail(owner, "the coo property has %d PTR records; remove all but one (RFC 9432 4.4.1)", n)
			}
			if m.Coo = target(&s); m.Coo == "" {
				r.fail(owner, "invalid PTR target; republish the catalog")
			}
		}
		m.Groups = groups(r.z.Set(r.propertyOwner(group, m.ID), wire.TypeTXT))
	}
}

func groups(s zone.RRset) (list []string) {
	for data := range wire.Records(s.Records) {
		text, _ := wire.JoinText(data)
		list = append(list, string(text))
	}
	slices.Sort(list)
	return slices.Compact(list)
}

func (r *reader) checkDuplicates() {
	slices.SortFunc(r.members, func(a, b Member) int { return cmp.Or(a.Name.Compare(b.Name), strings.Compare(a.ID, b.ID)) })
	for i := 1; i < len(r.members); i++ {
		a, b := &r.members[i-1], &r.members[i]
		if a.Name == b.Name {
			// RFC 9432 4.2: a catalog with duplicate members must not be processed.
			r.fail(r.propertyOwner("", b.ID),
				"%s is also listed under the label %q; remove one of the entries (RFC 9432 4.2)", b.Name.String(), a.ID)
		}
	}
	// RFC 9432 5.2: ignore a member that clashes with an existing zone.
	r.members = slices.DeleteFunc(r.members, func(m Member) bool {
		if m.Name != r.apex {
			return false
		}
		r.addProblem(r.propertyOwner("", m.ID), "the catalog lists itself; this member is ignored")
		return true
	})
}

// Find returns the member with the given lower-case name.
func (c *Catalog) Find(name wire.Domain) (*Member, bool) {
	i, ok := search(c.Members, name)
	if !ok {
		return nil, false
	}
	return &c.Members[i], true
}

func search(list []Member, name wire.Domain) (int, bool) {
	return slices.BinarySearchFunc(list, name, func(m Member, name wire.Domain) int { return m.Name.Compare(name) })
}
