package versions

import (
	"errors"
	"slices"
	"sync"

	"geodns/internal/change/gitdir"
	"geodns/internal/change/publish"
	"geodns/internal/control"
	"geodns/internal/dns/alias"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/zonestore"
)

const (
	// maxCounted is the size of the largest change that is read, in records.
	maxCounted = 100_000
	// maxRemembered exceeds the number of versions that one status page looks at.
	maxRemembered = 2000
)

// EditFinder finds the versions in which the operator's records changed. It reads each change once, because the status
// page asks every second. The zero value is ready to use.
type EditFinder struct {
	mu    sync.Mutex
	known map[versionKey]control.Version
}

type versionKey struct {
	apex   wire.Domain
	serial uint32
	at     int64
}

// FindNewest returns up to n such versions of z, whose file is below dir. Added and Deleted count only the operator's records,
// and are both 0 if that is unknown. It does not wait for writes.
func (f *EditFinder) FindNewest(db *zonestore.Store, z *zone.Zone, dir string, n int) (list []control.Version) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.known == nil || len(f.known) > maxRemembered {
		f.known = map[versionKey]control.Version{}
	}
	stored, _ := db.History(z.Domain(), searchedVersions) // store errors are reported separately
	for i := 0; i < len(stored) && len(list) < n; i++ {
		s := &stored[i]
		key := versionKey{z.Domain(), s.Serial, s.At.UnixMicro()}
		v, known := f.known[key]
		if !known {
			v = countEdits(db, z, s)
			if s.Origin == zonestore.FromFile {
				v.Commit = gitdir.CommitBefore(dir, s.At)
			}
			f.known[key] = v
		}
		mayBeEdit := v.DiffOmitted && (s.Origin != zonestore.FromCommand || v.Rollback)
		if v.Initial || mayBeEdit || v.Added+v.Deleted > 0 {
			list = append(list, v)
		}
	}
	return list
}

func countEdits(db *zonestore.Store, z *zone.Zone, s *zonestore.Summary) control.Version {
	v := Describe(s, false)
	v.Added, v.Deleted = 0, 0
	if s.Whole || s.Add+s.Del > maxCounted {
		v.DiffOmitted = true
		return v
	}
	generated := func(rr wire.RR) bool {
		return rr.Type == wire.TypeSOA || rr.Type == wire.TypeZONEMD || isSignature(rr) || dnssec.IsProof(rr.Type) ||
			dnssec.Generated(z, rr.Owner, rr.Type) || alias.Generated(z, rr.Owner, rr.Type) || publish.IsStateName(z, rr.Owner)
	}
	err := db.Journal(z.Domain(), s.From, func(c *zonestore.Change) error {
		v.Added = len(slices.DeleteFunc(c.Add, generated))
		v.Deleted = len(slices.DeleteFunc(c.Del, generated))
		return errStopScan
	})
	v.DiffOmitted = !errors.Is(err, errStopScan)
	return v
}
