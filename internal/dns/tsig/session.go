package tsig

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/dns/wire"
)

// fudge is the permitted clock skew in seconds, as recommended by RFC 8945 10.
const fudge = 300

// maxMessage is the longest DNS message, in octets (RFC 1035 4.2.2).
const maxMessage = 65535

// Session signs, in order, the responses to a verified request. It is not safe for concurrent use.
type Session struct {
	key *key
	id  uint16
	// mac is the previous MAC in the chain, initially the request's (RFC 8945 5.3.1).
	mac []byte
	// messages counts the messages signed so far.
	messages int

	fault Fault // 0 if the request was valid
	// These fields hold the request's MAC, signing time and permitted clock skew.
	requestMAC []byte
	signed     uint64
	fudge      uint16
}

// Key returns the signing key's name in lower-case presentation form, with the trailing dot.
func (s *Session) Key() string { return s.key.text }

// Request returns the request's MAC, which identifies it uniquely, and its signing time in Unix
// seconds.
func (s *Session) Request() (mac []byte, signed uint64) { return s.requestMAC, s.signed }

// OriginalID returns the message ID that the request was signed with. A forwarder may have changed it.
func (s *Session) OriginalID() uint16 { return s.id }

// Sees returns the result of Key.Sees if the request was validly signed, and false otherwise.
func (s *Session) Sees(apex []byte) (stored, steering bool) {
	if s.fault != 0 || s.key.sees == nil {
		return false, false
	}
	return s.key.sees(apex)
}

// Size returns the number of octets that Sign appends.
func (s *Session) Size() int {
	n := len(s.key.name) + 10 + len(s.key.alg.name) + 16 + s.key.alg.size
	if s.fault == BadTime {
		n += 6
	}
	return n
}

// Sign appends a TSIG of Size octets to a response and increments ARCOUNT. Sign all messages of a
// response in order with the same Session. The result reuses msg's memory if it has the capacity.
// Sign fails if msg is not a DNS message or would become too long.
func (s *Session) Sign(msg []byte, now time.Time) ([]byte, error) {
	return s.sign(msg, now, s.digest)
}

// sign implements Sign with either the request or the response digest.
func (s *Session) sign(msg []byte, now time.Time, digest func(msg []byte, rr *dns.TSIG) []byte) ([]byte, error) {
	if len(msg) < wire.HeaderLen || len(msg)+s.Size() > maxMessage {
		return nil, fmt.Errorf("cannot sign the message: invalid size (%d bytes)", len(msg))
	}
	count := binary.BigEndian.Uint16(msg[atARCount:])
	if count == 0xffff {
		return nil, errors.New("cannot sign a message with 65535 additional records")
	}
	rr := s.unsigned(now)
	mac := digest(msg, rr)
	rr.MACSize, rr.MAC = uint16(len(mac)), hex.EncodeToString(mac)
	out, err := appendRecord(msg, rr, s.Size())
	if err != nil {
		return nil, err
	}
	binary.BigEndian.PutUint16(out[atARCount:], count+1)
	s.mac = mac
	s.messages++
	return out, nil
}

// unsigned returns the next message's TSIG without its MAC.
func (s *Session) unsigned(now time.Time) *dns.TSIG {
	rr := &dns.TSIG{
		Hdr:        dns.RR_Header{Name: s.key.text, Rrtype: dns.TypeTSIG, Class: dns.ClassANY},
		Algorithm:  wire.NameString(s.key.alg.name),
		TimeSigned: seconds(now), Fudge: fudge, OrigId: s.id, Error: s.fault.Code(),
	}
	if s.fault == BadTime {
		// RFC 8945 5.2.3: echo the client's times and put the server's time in Other Data.
		rr.TimeSigned, rr.Fudge = s.signed, s.fudge
		rr.OtherData, rr.OtherLen = hex.EncodeToString(append48(nil, seconds(now))), 6
	}
	return rr
}

// digest returns the MAC over the previous MAC, the message and the TSIG variables. After the first
// message, the only variables included are the timers (RFC 8945 5.3 and 5.3.1).
func (s *Session) digest(msg []byte, rr *dns.TSIG) []byte {
	vars := timers(rr)
	if s.messages == 0 {
		other, _ := hex.DecodeString(rr.OtherData) // always valid; s.unsigned encoded it
		vars = variables(s.key.name, s.key.alg.name, rr, other)
	}
	// RFC 8945 4.3.1: sign the original ID, even if a forwarder changed it.
	id := binary.BigEndian.AppendUint16(nil, s.id)
	return s.key.mac(length(s.mac), s.mac, id, msg[2:], vars)
}

// appendRecord appends a record of size octets to msg.
func appendRecord(msg []byte, rr dns.RR, size int) ([]byte, error) {
	n := len(msg)
	msg = slices.Grow(msg, size)
	end, err := dns.PackRR(rr, msg[:n+size], n, nil, false)
	if err != nil {
		return nil, err
	}
	return msg[:end], nil
}
