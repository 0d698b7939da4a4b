package publish

import (
	"math"
	"time"

	"geodns/internal/dns/lineage"
	"geodns/internal/zonestore"
)

// CountLost returns how many records a file lacks that the zone's last accepted file had. A record that another of its
// name and type replaces is not lost.
func (p *Publisher) CountLost(c Change) (lost int) {
	defer p.locks.lock(c.Apex)()
	d := p.draftOf(c)
	d.kept, _ = p.Storage.storedState(d.apex)
	z := p.replacedBy(d)
	if z == nil {
		return 0
	}
	if file, err := p.Storage.loadBaseline(z); err == nil {
		z = file
	}
	type rrset struct {
		owner string
		kind  uint16
	}
	changes := Difference(z, c.Zone)
	losses := map[rrset]int{}
	for _, rr := range changes.Del {
		losses[rrset{string(rr.Owner), rr.Type}]++
	}
	for _, rr := range changes.Add {
		losses[rrset{string(rr.Owner), rr.Type}]--
	}
	for _, n := range losses {
		lost += max(0, n)
	}
	return lost
}

// LastFileAccepted returns when a file last changed a zone, here or on a former primary. It is zero if the history does not show that.
func (st *Storage) LastFileAccepted(apex []byte) (at time.Time) {
	if st.o.Store == nil {
		return at
	}
	versions, _ := st.o.Store.History(apex, math.MaxInt32) // the store logs damage
	if len(versions) == 0 {
		return at
	}
	if oldest := versions[len(versions)-1]; oldest.Origin == zonestore.FromFile {
		at = oldest.At
	}
	info, _ := st.o.Store.Zone(apex)
	_ = st.o.Store.Journal(apex, info.Oldest, func(c *zonestore.Change) error {
		if c.Origin == zonestore.FromFile || lineage.Among(c.Del).File != lineage.Among(c.Add).File {
			at = c.At
		}
		return nil
	})
	return at
}
