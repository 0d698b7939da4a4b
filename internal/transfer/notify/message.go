package notify

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"strconv"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/base/lasting"
	"geodns/internal/dns/tsig"
	"geodns/internal/dns/wire"
)

const (
	// notifyFlags is the header flags word: opcode NOTIFY with the AA bit set (RFC 1996 3.7 and 4).
	notifyFlags = uint16(wire.OpcodeNotify)<<11 | 0x0400
	// maxDatagram is the UDP size that every peer accepts, in octets (RFC 1035 4.2.1).
	maxDatagram = 512
)

// message builds a target's NOTIFY. Retries are identical, so a response to any attempt is valid.
func (n *Notifier) message(t *target) ([]byte, *tsig.Exchange, error) {
	msg, x, err := n.signed(t, true)
	if err == nil && len(msg) > maxDatagram {
		// RFC 1996 3.7: the SOA is a hint, which may be left out.
		return n.signed(t, false)
	}
	return msg, x, err
}

func (n *Notifier) signed(t *target, hint bool) ([]byte, *tsig.Exchange, error) {
	z := t.zone
	msg := make([]byte, 0, maxDatagram)
	msg = binary.BigEndian.AppendUint16(msg, t.flight.id)
	msg = binary.BigEndian.AppendUint16(msg, notifyFlags)
	msg = append(msg, 0, 1, 0, 0, 0, 0, 0, 0)
	msg = append(append(msg, z.apex...), 0, byte(wire.TypeSOA), 0, byte(wire.ClassIN))
	if hint {
		msg[7] = 1
		msg = append(msg, 0xc0, wire.HeaderLen, 0, byte(wire.TypeSOA), 0, byte(wire.ClassIN))
		msg = binary.BigEndian.AppendUint32(msg, z.ttl)
		msg = wire.AppendRecord(msg, []byte(z.soa))
	}
	if t.peer.Value().Key == "" {
		return msg, nil, nil
	}
	return n.o.Settings.Keys().SignRequest(msg, t.peer.Value().Key, t.flight.signed)
}

// receive handles a datagram from an untrusted source.
func (n *Notifier) receive(msg []byte, from netip.AddrPort, now time.Time) {
	if len(msg) < wire.HeaderLen || msg[2]&0xf8 != 0x80|wire.OpcodeNotify<<3 {
		return // not a NOTIFY response
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	t := n.asked[question{from, binary.BigEndian.Uint16(msg)}]
	if t == nil || !t.matches(msg) {
		return
	}
	if t.flight.exchange != nil {
		plain, _, err := t.flight.exchange.Verify(msg, now)
		if err != nil {
			// The response may be forged, so keep waiting for a valid one.
			t.err = err.Error()
			return
		}
		msg = plain
	}
	t.err = ""
	if w := n.windows[from]; w != nil {
		w.timeouts = 0
	}
	if code := int(msg[3] & 15); code != int(wire.RcodeNoError) {
		// RFC 1996 3.6: any response stops the retries.
		what := "the peer returned " + rcode(code)
		if t.first && code == int(wire.RcodeNotAuth) {
			// See Settings.Secondary.
			t.err = what
			n.drop(t)
		} else {
			n.fail(t, now, lasting.Kind("rcode "+strconv.Itoa(code)), what, "")
		}
		return
	}
	t.acked, t.ackedAt = t.zone.serial, stamp(now.UnixNano())
	n.noteSuccess(t)
	n.drop(t)
}

// matches reports whether a response matches this NOTIFY. Some peers omit the question.
func (t *target) matches(msg []byte) bool {
	if binary.BigEndian.Uint16(msg[4:]) == 0 {
		return true
	}
	name := len(t.zone.apex)
	body := msg[wire.HeaderLen:]
	return len(body) >= name+4 && wire.EqualFold(body[:name], []byte(t.zone.apex)) &&
		binary.BigEndian.Uint32(body[name:]) == uint32(wire.TypeSOA)<<16|uint32(wire.ClassIN)
}

// rcode returns an RCODE's name, with a remedy for common ones.
func rcode(code int) string {
	name, ok := dns.RcodeToString[code]
	if !ok {
		name = "RCODE " + strconv.Itoa(code)
	}
	switch wire.Rcode(code) {
	case wire.RcodeRefused, wire.RcodeNotAuth:
		return fmt.Sprintf("%s; configure the peer as a secondary for the zone and allow NOTIFY from this server", name)
	case wire.RcodeNotImp:
		return fmt.Sprintf("%s: it does not support NOTIFY; remove the peer from transfer.notify", name)
	}
	return name
}
