package divergence

import (
	"net/netip"
	"slices"

	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// Other software compares only serials, so it gets increments only on top of a zone that it was sent.

// serialRange includes both ends. The zero value is empty.
type serialRange struct {
	First uint32 `json:"first"`
	Count uint32 `json:"count"`
}

func (r serialRange) contains(serial uint32) bool { return serial-r.First < r.Count }

func (r serialRange) extendedTo(serial uint32) serialRange {
	if r.Count == 0 {
		return serialRange{serial, 1}
	}
	if wire.NewerSerial(r.First, serial) { // transfers can overtake each other
		return serialRange{serial, r.Count + r.First - serial}
	}
	return serialRange{r.First, max(r.Count, serial-r.First+1)}
}

// Delivery is a whole zone that was sent to an address, and the transfers that built on it.
type Delivery struct {
	To      netip.Addr  `json:"to"`
	Serials serialRange `json:"serials"`
	// Term and Digest are those of the last version.
	Term   uint64      `json:"term"`
	Digest zone.Digest `json:"digest"`
	// Shared is true if the secondary's other sources have this history too, so that its later serials are ours.
	Shared bool `json:"shared"`
	// Public is true if the address gets the hidden records only on request. Changes to one view must not go on top of the other.
	Public bool `json:"public,omitempty"`
	// Abandoned is true if this server has since replaced the last version by another primary's, which is not newer.
	Abandoned bool `json:"abandoned,omitempty"`

	previous uint32 // the serial of the transfer before, or 0
}

// Last returns the serial of the last version.
func (d Delivery) Last() uint32 { return d.Serials.First + d.Serials.Count - 1 }

// maxDeliveries limits the addresses of one zone, since transfer.allow may admit whole networks.
const maxDeliveries = 256

// RecordTransfer notes that z goes to an address, and reports whether changes may build on the serial that it has.
// That also holds if the transfer fails, because the secondary then asks with its old serial again.
func (x *TransferLog) RecordTransfer(z *zone.Zone, to netip.Addr, has *uint32, shared, public bool) (ours bool) {
	next := Delivery{To: to, Term: lineage.Of(z).Term, Digest: z.Digest(), Shared: shared, Public: public}
	if i := slices.IndexFunc(x.sent, func(d Delivery) bool { return d.To == to }); i >= 0 {
		if last := x.sent[i]; last.Term == next.Term && !last.Abandoned {
			next.previous = last.Last()
			sameView := last.Public == next.Public
			ours = has != nil && sameView && last.explains(*has) && !x.hasForeign(to, *has)
			if ours || (has == nil && sameView) {
				next.Serials = last.Serials
			}
		}
		x.sent = slices.Delete(x.sent, i, i+1)
	}
	if x.hasForeign(to, z.Serial()) {
		// This may be a repair, or dig on the secondary's machine. Only another look can tell.
		for i := range x.seen {
			c := &x.seen[i]
			c.Pending = c.Pending || (c.AtRisk && c.Peer.Addr() == to)
		}
		return false
	}
	next.Serials = next.Serials.extendedTo(z.Serial())
	x.sent = append(x.sent[max(0, len(x.sent)+1-maxDeliveries):], next)
	return ours
}

func (d Delivery) explains(serial uint32) bool {
	return d.Serials.contains(serial) || (d.Shared && wire.NewerSerial(serial, d.Serials.First))
}

// ConflictsWith reports whether the secondary has another version than z, and would not transfer z.
func (d Delivery) ConflictsWith(z *zone.Zone) bool {
	return !wire.NewerSerial(z.Serial(), d.Last()) && z.Digest() != d.Digest
}

func (x *TransferLog) hasForeign(at netip.Addr, serial uint32) bool {
	return slices.ContainsFunc(x.seen, func(c Copy) bool {
		return c.Peer.Addr() == at && c.Origin == Foreign && c.Serial == serial
	})
}

// deliveryTo returns the zero value if nothing was sent to the address.
func (x *TransferLog) deliveryTo(to netip.Addr) (d Delivery) {
	if i := slices.IndexFunc(x.sent, func(d Delivery) bool { return d.To == to }); i >= 0 {
		d = x.sent[i]
	}
	return d
}

// WasSentWhole reports whether an address has had the zone in the term of z, up to a serial.
func (x *TransferLog) WasSentWhole(z *zone.Zone, to netip.Addr, serial uint32) bool {
	d := x.deliveryTo(to)
	sentInTerm := d.To == to && d.Term == lineage.Of(z).Term && !d.Abandoned
	return sentInTerm && !wire.NewerSerial(serial, d.Last()) && !x.hasForeign(to, serial)
}

// Abandoned returns the deliveries that are Abandoned.
func (x *TransferLog) Abandoned() (list []Delivery) {
	for _, d := range x.sent {
		if d.Abandoned {
			list = append(list, d)
		}
	}
	return list
}

// Relay notes that a version leaves this server.
func (x *TransferLog) Relay(serial uint32) { x.relayed = x.relayed.extendedTo(serial) }

// HasRelayed reports whether any version has left this server.
func (x *TransferLog) HasRelayed() bool { return x.relayed.Count > 0 }
