package send

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"geodns/internal/dns/tsig"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// Change is the difference between consecutive versions of a zone. Each list includes an SOA, as in
// zone.Changeset. The slices are read only during the callback.
type Change struct {
	From, To uint32 // serials
	Del, Add []wire.RR
}

// Journal provides the change history of zones.
type Journal interface {
	// Changes calls f for each change in order, starting at the given serial. If f returns an
	// error, Changes stops and returns it. Changes fails if the journal has no change from that
	// serial.
	Changes(apex wire.Domain, from uint32, f func(*Change) error) error
}

// Sender answers transfer requests. It is safe for concurrent use.
type Sender struct {
	journal Journal
	now     func() time.Time
	// maxHeld limits the octets buffered for condensing changes.
	maxHeld int
	streams sync.Pool
	digests digestCache
}

// maxHeld is the default for Sender.maxHeld, enough for about 80,000 records.
const maxHeld = 8 << 20

// New returns a Sender. If journal is nil, IXFR falls back to full transfers.
func New(journal Journal) *Sender {
	s := &Sender{journal: journal, now: time.Now, maxHeld: maxHeld}
	s.streams.New = func() any { return new(stream) }
	return s
}

// Request is a well-formed, authorised transfer request.
type Request struct {
	// Message is the raw request and Query is its parsed form. The response mirrors its ID,
	// question, RD bit and use of EDNS.
	Message []byte
	Query   *wire.Query
	// Zone is the version to send.
	Zone *zone.Zone
	// Serial is the client's serial for IXFR; see ClientSerial.
	Serial uint32
	// Foreign is true if the client may have other records under that serial. It then gets the whole zone, unless it
	// verifies the result by a digest.
	Foreign bool
	// Session, if not nil, signs every message (RFC 8945 5.3.1).
	Session *tsig.Session
	// UDP limits the response to the SOA.
	UDP bool
	// MaxSize is the maximum message size in octets, including the signature. The default is 65535
	// for TCP and 512 for UDP.
	MaxSize int
	// Strip omits the hidden records even if the client asks for them. Unasked sends them even if it does not.
	Strip, Unasked bool
	// Editable, if not nil, selects the relative names whose steering records go to a client that does not ask.
	Editable func(rel []byte) bool
	// Omit, if not nil, selects further relative names to leave out. It knows only Zone, so IXFR gets a
	// full transfer.
	Omit func(rel []byte) bool
}

// Kind is the type of response to a transfer request.
type Kind string

// Values of Kind.
const (
	Whole   Kind = "AXFR"    // the whole zone, in response to AXFR or IXFR
	Changes Kind = "IXFR"    // an incremental transfer
	Current Kind = "current" // only the SOA, because the client is up to date
	UseTCP  Kind = "use-tcp" // only the SOA, because changes are sent over TCP (RFC 1995 2)
)

// Outcome summarises a response.
type Outcome struct {
	Kind Kind
	// From is the client's serial, if given. To is the zone's serial.
	From, To uint32
	Records  int // including the opening and closing SOA
	Messages int
	Octets   int // including signatures
	// Why is the reason an IXFR request was not answered incrementally, if any.
	Why string
}

// maxMessage is the longest DNS message, in octets (RFC 1035 4.2.2).
const maxMessage = 65535

// Serve answers a request by passing each message to write. A message is valid only during that
// call. After an error, close the connection so that the client discards any partial transfer. The
// Outcome counts everything written before the error.
func (s *Sender) Serve(req *Request, write func(msg []byte) error) (Outcome, error) {
	t := s.streams.Get().(*stream)
	defer s.release(t)
	t.view = chooseView(req)
	t.digests = &s.digests
	t.begin(req, write, s.now)
	var err error
	switch {
	case req.Query.Type == wire.TypeIXFR:
		err = s.changes(t)
	case req.Query.Type == wire.TypeAXFR && !req.UDP:
		err = t.whole()
	case req.Query.Type == wire.TypeAXFR:
		err = errors.New("AXFR is not defined over UDP (RFC 5936 4.2)")
	default:
		err = fmt.Errorf("internal error: query type %s is not AXFR or IXFR", wire.TypeString(req.Query.Type))
	}
	return t.out, err
}

// release returns a stream to the pool, keeping only its buffers.
func (s *Sender) release(t *stream) {
	t.req = nil
	t.write = nil
	t.now = nil
	t.soa = wire.RR{}
	t.m.names.apex = nil
	t.view = view{}
	s.streams.Put(t)
}

// HasOnlySerial reports whether all other fields of an IXFR request's SOA are empty, as dig leaves them.
func (r *Request) HasOnlySerial() bool {
	var empty [2 + 22]byte // the length and the RDATA: two root names, the serial and four timers
	empty[1] = 22
	binary.BigEndian.PutUint32(empty[4:], r.Serial)
	return bytes.Contains(r.Message, empty[:])
}

// ClientSerial returns the serial of the SOA in an IXFR request's authority section (RFC 1995 3).
func ClientSerial(msg []byte, q *wire.Query) (uint32, error) {
	serial, ok := q.SOASerial(msg)
	if !ok || binary.BigEndian.Uint16(msg[6:]) != 0 || binary.BigEndian.Uint16(msg[8:]) != 1 {
		return 0, errors.New("the IXFR request has no SOA with the client's serial in its authority section (RFC 1995 3)")
	}
	return serial, nil
}
