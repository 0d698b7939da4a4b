package update

import (
	"errors"
	"fmt"

	"geodns/internal/dns/alias"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// Record is a prerequisite or update record. With class IN, it specifies data that must exist or is
// to be added. With class ANY or NONE, it is an existence test or a deletion (RFC 2136 2.4 and
// 2.5).
type Record struct {
	Name  []byte // wire form, lower case
	Type  wire.Type
	Class uint16
	TTL   uint32 // seconds
	// Data is the uncompressed RDATA. For class IN, Parse guarantees that it is valid for the type.
	Data []byte
}

// namesRRsets reports whether the record's type is that of an RRset, or ANY for all RRsets of its name.
func (rr *Record) namesRRsets() bool { return rr.Type == wire.TypeANY || !wire.MetaType(rr.Type) }

// Request is a parsed update.
type Request struct {
	Zone                   []byte // wire form, lower case
	Prerequisites, Updates []Record
	// MayBorrow is passed on as publish.Version.MayBorrow.
	MayBorrow func(apex wire.Domain) bool
}

// Refusal is the error for a rejected update.
type Refusal struct {
	Rcode wire.Rcode
	Why   string
}

// Error returns the reason for the refusal.
func (r *Refusal) Error() string { return r.Why }

// RcodeOf returns the response code for the result of an update.
func RcodeOf(err error) wire.Rcode {
	if r, ok := errors.AsType[*Refusal](err); ok {
		return r.Rcode
	} else if err != nil {
		return wire.RcodeServFail
	}
	return wire.RcodeNoError
}

func refuse(rcode wire.Rcode, name []byte, format string, args ...any) error {
	text := fmt.Sprintf(format, args...)
	if name != nil {
		text = wire.NameString(name) + ": " + text
	}
	return &Refusal{rcode, text}
}

// Do applies an update to z and returns the new version and the changes. Non-empty changes include
// the SOA with the new serial. Errors have type *Refusal.
func Do(z *zone.Zone, req *Request, grants Grants) (next *zone.Zone, changes *zone.Changeset, err error) {
	if dnssec.Presigned(z) {
		return nil, nil, refuse(wire.RcodeRefused, z.Apex(), "cannot update a pre-signed zone: a change would invalidate its signatures")
	}
	if err := grants.allowPrerequisites(z, req.Prerequisites); err != nil {
		return nil, nil, err
	}
	if err := prerequisites(z, req.Prerequisites); err != nil {
		return nil, nil, err
	}
	updates := withAliases(z, req.Updates)
	// RFC 2136 3.3: an unauthorised client learns only what ordinary queries would reveal.
	if err := grants.allow(z, updates); err != nil {
		return nil, nil, err
	}
	if err := prescan(z, updates); err != nil {
		return nil, nil, err
	}
	if err := keepAliasAddresses(z, updates); err != nil {
		return nil, nil, err
	}
	e := &edit{z: z, names: map[string]*name{}}
	for i := range updates {
		if rr := &updates[i]; !ignored(z, rr) {
			e.do(rr)
		}
	}
	changes = e.changes()
	if changes.Empty() {
		return z, changes, nil
	}
	if err := alias.Release(z, changes); err != nil {
		return nil, nil, refuse(wire.RcodeRefused, nil, "%v", err)
	}
	if next, err = z.Apply(changes); err != nil {
		return nil, nil, refuse(wire.RcodeRefused, nil, "%v", err)
	}
	// Refuse to make the zone signed, because that would block all further updates.
	if next.Signed() && !z.Signed() {
		return nil, nil, refuse(wire.RcodeRefused, z.Apex(),
			"cannot create a signed zone by dynamic update; load the zone from its signer instead")
	}
	return next, changes, nil
}

func outside(z *zone.Zone, rr *Record) error {
	return refuse(wire.RcodeNotZone, rr.Name, "the name is not in zone %s", wire.NameString(z.Apex()))
}

// prescan checks that all records are well formed before any is applied (RFC 2136 3.4.1).
func prescan(z *zone.Zone, list []Record) error {
	for i := range list {
		rr := &list[i]
		if !z.Contains(rr.Name) {
			return outside(z, rr)
		}
		if dnssec.Generated(z, rr.Name, rr.Type) && !ignored(z, rr) {
			return refuse(wire.RcodeRefused, rr.Name,
				"geodns signs this zone and maintains these %s records itself; remove them from the update", wire.TypeString(rr.Type))
		}
		switch rr.Class {
		case wire.ClassIN:
			if wire.MetaType(rr.Type) {
				return refuse(wire.RcodeFormErr, rr.Name, "cannot add a record of type %s", wire.TypeString(rr.Type))
			}
			if len(rr.Data) > wire.MaxData {
				return refuse(wire.RcodeRefused, rr.Name, "the record is too large for a zone transfer (%d bytes, limit %d)",
					len(rr.Data), wire.MaxData)
			}
		case wire.ClassANY:
			if rr.TTL != 0 || len(rr.Data) > 0 || !rr.namesRRsets() {
				return refuse(wire.RcodeFormErr, rr.Name, "an RRset deletion has a non-zero TTL, unexpected data or an invalid type")
			}
		case wire.ClassNONE:
			if rr.TTL != 0 || wire.MetaType(rr.Type) {
				return refuse(wire.RcodeFormErr, rr.Name, "a record deletion has a non-zero TTL or an invalid type")
			}
		default:
			return refuse(wire.RcodeFormErr, rr.Name, "class %d does not match the zone's class", rr.Class)
		}
	}
	return nil
}
