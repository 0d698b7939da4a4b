package update

import (
	"bytes"
	"errors"
	"fmt"

	"geodns/internal/dns/message"
	"geodns/internal/dns/wire"
)

// Parse parses an update (RFC 2136 2). The result does not alias msg and is at most a few hundred
// times its size. Errors have type *Refusal.
//
// RDATA is validated for its type in every class, and may be omitted only in classes ANY and NONE.
// Do validates types, classes and TTLs, because the permission check must come first (RFC 2136 3.3
// and 3.4.1). TSIG and EDNS are ignored.
func Parse(msg []byte) (*Request, error) {
	var r message.Reader
	if err := r.Open(msg); err != nil {
		return nil, malformed(err)
	}
	if r.Flags()&message.FlagQR != 0 || r.Opcode() != wire.OpcodeUpdate {
		return nil, malformed(errors.New("the message is not an update"))
	}
	apex, err := readZone(&r)
	if err != nil {
		return nil, err
	}
	req := &Request{Zone: apex}
	c := copier{free: make([]byte, 0, len(msg)), most: len(msg) / minRecordSize}
	if req.Prerequisites, err = c.section(&r, message.Prerequisites); err != nil {
		return nil, malformed(err)
	}
	if req.Updates, err = c.section(&r, message.Updates); err != nil {
		return nil, malformed(err)
	}
	if _, err := r.End(); err != nil {
		return nil, malformed(err)
	}
	return req, nil
}

func malformed(err error) error {
	return &Refusal{wire.RcodeFormErr, err.Error()}
}

// readZone reads the zone section (RFC 2136 2.3 and 3.1).
func readZone(r *message.Reader) ([]byte, error) {
	if n := r.Questions(); n != 1 {
		return nil, malformed(fmt.Errorf("the update specifies %d zones, expected one", n))
	}
	q, err := r.Question()
	if err != nil {
		return nil, malformed(err)
	}
	if q.Type != wire.TypeSOA {
		return nil, refuse(wire.RcodeFormErr, q.Name, "the zone section must have type SOA, not %s", wire.TypeString(q.Type))
	}
	// RFC 2136 3.1.2: a zone is identified by name and class.
	if q.Class != wire.ClassIN {
		return nil, refuse(wire.RcodeNotAuth, q.Name, "class %d is not supported", q.Class)
	}
	return bytes.Clone(q.Name), nil
}

// copier copies records out of a message, so that a Request does not alias the message buffer.
type copier struct {
	free  []byte
	most  int    // maximum number of records that fit in the message
	owner []byte // previous owner, often shared by the next record
}

func (c *copier) keep(b []byte) []byte {
	at := len(c.free)
	c.free = append(c.free, b...)
	return c.free[at:len(c.free):len(c.free)]
}

// minRecordSize is the size of the smallest record: a root owner and no RDATA. It bounds allocations,
// since the header's counts are untrusted.
const minRecordSize = 11

// section reads the prerequisites or the updates.
func (c *copier) section(r *message.Reader, section int) ([]Record, error) {
	list := make([]Record, 0, min(r.Left(section), c.most))
	for {
		var rec message.Record
		more, err := r.Next(section, &rec)
		if err != nil || !more {
			return list, err
		}
		rr := Record{Type: rec.Type, Class: rec.Class, TTL: rec.TTL}
		// RFC 2136 2.4 and 2.5: a record without RDATA refers to an RRset or a name.
		bare := rec.Len == 0 && (rec.Class == wire.ClassANY || rec.Class == wire.ClassNONE)
		if !bare {
			data, err := r.Data(&rec)
			if err != nil {
				return nil, err
			}
			rr.Data = c.keep(data)
		}
		if rr.Class == wire.ClassIN && rr.TTL > wire.MaxTTL && section == message.Updates {
			rr.TTL = 0 // RFC 2181 8
		}
		if string(rec.Owner) != string(c.owner) {
			c.owner = c.keep(rec.Owner)
		}
		rr.Name = c.owner
		list = append(list, rr)
	}
}
