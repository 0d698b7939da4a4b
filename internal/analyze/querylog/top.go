package querylog

import (
	"cmp"
	"maps"
	"slices"

	"geodns/internal/dns/wire"
)

// maxKeys bounds the memory of a Tally. It exceeds the default limit on a catalog's zones.
const maxKeys = 1 << 19

// Tally counts queries by a key. When it is full it forgets the rarer half of the keys, so a flood
// of random names cannot displace the frequent ones.
type Tally struct {
	key    func(dst []byte, e *Entry) []byte
	text   func(key string) string
	buf    []byte
	counts map[string]*uint64
	top    Top
	// asked has the zones with a query that only clients send, and servers has those that wrote entries. Both are nil
	// unless the keys are zones.
	asked, servers map[string]bool
}

// Top is the result of a Tally. Queries are estimates if Sampled is set.
type Top struct {
	Queries uint64 `json:"queries"`
	Sampled bool   `json:"sampled"`
	// Undercount is the most that a row can lack because keys were forgotten.
	Undercount uint64 `json:"undercount"`
	Rows       []Row  `json:"rows"`
	// More counts the rows beyond the limit.
	More int `json:"more"`
	// Servers counts the name servers that the entries come from, if the keys are zones.
	Servers int `json:"servers,omitempty"`
}

// Row is a key and its count. Key is empty if it is unknown.
type Row struct {
	Key     string `json:"key"`
	Queries uint64 `json:"queries"`
	// Elsewhere is set for a zone whose count is not its traffic.
	Elsewhere Elsewhere `json:"elsewhere,omitempty"`
}

// Elsewhere is a sign that other name servers answer a zone's clients.
type Elsewhere string

// The values of Elsewhere. The log shows only the first.
const (
	OnlySync           Elsewhere = "only-sync" // all entries are SOA queries or transfers
	OutsideSecondaries Elsewhere = "outside-secondaries"
)

// NewTally returns a Tally by names, zones, countries or networks, or nil for any other word.
func NewTally(by string, country func(*Entry) string) *Tally {
	t := &Tally{counts: map[string]*uint64{}, text: func(key string) string { return wire.NameString([]byte(key)) }}
	switch by {
	case "names":
		t.key = func(_ []byte, e *Entry) []byte { return e.Name }
	case "zones":
		t.key = func(_ []byte, e *Entry) []byte { return e.Zone }
		t.asked, t.servers = map[string]bool{}, map[string]bool{}
	case "countries":
		t.key = func(dst []byte, e *Entry) []byte { return append(dst, country(e)...) }
		t.text = func(key string) string { return key }
	case "networks":
		t.key = func(dst []byte, e *Entry) []byte { return routeBits.widen(e.Client()).AppendTo(dst) }
		t.text = func(key string) string { return key }
	default:
		return nil
	}
	t.buf = make([]byte, 0, 64)
	return t
}

// Add counts an entry.
func (t *Tally) Add(e *Entry) {
	t.top.Queries += e.Weight
	t.top.Sampled = t.top.Sampled || e.Weight > 1
	key := t.key(t.buf, e)
	if t.asked != nil {
		t.noteZoneQuery(e)
	}
	if n := t.counts[string(key)]; n != nil {
		*n += e.Weight
		return
	}
	if len(t.counts) == maxKeys {
		t.forget()
	}
	t.counts[string(key)] = new(e.Weight)
}

func (t *Tally) noteZoneQuery(e *Entry) {
	isSync := e.Type == wire.TypeSOA || e.Type == wire.TypeAXFR || e.Type == wire.TypeIXFR
	if !isSync && !t.asked[string(e.Zone)] {
		t.asked[string(e.Zone)] = true
	}
	if len(t.servers) < maxKeys && !t.servers[string(e.server)] {
		t.servers[string(e.server)] = true
	}
}

func (t *Tally) forget() {
	all := make([]uint64, 0, len(t.counts))
	for _, n := range t.counts {
		all = append(all, *n)
	}
	slices.Sort(all)
	median := all[len(all)/2]
	maps.DeleteFunc(t.counts, func(_ string, n *uint64) bool { return *n <= median })
	maps.DeleteFunc(t.asked, func(key string, _ bool) bool { return t.counts[key] == nil })
	t.top.Undercount += median
}

// Top returns the most frequent keys, or all if limit is 0.
func (t *Tally) Top(limit int) Top {
	top := t.top
	top.Rows = make([]Row, 0, len(t.counts))
	for key, n := range t.counts {
		row := Row{Key: key, Queries: *n}
		if t.asked != nil && key != "" && !t.asked[key] {
			row.Elsewhere = OnlySync
		}
		top.Rows = append(top.Rows, row)
	}
	top.Servers = len(t.servers)
	slices.SortFunc(top.Rows, func(a, b Row) int { return cmp.Or(cmp.Compare(b.Queries, a.Queries), cmp.Compare(a.Key, b.Key)) })
	if limit > 0 && limit < len(top.Rows) {
		top.Rows, top.More = top.Rows[:limit], len(top.Rows)-limit
	}
	for i, r := range top.Rows {
		if r.Key != "" {
			top.Rows[i].Key = t.text(r.Key)
		}
	}
	return top
}
