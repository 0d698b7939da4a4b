package leaks

import (
	"fmt"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

// checkRecord returns an error unless a server gives a client what the last commit allows it of a zone.
func (f *fleet) checkRecord(m *harness.Machine, who client, z *zone) error {
	var want string
	if f.head().admits(z, who) && (who != stranger || !f.isHiddenAt(m, z)) {
		want = f.head()[z].record
	}
	texts, err := f.read(m, who, "db", z)
	if got := strings.Join(texts, " "); err == nil && got != want {
		return fmt.Errorf("%v gives %v %q for db.%s, want %q", m, who, got, z.name, want)
	}
	return err
}

// checkSerials returns an error unless some servers have the same version of a zone.
func (f *fleet) checkSerials(servers []*harness.Machine, z *zone) error {
	var serials []uint32
	for _, m := range servers {
		answer, err := f.ask(m, office, "", z, dns.TypeSOA)
		if err != nil {
			return err
		}
		for _, rr := range answer {
			if soa, ok := rr.(*dns.SOA); ok {
				serials = append(serials, soa.Serial)
			}
		}
	}
	if slices.ContainsFunc(serials, func(serial uint32) bool { return serial != serials[0] }) {
		return fmt.Errorf("%v have the serials %v for %s, want the same", servers, serials, z.name)
	}
	return nil
}

// checkApplied returns an error unless all members have the last commit's version of some zones.
// A member that has not pulled may still refuse clients that only this commit admits.
func (f *fleet) checkApplied(list []*zone) error {
	for _, z := range list {
		for _, m := range f.Members {
			for _, who := range []client{office, stranger} {
				if who == stranger && f.head().isPublic(z) {
					continue
				}
				if err := f.checkRecord(m, who, z); err != nil {
					return err
				}
			}
		}
		if err := f.checkSerials(f.Members, z); err != nil {
			return err
		}
	}
	return nil
}

// checkSettled returns an error unless all members follow the last commit, and the plain secondaries have its public zones.
func (f *fleet) checkSettled() error {
	for _, z := range f.listUsedZones() {
		for _, m := range f.Members {
			for _, who := range []client{office, branch, stranger} {
				if err := f.checkRecord(m, who, z); err != nil {
					return err
				}
			}
		}
		holders := f.Members
		if f.head().isPublic(z) {
			holders = f.servers()
			if err := f.checkCopies(z); err != nil {
				return err
			}
		}
		if err := f.checkSerials(holders, z); err != nil {
			return err
		}
	}
	return nil
}

// checkCopies returns an error unless the stranger can query and transfer a public zone at each plain secondary.
func (f *fleet) checkCopies(z *zone) error {
	for _, m := range f.listSecondaries() {
		if err := f.checkRecord(m, stranger, z); err != nil {
			return err
		}
		if count, err := f.transfer(m, z.name); count == 0 {
			return fmt.Errorf("%v has transferred no record of %s to the stranger (error: %v), want the zone", m, z.name, err)
		}
	}
	return nil
}
