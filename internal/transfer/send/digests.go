package send

import (
	"errors"
	"slices"
	"sync"

	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonemd"
	"geodns/internal/steer"
)

// The ZONEMD of an unsigned zone covers its hidden records, because geodns secondaries verify all that they get.
// A client that gets only a part of the zone therefore gets a digest of that part.

var errTooManyForDigest = errors.New("the changes are too many to compute the digest of the peer's version")

// digestsOf returns the ZONEMD records that the client gets with a version.
func (t *stream) digestsOf(z *zone.Zone) []wire.RR {
	own := z.Set(z.Apex(), wire.TypeZONEMD).AppendTo(nil, z.Apex())
	ofPart := func() []wire.RR {
		return zonemd.RecordsForPart(z, func(rel []byte, s zone.RRset) zone.RRset { return t.part(z, rel, s) })
	}
	switch {
	case len(own) == 0, t.isComplete(), dnssec.Managed(z), t.omit == nil && !steer.HasHiddenRecords(z):
		return own
	case z.Signed():
		return nil // another digest would have no signature
	case t.omit != nil, t.editable != nil:
		return ofPart()
	}
	return t.digests.public(z, ofPart)
}

// replacesDigests reports whether the client may need other ZONEMD records than those in c.
func (t *stream) replacesDigests(c *zone.Changeset) bool {
	touchesDigest := slices.ContainsFunc(c.Del, t.isDigest) || slices.ContainsFunc(c.Add, t.isDigest)
	return touchesDigest && t.public && !dnssec.Managed(t.req.Zone)
}

func (t *stream) isDigest(rr wire.RR) bool {
	return rr.Type == wire.TypeZONEMD && len(rr.Owner) == len(t.soa.Owner)
}

// visibleChanges returns what the client gets of all, which leads from its version to ours.
func (t *stream) visibleChanges(all *zone.Changeset) (*zone.Changeset, error) {
	if err := t.checkHints(all); err != nil {
		return nil, err
	}
	c := &zone.Changeset{Del: t.visible(all.Del), Add: t.visible(all.Add)}
	if !t.replacesDigests(all) {
		return c, nil
	}
	theirs, err := t.req.Zone.Apply(&zone.Changeset{Del: all.Add, Add: all.Del})
	if err != nil {
		return nil, err
	}
	c.Del = append(slices.DeleteFunc(c.Del, t.isDigest), t.digestsOf(theirs)...)
	c.Add = append(slices.DeleteFunc(c.Add, t.isDigest), t.digestsOf(t.req.Zone)...)
	return c, nil
}

// digestCache holds the digests of recent public views. Each takes two passes over a zone, and every secondary needs it twice.
type digestCache struct {
	mu       sync.Mutex
	versions map[versionID]func() []wire.RR
}

type versionID struct {
	apex    wire.Domain
	records zone.Digest
}

// maxCachedDigests limits a digestCache, which is emptied when it is full.
const maxCachedDigests = 1024

// public returns the result of compute, which must be for the whole public view of z.
func (c *digestCache) public(z *zone.Zone, compute func() []wire.RR) []wire.RR {
	id := versionID{z.Domain(), z.Digest()}
	c.mu.Lock()
	records, ok := c.versions[id]
	if !ok {
		if c.versions == nil || len(c.versions) >= maxCachedDigests {
			c.versions = map[versionID]func() []wire.RR{}
		}
		records = sync.OnceValue(compute)
		c.versions[id] = records
	}
	c.mu.Unlock()
	return records()
}
