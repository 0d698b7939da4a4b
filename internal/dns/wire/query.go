package wire

// HeaderLen is the length of the header of a DNS message, in octets.
const HeaderLen = 12

// Header flag bits (RFC 1035 4.1.1, RFC 4035 3.2).
const (
	flagQR = 1 << 15
	flagAA = 1 << 10
	flagTC = 1 << 9
	flagRD = 1 << 8
)

// Action is the action to take on a parsed message.
type Action uint8

const (
	// Drop means that no response is sent.
	Drop Action = iota
	// Reject means that the response carries Query.Rcode and echoes any question and EDNS. The name
	// is not looked up.
	Reject
	// Accept means that the request is well formed.
	Accept
)

// Query is a parsed request. It is reused, so its arrays are valid only up to their length fields.
type Query struct {
	ID     uint16
	Opcode uint8
	RD     bool
	Type   Type
	Class  uint16

	// Rcode is the response code for a rejected message.
	Rcode Rcode
	// QuestionLen is the length of the question at offset HeaderLen. It is 0 if there is no
	// readable question to echo.
	QuestionLen int

	// Name is the query name.
	Name Name

	EDNS EDNS
	// TSIG is the offset of the TSIG record in the message, 0 if there is none
	// (RFC 8945).
	TSIG int
}

// SetQuestion sets q to a plain query, for tools that call the resolver directly. It reports
// whether name is valid.
func (q *Query) SetQuestion(name []byte, t Type, class uint16) bool {
	q.ID = 0
	q.Opcode = OpcodeQuery
	q.RD = false
	q.Rcode = RcodeNoError
	q.TSIG = 0
	q.EDNS = EDNS{}
	q.Type, q.Class = t, class
	q.QuestionLen = len(name) + 4
	return q.Name.Set(name)
}

// Parse parses a request. tcp specifies the transport, because some EDNS options are ignored over
// UDP. Parse returns Accept only if the whole message is well formed.
func (q *Query) Parse(msg []byte, tcp bool) Action {
	if len(msg) < HeaderLen {
		return Drop
	}
	flags := be16(msg, 2)
	if flags&flagQR != 0 {
		return Drop // Responding to a response could loop forever.
	}
	q.ID = be16(msg, 0)
	q.Opcode = uint8(flags >> 11 & 15)
	q.RD = flags&flagRD != 0
	q.Rcode = RcodeNoError
	q.QuestionLen = 0
	q.Name.NLabels, q.Name.Len = 0, 0
	q.TSIG = 0
	q.EDNS = EDNS{}

	qdcount := be16(msg, 4)
	at := HeaderLen
	if qdcount == 1 {
		at = q.parseQuestion(msg)
	}
	switch q.Opcode {
	case OpcodeQuery, OpcodeNotify, OpcodeUpdate:
	default:
		// Other opcodes may use a different format (RFC 8490 5.4). Look only for an OPT, because a
		// request with an OPT must get one in the response (RFC 6891 6.1.1).
		if at == 0 || qdcount > 1 || q.parseRecords(msg, at, tcp) != RcodeNoError {
			q.EDNS, q.TSIG = EDNS{}, 0
		}
		return q.reject(RcodeNotImp)
	}
	if at == 0 || qdcount > 1 {
		return q.reject(RcodeFormErr)
	}
	if r := q.parseRecords(msg, at, tcp); r != RcodeNoError {
		return q.reject(r)
	}
	if qdcount == 0 {
		// RFC 7873 5.4: a query with a COOKIE and no question requests a server cookie. Any other
		// request without a question is malformed.
		if q.EDNS.Cookie == nil || q.Opcode != OpcodeQuery {
			return q.reject(RcodeFormErr)
		}
		return q.reject(RcodeNoError)
	}
	return Accept
}

func (q *Query) reject(r Rcode) Action {
	q.Rcode = r
	return Reject
}

// parseQuestion parses the question and returns its end offset. It returns 0 if the question is
// truncated, or if the name is too long, has an unknown label type or is compressed (there is no
// earlier name to point to).
func (q *Query) parseQuestion(msg []byte) int {
	at, n := HeaderLen, 0
	for {
		if at >= len(msg) {
			return 0
		}
		l := int(msg[at])
		if l == 0 {
			break
		}
		end := at + 1 + l
		// MaxName includes the root octet.
		if l > MaxLabel || end >= len(msg) || end-HeaderLen >= MaxName {
			return 0
		}
		q.Name.Labels[n] = uint8(at - HeaderLen)
		n++
		at = end
	}
	if at+5 > len(msg) {
		return 0
	}
	q.Name.Len = at - HeaderLen + 1
	copyLower(q.Name.Buf[:], msg[HeaderLen:at+1])
	q.Name.Labels[n] = uint8(at - HeaderLen)
	q.Name.NLabels = n
	q.Type = be16(msg, at+1)
	q.Class = be16(msg, at+3)
	q.QuestionLen = q.Name.Len + 4
	return at + 5
}

// parseRecords reads OPT and TSIG from the records after the question, and skips the others.
func (q *Query) parseRecords(msg []byte, at int, tcp bool) Rcode {
	other := int(be16(msg, 6)) + int(be16(msg, 8))
	total := other + int(be16(msg, 10))
	opt := 0
	for i := 0; i < total; i++ {
		start := at
		at = SkipName(msg, at)
		if at == 0 || at+10 > len(msg) {
			return RcodeFormErr
		}
		typ := be16(msg, at)
		end := at + 10 + int(be16(msg, at+8))
		if end > len(msg) {
			return RcodeFormErr
		}
		switch typ {
		case TypeOPT:
			// RFC 6891 6.1.1: only one OPT is allowed. It must be in the additional section and
			// owned by the root.
			if opt != 0 || i < other || msg[start] != 0 {
				return RcodeFormErr
			}
			opt = at
		case TypeTSIG:
			// RFC 8945 5.1: TSIG must be the last record in the additional section.
			if i < other || i != total-1 || be16(msg, at+2) != ClassANY {
				return RcodeFormErr
			}
			q.TSIG = start
		}
		at = end
	}
	if at != len(msg) {
		return RcodeFormErr
	}
	if opt != 0 {
		return q.EDNS.parse(msg, opt, tcp)
	}
	return RcodeNoError
}

// SkipName returns the end of the possibly compressed name at msg[at:], or 0 if it is malformed. It
// does not follow pointers.
func SkipName(msg []byte, at int) int {
	for n := 0; at < len(msg) && n < MaxName; {
		l := int(msg[at])
		switch {
		case l == 0:
			return at + 1
		case l >= 0xc0:
			if at+2 > len(msg) {
				return 0
			}
			return at + 2
		case l > MaxLabel:
			return 0
		}
		at += 1 + l
		n += 1 + l
	}
	return 0
}

func be16(b []byte, at int) uint16 { return uint16(b[at])<<8 | uint16(b[at+1]) }

func be32(b []byte, at int) uint32 {
	return uint32(b[at])<<24 | uint32(b[at+1])<<16 | uint32(b[at+2])<<8 | uint32(b[at+3])
}
