package querylog

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"testing"
	"time"
	"unicode"

	tap "github.com/dnstap/golang-dnstap"
	framestream "github.com/farsightsec/golang-framestream"
	"github.com/miekg/dns"
	"google.golang.org/protobuf/proto"

	"geodns/internal/base/lists"
	"geodns/tests/harness/suite"
)

var noon = time.Date(2026, 11, 20, 12, 0, 0, 0, time.UTC)

// logged describes an entry, which the dnstap library encodes.
type logged struct {
	source, subnet, name, extra string
	second                      int
	kind                        tap.Message_Type
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func (l logged) frame() []byte {
	m := new(dns.Msg).SetQuestion(l.name, dns.TypeA).SetEdns0(1232, false)
	if p, err := netip.ParsePrefix(l.subnet); err == nil {
		ecs := &dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: 1, SourceNetmask: uint8(p.Bits()), Address: p.Addr().AsSlice()}
		if p.Addr().Is6() {
			ecs.Family = 2
		}
		m.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_COOKIE{Code: dns.EDNS0COOKIE, Cookie: "0102030405060708"}, ecs}
	}
	sec := uint64(noon.Unix()) + uint64(l.second)
	e := &tap.Message{Type: &l.kind, QueryAddress: netip.MustParseAddr(l.source).AsSlice(), SocketProtocol: tap.SocketProtocol_UDP.Enum()}
	if l.kind == 0 {
		l.kind = tap.Message_AUTH_RESPONSE
	}
	if l.kind%2 == 1 {
		e.QueryTimeSec, e.QueryMessage = &sec, must(m.Pack())
	} else {
		m.Response, m.Compress = true, true
		m.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: l.name, Rrtype: dns.TypeA, Class: 1}, A: []byte{192, 0, 2, 1}}}
		e.ResponseTimeSec, e.ResponseTimeNsec, e.ResponseMessage, e.QueryZone = &sec, new(uint32(5e6)), must(m.Pack()), []byte("\x07Example\x00")
	}
	return must(proto.Marshal(&tap.Dnstap{Type: tap.Dnstap_MESSAGE.Enum(), Identity: []byte("ns1"), Extra: []byte(l.extra), Message: e}))
}

func stream(frames ...[]byte) []byte {
	var b bytes.Buffer
	w := must(framestream.NewWriter(&b, &framestream.WriterOptions{ContentTypes: [][]byte{tap.FSContentType}}))
	for _, f := range frames {
		must(w.WriteFrame(f))
	}
	must(0, w.Close())
	return b.Bytes()
}

func file(list ...logged) []byte {
	var frames [][]byte
	for _, l := range list {
		frames = append(frames, l.frame())
	}
	return stream(frames...)
}

func lines(t testing.TB, r *Reader) (list []string) {
	t.Helper()
	for {
		e, err := r.Next()
		if err == io.EOF {
			return list
		} else if err != nil {
			t.Fatal(err)
		}
		record := e.Record()
		record.Time = record.Time.UTC()
		list = append(list, record.String())
	}
}

var samples = []logged{
	{source: "198.51.100.7", subnet: "203.0.113.0/24", name: "WWW.example.", extra: "site=ams policy=nearest map=world located=subnet skipped=fra:down,2001:db8::a:drained"},
	{source: "2001:db8::", subnet: "2001:db8:1::/48", name: "www.example.", second: 1, extra: "site=fra policy=nearest located=source sample=10 mask=48"},
	{source: "::ffff:192.0.2.9", subnet: "0.0.0.0/0", name: `\027[2J\010$\(x\).example.`, second: 2, extra: "site=\x1b[31m stage=held"},
}

func TestEntries(t *testing.T) {
	data := file(samples...)
	if !Detect(bufio.NewReader(bytes.NewReader(data))) || Detect(bufio.NewReader(strings.NewReader("192.0.2.1 www.example A\n"))) {
		t.Error("Detect rejected dnstap, or accepted a text log")
	}
	got := lines(t, NewReader(bytes.NewReader(append(data, data...)), "q"))
	want := []string{
		"2026-11-20T12:00:00.005Z 198.51.100.7 for 203.0.113.0/24 www.example. A -> 192.0.2.1 site ams [policy nearest with map world, by client subnet; skipped fra (down), 2001:db8::a (drained)]",
		"2026-11-20T12:00:01.005Z 2001:db8::/48 for 2001:db8:1::/48 www.example. A -> 192.0.2.1 site fra [policy nearest, by source address; first choice]",
	}
	if len(got) != 6 || got[0] != want[0] || got[4] != want[1] || !strings.Contains(got[2], ` 192.0.2.9 \027`) || strings.ContainsFunc(got[2], unicode.IsControl) {
		t.Errorf("read the entries\n%s\nwant 6 without control characters, including %q", strings.Join(got, "\n"), want)
	}
}

// Other servers log queries, responses or both, and their own traffic too.
func TestOneEntryPerQuery(t *testing.T) {
	of := func(kind tap.Message_Type) logged { return logged{source: "192.0.2.1", name: "a.", kind: kind} }
	q, r, own := of(tap.Message_AUTH_QUERY), of(tap.Message_AUTH_RESPONSE), of(tap.Message_RESOLVER_RESPONSE)
	for i, list := range [][]logged{{q, q, r, own, r}, {q, own, q}, {r, of(tap.Message_CLIENT_RESPONSE)}} {
		if got := lines(t, NewReader(bytes.NewReader(file(list...)), "q")); len(got) != 2 {
			t.Errorf("log %d has the entries %q, want 2", i, got)
		}
	}
}

// A file can be cut at any byte, and the rest can arrive later.
func TestCutAndGrowing(t *testing.T) {
	data := file(samples...)
	want := fmt.Sprint(lines(t, NewReader(bytes.NewReader(data), "q")))
	whole := 0
	for n := range data {
		in := bytes.NewBuffer(bytes.Clone(data[:n]))
		r := NewReader(in, "q")
		got := lines(t, r)
		if !r.Cut {
			whole++
		}
		in.Write(data[n:])
		if got = append(got, lines(t, r)...); fmt.Sprint(got) != want || r.Cut || r.Skipped > 0 {
			t.Fatalf("reading on after a cut at %d gave %q (skipped: %q), want %s", n, got, r.Why, want)
		}
	}
	if whole != 2+len(samples) {
		t.Errorf("%d cuts count as the end of a frame, want %d", whole, 2+len(samples))
	}
}

func TestDamage(t *testing.T) {
	good := samples[0].frame()
	data := stream(good, []byte("\xff\xff"), good)
	r := NewReader(bytes.NewReader(data), "q")
	if got := lines(t, r); len(got) != 2 || r.Why != fmt.Sprint("q: invalid entry at byte ", len(start)+4+len(good)) {
		t.Errorf("read %q with the warning %q, want 2 entries and the offset of the invalid one", got, r.Why)
	}
	for _, tail := range []string{strings.Repeat("\x00", 99), "text that was appended"} {
		r = NewReader(strings.NewReader(string(stream(good))+tail), "q")
		if got := lines(t, r); len(got) != 1 || !strings.Contains(r.Why, "damaged at byte") {
			t.Errorf("read %q with the warning %q, want 1 entry and the offset of the damage", got, r.Why)
		}
	}
	if _, err := NewReader(strings.NewReader("client 192.0.2.1"), "q").Next(); err == nil || !strings.Contains(err.Error(), "not a dnstap file") {
		t.Error(err)
	}
}

func TestTally(t *testing.T) {
	for by, want := range map[string]string{
		"names": "[{www.example. 11}]", "zones": "[{example. 12}]", "networks": "[{2001:db8::/48 10}]", "countries": "[{ 10}]",
	} {
		tally := NewTally(by, func(e *Entry) string { return map[bool]string{true: "DE"}[e.Client().Addr().Is4()] })
		r := NewReader(bytes.NewReader(file(samples...)), "q")
		for range samples {
			tally.Add(must(r.Next()))
		}
		top := tally.Top(1)
		rows := lists.Map(top.Rows, func(r Row) string { return fmt.Sprintf("{%s %d}", r.Key, r.Queries) })
		if fmt.Sprint(rows) != want || top.Queries != 12 || !top.Sampled {
			t.Errorf("Top by %s = %+v, want %s out of 12 sampled queries", by, top, want)
		}
	}
}

func TestTallyUnderRandomNames(t *testing.T) {
	suite.Slow(t)
	tally, frequent := NewTally("names", nil), uint64(0)
	e := Entry{Weight: 1}
	for i := range maxKeys + maxKeys/4 {
		if e.Name = append(e.Name[:0], 3, byte(i), byte(i>>8), byte(i>>16), 0); i%1000 == 0 {
			e.Name, frequent = append(e.Name[:0], 1, 'a', 0), frequent+1
		}
		tally.Add(&e)
	}
	if top := tally.Top(1); top.Rows[0] != (Row{Key: "a.", Queries: frequent}) || top.Undercount != 1 || top.More >= maxKeys {
		t.Errorf("Top after a flood of names = %+v, want a. with its full count, an undercount of 1 and fewer than maxKeys rows", top)
	}
}

func FuzzReader(f *testing.F) {
	for _, l := range append([]logged{{source: "192.0.2.1", name: ".", kind: tap.Message_AUTH_QUERY}}, samples...) {
		f.Add(l.frame())
		f.Add(file(l)[len(start):])
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		// The data is tried as frames and as an entry.
		for _, in := range [][]byte{append([]byte(start), data...), stream(append(data[:len(data):len(data)], "\x78\x01"...))} {
			r := NewReader(bytes.NewReader(in), "q")
			for e, err := r.Next(); err == nil; e, err = r.Next() {
				record := e.Record()
				if _, err := json.Marshal(record); err != nil || strings.ContainsFunc(record.String(), unicode.IsControl) || !e.Client().IsValid() {
					t.Fatalf("decoded %q (JSON error %v), want printable text and a valid client", record.String(), err)
				}
			}
		}
	})
}
