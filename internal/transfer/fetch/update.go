package fetch

import (
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"time"

	"geodns/internal/dns/message"
	"geodns/internal/dns/tsig"
	"geodns/internal/dns/wire"
)

// updateSize is the soft size limit for an update, in octets. It leaves space for one more record
// and the signature.
const updateSize = 48 << 10

// Update sends records to a primary in signed dynamic updates (RFC 2136 2.5.1), over TCP or TLS.
// Each record must be small; see updateSize. Errors have type *Error.
func Update(ctx context.Context, p Primary, apex wire.Domain, records []wire.RR, keys *tsig.Keyring) error {
	for len(records) > 0 {
		msg := question(uint16(rand.Uint32()), apex, wire.TypeSOA)
		msg[2] = byte(wire.OpcodeUpdate) << 3
		for n := uint16(1); len(records) > 0 && len(msg) < updateSize; n++ {
			rr := &records[0]
			msg = binary.BigEndian.AppendUint16(append(msg, rr.Owner...), rr.Type)
			msg = binary.BigEndian.AppendUint16(msg, wire.ClassIN)
			msg = binary.BigEndian.AppendUint32(msg, rr.TTL)
			msg = wire.AppendRecord(msg, rr.Data)
			binary.BigEndian.PutUint16(msg[8:], n) // UPCOUNT
			records = records[1:]
		}
		if err := sendUpdate(ctx, &p, msg, keys); err != nil {
			return withRequest(err, &p, apex, "UPDATE")
		}
	}
	return nil
}

// Exchange sends a finished message over TCP or TLS, and returns the response unchecked.
func Exchange(ctx context.Context, p Primary, msg []byte) ([]byte, error) {
	response, err := roundTrip(ctx, &p, msg)
	if err != nil {
		return nil, errors.New(asError(err).Problem)
	}
	return response, nil
}

func sendUpdate(ctx context.Context, p *Primary, msg []byte, keys *tsig.Keyring) error {
	if p.Key == "" {
		return fault(Local, "set a key for the zone in the \"secondary\" section of geodns.yaml", "no TSIG key configured")
	}
	msg, x, err := sign(keys, p, msg)
	if err != nil {
		return err
	}
	reply, err := roundTrip(ctx, p, msg)
	if err != nil {
		return err
	}
	// The response's MAC covers the request's, so verifying it also matches the response to the
	// request (RFC 8945 4.3.1).
	if reply, _, err = x.Verify(reply, time.Now()); err != nil {
		return signatureError(err)
	}
	var r message.Reader
	if err := r.Open(reply); err != nil || r.Rcode() == wire.RcodeNoError {
		return err
	}
	e := denied(r.Rcode())
	e.Remedy = "check the primary's log"
	return e
}
