//go:build linux

package transfer

import (
	"bytes"
	"fmt"
	"iter"
	"log/slog"
	"slices"

	"geodns/internal/change/update"
	"geodns/internal/dns/acme"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/server"
)

// A program that may not query a private zone finds its parent by an SOA query, and sends its update there.

// findMisplaced yields each name that an update adds to z although it is in a private zone below z, with that zone.
func (e *Exchanger) findMisplaced(z *zone.Zone, req *update.Request) iter.Seq2[[]byte, wire.Domain] {
	return func(yield func([]byte, wire.Domain) bool) {
		for _, rr := range req.Updates {
			if rr.Class != wire.ClassIN || !z.Contains(rr.Name) {
				continue
			}
			child := e.findPrivateChild(z, rr.Name)
			if child != "" && !belongsInParent(z, req, rr, child) && !yield(rr.Name, child) {
				return
			}
		}
	}
}

// findPrivateChild returns the zone below z that has a name, if that zone is private or waits to be.
func (e *Exchanger) findPrivateChild(z *zone.Zone, name []byte) wire.Domain {
	for ; len(name) > len(z.Apex()); name = wire.Parent(name) {
		if s := e.served(wire.Domain(name)); s != nil {
			if s.Access.IsPublic() && e.o.Rules.Access(s.Domain()).Access.IsPublic() {
				break
			}
			return s.Domain()
		}
	}
	return ""
}

// belongsInParent reports whether a record is an ACME challenge, which the CA must see, or a part of the child's delegation.
func belongsInParent(z *zone.Zone, req *update.Request, rr update.Record, child wire.Domain) bool {
	switch rr.Type {
	case wire.TypeNS, wire.TypeDS:
		if wire.Domain(rr.Name) == child {
			return true
		}
	case wire.TypeA, wire.TypeAAAA:
		return isNameServer(z, req, rr.Name, []byte(child))
	}
	return acme.IsChallengeName(z.Relative(rr.Name), rr.Name)
}

// isNameServer reports whether the NS records at cut, in z or in the update, name a host.
func isNameServer(z *zone.Zone, req *update.Request, host, cut []byte) bool {
	isStored := slices.ContainsFunc(z.Set(cut, wire.TypeNS).AppendTo(nil, cut), func(ns wire.RR) bool { return bytes.EqualFold(ns.Data, host) })
	return isStored || slices.ContainsFunc(req.Updates, func(ns update.Record) bool {
		return ns.Class == wire.ClassIN && ns.Type == wire.TypeNS && bytes.Equal(ns.Name, cut) && bytes.EqualFold(ns.Data, host)
	})
}

// refuseMisplaced returns an error if the key could have sent such a name to its own zone. Another key may keep an outside view in z.
func (e *Exchanger) refuseMisplaced(x *server.Exchange, z *zone.Zone, req *update.Request) error {
	for name, child := range e.findMisplaced(z, req) {
		if slices.ContainsFunc(e.o.Rules.Access(child).Granted[signer(x)], func(g update.Grant) bool { return !g.ACME }) {
			return fmt.Errorf("%s is in the private zone %s; send the update to that zone, or add the sender to its query-allow",
				wire.NameString(name), child)
		}
	}
	return nil
}

// logMisplaced warns if a key for z alone has added such a name.
func (e *Exchanger) logMisplaced(x *server.Exchange, z *zone.Zone, req *update.Request) {
	for name, child := range e.findMisplaced(z, req) {
		e.log(slog.LevelWarn, UpdateDone, x, "an update added a name of a private zone to its parent", "update-misplaced",
			"zone", wire.NameString(z.Apex()), "name", wire.NameString(name), "key", signer(x),
			"remedy", "if the record is private, delete it, and let the key update the zone "+child.String())
		return
	}
}
