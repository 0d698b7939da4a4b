package fetch

import (
	"geodns/internal/dns/message"
	"geodns/internal/dns/wire"
)

// optExpire is the code of the EDNS EXPIRE option (RFC 7314).
const optExpire = 9

// reader parses a primary's response messages.
type reader struct{ message.Reader }

// open starts reading msg and checks that it is a response to the query with this ID.
func (r *reader) open(msg []byte, id uint16) error {
	if err := r.Open(msg); err != nil {
		return err
	}
	switch {
	case r.ID() != id:
		return broken("the response has ID %d, expected %d", r.ID(), id)
	case r.Flags()&message.FlagQR == 0:
		return broken("received a query instead of a response")
	case r.Opcode() != wire.OpcodeQuery:
		return broken("the response has opcode %d, expected QUERY", r.Opcode())
	}
	return nil
}

// question checks that the question section matches the query or is empty (RFC 5936 2.2.1 and
// 2.2.2). apex is in lower case.
func (r *reader) question(apex wire.Domain, t wire.Type) error {
	switch n := r.Questions(); {
	case n == 0:
		return nil
	case n > 1:
		return broken("the response has %d questions, expected 1", n)
	}
	q, err := r.Question()
	switch {
	case err != nil:
		return err
	case wire.Domain(q.Name) != apex:
		return broken("the response is for the wrong name: %s", wire.NameString(q.Name))
	case q.Type != t:
		return broken("the response is for type %s, expected %s", wire.TypeString(q.Type), wire.TypeString(t))
	case q.Class != wire.ClassIN:
		return broken("the response is for class %d, expected IN", q.Class)
	}
	return nil
}

// next reads the next record of the answer section; more is false at its end.
func (r *reader) next(rr *wire.RR) (more bool, err error) {
	var rec message.Record
	if more, err = r.Next(message.Answer, &rec); err != nil || !more {
		return false, err
	}
	if rec.Class != wire.ClassIN {
		return false, broken("received a record of class %d at %s, expected IN", rec.Class, wire.NameString(rec.Owner))
	}
	rr.Owner = rec.Owner
	rr.Type = rec.Type
	rr.TTL = rec.TTL
	if rr.TTL > wire.MaxTTL {
		rr.TTL = 0 // RFC 2181 8: treat a TTL with the top bit set as zero
	}
	rr.Data, err = r.Data(&rec)
	return err == nil, err
}
