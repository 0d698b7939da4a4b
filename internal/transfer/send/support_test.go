package send

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"go.uber.org/goleak"

	"geodns/internal/dns/tsig"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// now is the fixed clock for all tests.
var now = time.Unix(1_800_000_000, 0)

// hidden selects the two hidden subtrees that these tests use.
func hidden(rel []byte) bool {
	text := string(rel)
	return strings.HasSuffix(text, "\x05_site") || strings.HasSuffix(text, "\x06_state")
}

// record parses a record.
func record(tb testing.TB, text string) wire.RR {
	tb.Helper()
	rr, err := dns.NewRR(text)
	if err != nil {
		tb.Fatal(err)
	}
	return fromLibrary(tb, rr)
}

func fromLibrary(tb testing.TB, rr dns.RR) wire.RR {
	tb.Helper()
	buf := make([]byte, 70000)
	end, err := dns.PackRR(rr, buf, 0, nil, false)
	if err != nil {
		tb.Fatal(err)
	}
	n := wire.NameLen(buf)
	return wire.RR{
		Owner: wire.AppendLower(nil, buf[:n]), Type: rr.Header().Rrtype,
		TTL: rr.Header().Ttl, Data: bytes.Clone(buf[n+10 : end]),
	}
}

// soaText returns the text of an SOA with the given serial.
func soaText(serial uint32) string {
	return fmt.Sprintf("Example. 300 SOA NS1.example. host.Example. %d 3600 600 604800 60", serial)
}

// compile builds a zone from records.
func compile(tb testing.TB, rrs []wire.RR) *zone.Zone {
	tb.Helper()
	b := zone.NewBuilder()
	for i := range rrs {
		if p := b.Add(&rrs[i]); p != nil && !p.Warning {
			tb.Fatalf("cannot add %s type %d: %v", wire.NameString(rrs[i].Owner), rrs[i].Type, p)
		}
	}
	z, problems := b.Finish()
	if z == nil {
		tb.Fatal(problems)
	}
	return z
}

// texts builds the example. zone from an SOA and the given records.
func texts(tb testing.TB, serial uint32, lines ...string) *zone.Zone {
	tb.Helper()
	rrs := []wire.RR{record(tb, soaText(serial)), record(tb, "example. 300 NS ns1.example.")}
	for _, l := range lines {
		rrs = append(rrs, record(tb, l))
	}
	return compile(tb, rrs)
}

// key identifies a record, including its TTL and the case of its names.
func key(rr *wire.RR) string {
	return fmt.Sprintf("%s %d %d %x", wire.NameString(rr.Owner), rr.TTL, rr.Type, rr.Data)
}

// set returns a zone's records, omitting hidden ones if strip is set.
func set(z *zone.Zone, strip bool) map[string]bool {
	all := map[string]bool{}
	z.Each(func(owner []byte, s *zone.RRset) bool {
		if strip && hidden(owner[:len(owner)-len(z.Apex())]) {
			return true
		}
		for data := range wire.Records(s.Records) {
			all[key(&wire.RR{Owner: owner, Type: s.Type, TTL: s.TTL, Data: data})] = true
		}
		return true
	})
	return all
}

// journal is an in-memory Journal.
type journal struct {
	changes []Change
	broken  error // returned after the changes
}

func (j *journal) Changes(_ wire.Domain, from uint32, f func(*Change) error) error {
	at := slices.IndexFunc(j.changes, func(c Change) bool { return c.From == from })
	if at < 0 {
		return errors.New("the journal begins later")
	}
	for i := at; i < len(j.changes); i++ {
		// The data is valid only during the callback.
		c := Change{From: j.changes[i].From, To: j.changes[i].To, Del: cloned(j.changes[i].Del), Add: cloned(j.changes[i].Add)}
		err := f(&c)
		for _, rr := range append(c.Del, c.Add...) {
			clear(rr.Owner)
			clear(rr.Data)
		}
		if err != nil {
			return err
		}
	}
	return j.broken
}

func cloned(list []wire.RR) []wire.RR {
	out := slices.Clone(list)
	for i := range out {
		out[i].Owner, out[i].Data = bytes.Clone(out[i].Owner), bytes.Clone(out[i].Data)
	}
	return out
}

// asked holds the parameters of a client's request.
type asked struct {
	typ    uint16
	serial uint32
	udp    bool
	strip  bool
	plain  bool // the peer has no strip option, and does not ask for the hidden records
	signed bool
	edns   bool
	size   int
	name   string // query name; defaults to the apex
}

// reply is a received response.
type reply struct {
	out  Outcome
	msgs []*dns.Msg
	rrs  []wire.RR
	size []int
}

func keys(tb testing.TB) *tsig.Keyring {
	tb.Helper()
	r, err := tsig.NewKeyring([]tsig.Key{{Name: "xfer", Algorithm: "hmac-sha256", Secret: []byte("secret")}})
	if err != nil {
		tb.Fatal(err)
	}
	return r
}

// request builds a query and parses it as the server would.
func request(tb testing.TB, z *zone.Zone, a asked) (*Request, *tsig.Exchange) {
	tb.Helper()
	m := new(dns.Msg)
	name := a.name
	if name == "" {
		name = wire.NameString(z.Apex())
	}
	m.SetQuestion(name, a.typ)
	m.Id, m.RecursionDesired = 0x1234, true
	if a.typ == dns.TypeIXFR {
		soa, _ := dns.NewRR(fmt.Sprintf("%s 0 SOA . . %d 0 0 0 0", name, a.serial))
		m.Ns = []dns.RR{soa}
	}
	if a.edns {
		m.SetEdns0(4096, true)
	}
	msg, err := m.Pack()
	if err != nil {
		tb.Fatal(err)
	}
	req := &Request{Zone: z, UDP: a.udp, Strip: a.strip, Unasked: !a.strip && !a.plain, MaxSize: a.size, Query: new(wire.Query)}
	var x *tsig.Exchange
	if a.signed {
		if msg, x, err = keys(tb).SignRequest(msg, "xfer.", now); err != nil {
			tb.Fatal(err)
		}
		if req.Session, err = keys(tb).Verify(msg, now); err != nil {
			tb.Fatal(err)
		}
	}
	if v := req.Query.Parse(msg, !a.udp); v != wire.Accept {
		tb.Fatalf("the question is not well-formed: %v", v)
	}
	if a.typ == dns.TypeIXFR {
		if req.Serial, err = ClientSerial(msg, req.Query); err != nil || req.Serial != a.serial {
			tb.Fatalf("the client's serial is read as %d, want %d: %v", req.Serial, a.serial, err)
		}
	}
	req.Message = msg
	return req, x
}

// newSender returns a Sender that uses the fixed test clock.
func newSender(j Journal) *Sender {
	s := New(j)
	s.now = func() time.Time { return now }
	return s
}

// transfer runs a transfer, validates the response format and returns the records.
func transfer(tb testing.TB, s *Sender, z *zone.Zone, a asked) reply {
	tb.Helper()
	req, x := request(tb, z, a)
	var r reply
	octets := 0
	out, err := s.Serve(req, func(msg []byte) error {
		r.size = append(r.size, len(msg))
		octets += len(msg)
		if most := cmpOr(a.size, map[bool]int{true: 512, false: 65535}[a.udp]); len(msg) > most {
			tb.Errorf("a message has %d octets, at most %d are allowed", len(msg), most)
		}
		msg = bytes.Clone(msg)
		if x != nil {
			var err error
			var signed bool
			if msg, signed, err = x.Verify(msg, now); err != nil || !signed {
				tb.Errorf("message %d: signed %v, %v; want a valid signature", len(r.msgs), signed, err)
			}
		}
		r.read(tb, msg, req)
		return nil
	})
	if err != nil {
		tb.Fatal(err)
	}
	if x != nil {
		if err := x.Finish(); err != nil {
			tb.Error(err)
		}
	}
	r.out = out
	if out.Messages != len(r.msgs) || out.Octets != octets || out.Records != len(r.rrs) || out.To != z.Serial() {
		tb.Errorf("Serve reports %+v, but the client got %d messages, %d octets and %d records", out, len(r.msgs), octets, len(r.rrs))
	}
	return r
}

func cmpOr(a, b int) int {
	if a != 0 {
		return a
	}
	return b
}

// read parses a message with miekg/dns and validates its format.
func (r *reply) read(tb testing.TB, msg []byte, req *Request) {
	tb.Helper()
	first := len(r.msgs) == 0
	m := new(dns.Msg)
	if err := m.Unpack(msg); err != nil {
		tb.Fatalf("message %d cannot be read: %v", len(r.msgs), err)
	}
	r.msgs = append(r.msgs, m)
	if m.Id != 0x1234 || !m.Response || !m.Authoritative || m.Truncated || !m.RecursionDesired || m.Rcode != 0 || len(m.Ns) > 0 {
		tb.Errorf("message %d has the header %+v", len(r.msgs), m.MsgHdr)
	}
	question := req.Message[wire.HeaderLen : wire.HeaderLen+req.Query.QuestionLen]
	if first != (len(m.Question) == 1) || first && !bytes.Equal(msg[wire.HeaderLen:wire.HeaderLen+len(question)], question) {
		tb.Errorf("message %d has the question %v", len(r.msgs), m.Question)
	}
	if opt := m.IsEdns0(); (opt != nil) != (first && req.Query.EDNS.Present) || opt != nil && (!opt.Do() || opt.UDPSize() != udpPayload) {
		tb.Errorf("message %d has the OPT %v", len(r.msgs), opt)
	}
	for _, rr := range m.Answer {
		if rr.Header().Class != dns.ClassINET {
			tb.Errorf("the record %v does not have class IN", rr)
		}
		r.rrs = append(r.rrs, fromLibrary(tb, rr))
	}
}

// apply applies the response to have, like a strict client, and returns the result. have may be
// empty.
func (r *reply) apply(have map[string]bool) (map[string]bool, error) {
	rrs := r.rrs
	soa := func(i int) bool { return i < len(rrs) && rrs[i].Type == wire.TypeSOA }
	switch {
	case !soa(0) || !soa(len(rrs)-1) || key(&rrs[0]) != key(&rrs[len(rrs)-1]):
		return nil, errors.New("the answer is not between two equal SOAs")
	case len(rrs) == 1:
		return have, nil
	case !soa(1):
		got := map[string]bool{}
		for i := range rrs[:len(rrs)-1] {
			if k := key(&rrs[i]); got[k] {
				return nil, fmt.Errorf("%s comes twice", k)
			}
			got[key(&rrs[i])] = true
		}
		return got, nil
	}
	got, adding := maps.Clone(have), false
	for i := 1; i < len(rrs)-1; i++ {
		k := key(&rrs[i])
		adding = adding != (soa(i) && i > 1)
		if got[k] == adding {
			return nil, fmt.Errorf("%s comes %v, and the client has it: %v", k, adding, got[k])
		}
		if adding {
			got[k] = true
		} else {
			delete(got, k)
		}
	}
	return got, nil
}

// same fails the test if two sets of records differ.
func same(tb interface{ Fatalf(string, ...any) }, got, want map[string]bool) {
	for k := range want {
		if !got[k] {
			tb.Fatalf("the client's copy lacks %s", k)
		}
	}
	for k := range got {
		if !want[k] {
			tb.Fatalf("the client's copy has the extra record %s", k)
		}
	}
}
