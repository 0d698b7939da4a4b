package publish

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
