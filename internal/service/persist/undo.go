package persist

import (
	"cmp"
	"errors"

	"geodns/internal/dns/zone"
	"geodns/internal/zonestore"
)

// ChangesBackTo returns the changes that revert z to an older serial, or zonestore.ErrNotFound if the history lacks them.
func (st *Store) ChangesBackTo(z *zone.Zone, serial uint32) (*zone.Changeset, error) {
	if z.Serial() == serial {
		return &zone.Changeset{}, nil
	}
	if err := st.RequireDurable(); err != nil {
		return nil, err
	}
	st.Publisher.Storage.WaitStored(z.Domain())
	var net zone.Net
	reached := errors.New("the version was reached")
	err := st.DB.Journal(z.Domain(), serial, func(c *zonestore.Change) error {
		net.Add(&zone.Changeset{Del: c.Del, Add: c.Add})
		if c.Serial == z.Serial() {
			return reached // ignore versions newer than z
		}
		return nil
	})
	if errors.Is(err, reached) {
		return net.Undo(), nil
	}
	return nil, cmp.Or(err, zonestore.ErrNotFound) // the journal ends before z if z could not be stored
}
