package zonemd

import (
	"bytes"
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// Part returns the records of an RRset that a partial copy has. rel is the owner, relative to the apex.
type Part func(rel []byte, s zone.RRset) zone.RRset

// RecordsForPart returns the ZONEMD records for a partial copy of z. It replaces only the digests that match z,
// so that a damaged zone still fails at the receiver. The result shares no memory with z.
func RecordsForPart(z *zone.Zone, part Part) []wire.RR {
	list := z.Set(z.Apex(), Type).AppendTo(nil, bytes.Clone(z.Apex()))
	for i := range list {
		data := bytes.Clone(list[i].Data)
		list[i].Data = data
		if len(data) < header || unsupported(data[4], data[5]) != "" {
			continue
		}
		if algorithm := data[5]; bytes.Equal(data[header:], digests(z, algorithm)[0]) {
			list[i].Data = slices.Concat(data[:header], digestsOfPart(z, part, algorithm)[0])
		}
	}
	return list
}
