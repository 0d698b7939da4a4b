package publish

import (
	"encoding/binary"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/zonestore"
)

// Renew gives a local zone a new serial, with which its secondaries must transfer the whole zone.
func (p *Publisher) Renew(apex wire.Domain) error {
	return p.generate(apex, KindFullTransfer, func(cur *zone.Zone) *Version {
		v := &Version{Note: zonestore.NoteStripChanged}
		// The author of a strict zone cannot know that the next serial is used up.
		if p.o.Rules.ZoneSettings(apex).Strict && besideStamp(cur, typeFileSerial) == nil && canCarryStamp(cur) {
			v.Changes = setBesideStamp(cur, typeFileSerial, binary.BigEndian.AppendUint32(nil, cur.Serial()))
		}
		return v
	})
}
