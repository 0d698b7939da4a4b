package xdp

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"slices"
	"testing"
	"testing/fstest"
)

// naiveSum is the Internet checksum's sum, one octet at a time.
func naiveSum(parts ...[]byte) uint16 {
	s := 0
	for i, octet := range slices.Concat(parts...) {
		s += int(octet) << (8 * (1 - i%2))
		s = s&0xffff + s>>16
	}
	return uint16(s)
}

// sample returns a frame with correct checksums and 13 octets of data, with room for a reply.
func sample(v4, tagged bool) []byte {
	link, ip, size := "020000000002020000000001", "86dd6000000000151140"+"20010db8000000000000000000000001"+"20010db8000000000000000000000002", 32
	if v4 {
		ip, size = "0800450000290000400001110000"+"c0000201"+"c0000202", 8
	}
	if tagged {
		link += "81000007"
	}
	b, _ := hex.DecodeString(link + ip + "3039003500150000" + hex.EncodeToString([]byte("thirteen long")))
	udp := len(b) - 21
	if v4 {
		binary.BigEndian.PutUint16(b[udp-10:], ^naiveSum(b[udp-20:udp]))
	}
	binary.BigEndian.PutUint16(b[udp+6:], ^naiveSum([]byte{0, 17, 0, 21}, b[udp-size:]))
	return append(make([]byte, 0, FrameSize), b...)
}

func TestParse(t *testing.T) {
	setCheck := func(value func(b []byte) uint16) func([]byte) []byte {
		return func(b []byte) []byte {
			binary.BigEndian.PutUint16(b[len(b)-15:], value(b))
			return b
		}
	}
	flip := func(at int) func([]byte) []byte {
		return func(b []byte) []byte {
			b[(at+len(b))%len(b)] ^= 1
			return b
		}
	}
	for name, c := range map[string]struct {
		v4, ok bool
		change func([]byte) []byte
	}{
		"padded":             {true, true, func(b []byte) []byte { return append(b, 1, 2, 3, 4, 5) }},
		"no checksum":        {true, true, setCheck(func([]byte) uint16 { return 0 })},
		"no checksum, IPv6":  {false, false, setCheck(func([]byte) uint16 { return 0 })},
		"offloaded checksum": {true, true, setCheck(func(b []byte) uint16 { return naiveSum([]byte{0, 17, 0, 21}, b[26:34]) })},
		"damaged data":       {true, false, flip(-1)},
		"damaged data, IPv6": {false, false, flip(-1)},
		"damaged TTL":        {true, false, flip(22)},
		"cut":                {true, false, func(b []byte) []byte { return b[:len(b)-1] }},
		"cut, IPv6":          {false, false, func(b []byte) []byte { return b[:len(b)-1] }},
	} {
		var d Datagram
		if ok := d.Parse(c.change(sample(c.v4, false))); ok != c.ok || ok && string(d.Payload()) != "thirteen long" {
			t.Errorf("%s: accepted: %t", name, ok)
		}
	}
}

func TestReplyFitsTheMTU(t *testing.T) {
	for _, c := range []struct {
		v4        bool
		mtu, most int
	}{{true, 1500, 1472}, {true, 9000, 1472}, {true, 1000, 972}, {false, 1500, 1232}} {
		var d Datagram
		frame := sample(c.v4, true)
		if !d.Parse(frame) || d.Reply(make([]byte, c.most+1), c.mtu, 0) != 0 || !bytes.Equal(frame, sample(c.v4, true)) {
			t.Errorf("%+v: one more octet was accepted, or changed the frame", c)
		}
		if d.Reply(make([]byte, c.most), c.mtu, 0) == 0 {
			t.Errorf("%+v: refused", c)
		}
	}
}

// Whatever is parsed gets a valid reply in the opposite direction, on the same VLAN.
func FuzzFrame(f *testing.F) {
	for i := range 4 {
		f.Add(sample(i&1 == 0, i&2 == 0), bytes.Repeat([]byte{0xff}, 97*i))
	}
	f.Fuzz(func(t *testing.T, frame, payload []byte) {
		var query, d, reply Datagram
		if !query.Parse(slices.Clip(frame)) {
			return
		}
		room := append(make([]byte, 0, len(frame)+FrameSize), frame...)
		d.Parse(room)
		n := d.Reply(payload, maxMTU, 7)
		if n == 0 {
			if len(payload) <= 1232 {
				t.Fatal("no reply")
			}
			return
		}
		if room = room[:n]; !reply.Parse(room) || !bytes.Equal(reply.Payload(), payload) {
			t.Fatalf("invalid reply %x", room)
		}
		udp := room[reply.udp:]
		if naiveSum([]byte{0, 17}, udp[4:6], reply.addresses(), udp) != 0xffff || reply.V4() && naiveSum(room[reply.ip:reply.udp]) != 0xffff {
			t.Fatalf("wrong checksum in %x", room)
		}
		same := func(a, b func() ([]byte, uint16)) bool {
			ipA, portA := a()
			ipB, portB := b()
			return bytes.Equal(ipA, ipB) && portA == portB
		}
		if !same(query.Source, reply.Destination) || !same(query.Destination, reply.Source) ||
			!bytes.Equal(room[:reply.ip], slices.Concat(frame[6:12], frame[:6], frame[12:query.ip])) {
			t.Fatalf("%x is not addressed to the sender of %x", room, frame)
		}
	})
}

func TestHasVLANs(t *testing.T) {
	class := fstest.MapFS{
		"eth0/upper_bond0": {}, "bond0/uevent": {Data: []byte("DEVTYPE=bond\n")},
		"bond0/upper_bond0.7": {}, "bond0.7/uevent": {Data: []byte("DEVTYPE=vlan\nINTERFACE=bond0.7\n")},
		"eth1/upper_br0": {}, "br0/uevent": {Data: []byte("DEVTYPE=bridge\n")},
	}
	for name, want := range map[string]bool{"eth0": true, "bond0": true, "bond0.7": false, "eth1": false} {
		if hasVLANs(class, name) != want {
			t.Errorf("%s: want %t", name, want)
		}
	}
}
