package zone

import "geodns/internal/dns/wire"

// Kind is the outcome of a look-up.
type Kind uint8

const (
	// Exact means that the name exists (RFC 4592 2.2).
	Exact Kind = iota
	// Missing means that the name does not exist. Node is the closest encloser.
	Missing
	// Cut means that the name is at or below a delegation. Node is the topmost cut.
	Cut
	// Redirected means that the name is below a DNAME. Node is the DNAME's owner.
	Redirected
)

// Match is the result of a look-up.
type Match struct {
	Kind Kind
	Node Node
	// Label is the index of the first label of Node's name within the query name. It can be passed
	// to wire.Name.Suffix.
	Label int

	hash uint64 // hash of Node's name
}

// Lookup searches for name, which must be at or below the apex, descending one label at a time (RFC
// 1034 4.3.2 step 3). If the name does not exist, the last node found is the closest encloser.
func (z *Zone) Lookup(name *wire.Name) Match {
	m := Match{Kind: Exact, Node: z.node, Label: name.NLabels - z.labels, hash: z.index.seed}
	end := int(name.Labels[m.Label])
	for m.Label > 0 {
		f := m.Node.flags()
		if f&(flagCut|flagDNAME|flagChildren) != flagChildren {
			switch {
			case f&flagCut != 0:
				m.Kind = Cut
				return m
			case f&flagDNAME != 0:
				m.Kind = Redirected
				return m
			}
			m.Kind = Missing
			return m
		}
		at := int(name.Labels[m.Label-1])
		h := hashLabel(m.hash, name.Buf[at+1:at+1+int(name.Buf[at])])
		n, _, _, ok := z.index.find(&z.arena, h, nil, name.Buf[at:end])
		if !ok || n.flags()&flagHidden != 0 {
			m.Kind = Missing
			return m
		}
		m.Node, m.hash = n, h
		m.Label--
	}
	if m.Node.Cut() {
		m.Kind = Cut
	}
	return m
}

// star is the first label of a wildcard (RFC 4592 2.1.1).
var star = []byte{1, '*'}

// Wildcard returns the wildcard child of m's closest encloser, if any (the source of synthesis, RFC
// 4592 3.3.1).
func (z *Zone) Wildcard(m *Match) (Node, bool) {
	if m.Node.flags()&flagWildcard == 0 {
		return Node{}, false
	}
	n, _, _, ok := z.index.find(&z.arena, hashLabel(m.hash, star[1:]), star, m.Node.Rel())
	return n, ok
}

// Find returns a name's node, even if it is glue or occluded. name must be in lower case, at or
// below the apex.
func (z *Zone) Find(name []byte) (Node, bool) {
	rel := name[:len(name)-len(z.apex)]
	n, _, _, ok := z.index.find(&z.arena, z.index.hashRel(rel), nil, rel)
	return n, ok
}

// Set returns an RRset, even if it is glue or occluded, or else the zero RRset. name must be in lower case.
func (z *Zone) Set(name []byte, t wire.Type) (s RRset) {
	if z.Contains(name) {
		if n, ok := z.Find(name); ok {
			s, _ = n.Set(t)
		}
	}
	return s
}

// Contains reports whether a name, in lower case, is at or below the apex.
func (z *Zone) Contains(name []byte) bool { return wire.HasSuffix(name, z.apex) }

// Labels returns the number of labels in the apex.
func (z *Zone) Labels() int { return z.labels }

// Hash returns the hash of a relative name (Node.Rel). It is the same in all versions derived by
// Apply.
func (z *Zone) Hash(rel []byte) uint64 { return z.index.hashRel(rel) }

// Hash returns the hash of Node's name. See Zone.Hash.
func (m *Match) Hash() uint64 { return m.hash }

// WildcardHash returns the hash of the wildcard below Node's name.
func (m *Match) WildcardHash() uint64 { return hashLabel(m.hash, star[1:]) }

// AtApex returns the match for a nonexistent name whose closest encloser is the apex.
func (z *Zone) AtApex(name *wire.Name) Match {
	return Match{Kind: Missing, Node: z.node, Label: name.NLabels - z.labels, hash: z.index.seed}
}
