package catalog

import (
	"cmp"
	"fmt"
	"slices"

	"geodns/internal/base/humanize"
)

// Changes is the difference between two versions of a catalog. All lists are sorted by name.
type Changes struct {
	// Added lists the zones to add.
	Added []Member
	// Removed lists the zones to remove, along with their stored state, provided that this catalog
	// added them (RFC 9432 5.3).
	Removed []Member
	// Reset lists the zones whose label changed, as they appear in the new version. Their state is
	// discarded and they are treated as new zones (RFC 9432 5.4).
	Reset []Member
	// Changed lists the zones whose group or coo (change of ownership) property changed, as they
	// appear in the new version.
	Changed []Member
}

// Empty reports whether there are no changes.
func (c *Changes) Empty() bool {
	return len(c.Added) == 0 && len(c.Removed) == 0 && len(c.Reset) == 0 && len(c.Changed) == 0
}

// Compare returns the changes between two versions of a catalog. old is nil for a new catalog. Do
// not pass a broken catalog; keep the last good version instead.
func Compare(old, new *Catalog) Changes {
	var c Changes
	var a []Member
	if old != nil {
		a = old.Members
	}
	b := new.Members
	for len(a) > 0 || len(b) > 0 {
		switch first := order(a, b); {
		case first < 0:
			c.Removed = append(c.Removed, a[0])
			a = a[1:]
		case first > 0:
			c.Added = append(c.Added, b[0])
			b = b[1:]
		default:
			switch {
			case a[0].ID != b[0].ID:
				c.Reset = append(c.Reset, b[0])
			case !slices.Equal(a[0].Groups, b[0].Groups) || a[0].Coo != b[0].Coo:
				c.Changed = append(c.Changed, b[0])
			}
			a, b = a[1:], b[1:]
		}
	}
	return c
}

// order compares the first members of a and b. An empty list sorts last.
func order(a, b []Member) int {
	if len(a) == 0 || len(b) == 0 {
		return cmp.Compare(len(b), len(a))
	}
	if a[0].Name == b[0].Name {
		return 0 // the common case, and much faster
	}
	return a[0].Name.Compare(b[0].Name)
}

// CheckLoss returns an error if a catalog lost more than percent of its members. A limit of 0
// disables the check. A primary that starts before its zones directory is mounted must not remove
// every zone from its secondaries. force is the command that accepts the loss.
func CheckLoss(old, new *Catalog, percent int, force string) error {
	if old == nil || new == nil || percent == 0 {
		return nil
	}
	changes := Compare(old, new)
	// Changing a member's label also discards its data (RFC 9432 5.4).
	lost, had := len(changes.Removed)+len(changes.Reset), len(old.Members)
	if lost*100 <= percent*had {
		return nil
	}
	err := fmt.Errorf(`%d of the %d zones in the catalog would be removed or reset, which exceeds "shrink-limit" (%d%%)`, lost, had, percent)
	return humanize.Advised{Err: err, Remedy: "if that is intended, run " + force}
}
