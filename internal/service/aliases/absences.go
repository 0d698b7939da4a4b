package aliases

import (
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"
	"weak"

	"geodns/internal/dns/alias"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer/snapshot"
)

// absence is what the zones note of an outside host that is gone, or has never had an address.
type absence struct {
	names  []string
	apexes []wire.Domain
	addrs  []netip.Addr // what those names still get in its place
	gone   time.Time
}

// absences reads the notes of all served zones, including secondary ones. It reads each version only once,
// because that visits the whole zone.
type absences struct {
	mu   sync.Mutex
	read map[weak.Pointer[zone.Zone]][]absentNote
	// all is the result for table. Each scrape of the metrics asks for it, and a server may have very many zones.
	table weak.Pointer[snapshot.Table]
	all   map[wire.Domain]absence
}

type absentNote struct {
	name string
	steertxt.Found
}

// in returns the absences by host. The caller may change the map, but not the lists in it.
func (a *absences) in(snap *snapshot.Snapshot) map[wire.Domain]absence {
	a.mu.Lock()
	defer a.mu.Unlock()
	if table := weak.Make(snap.Zones); table != a.table {
		a.table = table
		a.all = a.collect(snap.Zones)
	}
	return maps.Clone(a.all)
}

func (a *absences) collect(zones *snapshot.Table) map[wire.Domain]absence {
	all := map[wire.Domain]absence{}
	read := map[weak.Pointer[zone.Zone]][]absentNote{}
	for s := range zones.Each {
		if !alias.Present(s.Zone) {
			continue
		}
		version := weak.Make(s.Zone)
		notes, ok := a.read[version]
		if !ok {
			notes = absentNotes(s.Zone)
		}
		read[version] = notes
		for _, n := range notes {
			x := all[n.Host()]
			x.names = append(x.names, n.name)
			x.apexes = append(x.apexes, s.Domain())
			x.addrs = append(x.addrs, n.Addrs...)
			if !n.Gone.IsZero() {
				x.gone = n.Gone
			}
			all[n.Host()] = x
		}
	}
	a.read = read
	for host, x := range all {
		slices.Sort(x.names)
		slices.SortFunc(x.addrs, netip.Addr.Compare)
		all[host] = absence{slices.Compact(x.names), slices.Compact(x.apexes), slices.Compact(x.addrs), x.gone}
	}
	return all
}

func absentNotes(z *zone.Zone) (list []absentNote) {
	for _, owner := range alias.Owners(z) {
		found, _ := alias.Notes(z, []byte(owner))
		for _, f := range found {
			if f.Outside && (f.Pending || !f.Gone.IsZero()) {
				list = append(list, absentNote{wire.NameString(append([]byte(owner), z.Apex()...)), f})
			}
		}
	}
	return list
}
