package send

import (
	"bytes"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/miekg/dns"
	"golang.org/x/net/dns/dnsmessage"

	"geodns/internal/dns/wire"
	"geodns/tests/harness/suite"
)

// When one-letter labels overflow the compression table, names stay correct and existing entries
// are still used.
func TestTableOfNamesFull(t *testing.T) {
	m := new(message)
	m.names.apex = []byte("\x07example\x00")
	m.begin(nil, maxMessage, 0)
	var want []string
	for _, c := range "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz01234567" {
		want = append(want, strings.Repeat(string(c)+".", 100)+"example.")
		owner := []byte(strings.Repeat("\x01"+string(c), 100) + "\x07example\x00")
		if !m.add(owner, wire.TypeA, 60, []byte{192, 0, 2, 1}) {
			t.Fatal("the message has no room for the record")
		}
	}
	if m.names.used < tableMaxUsed {
		t.Fatalf("%d labels do not fill the table", m.names.used)
	}
	m.buf[7] = byte(m.records)
	before := len(m.buf)
	if owner := []byte(strings.Repeat("\x01A", 100) + "\x07example\x00"); !m.add(owner, wire.TypeA, 60, []byte{1, 2, 3, 4}) || len(m.buf)-before != 16 {
		t.Errorf("a name that is there already takes %d octets", len(m.buf)-before)
	}
	msg := new(dns.Msg)
	if err := msg.Unpack(m.buf); err != nil {
		t.Fatal(err)
	}
	for i, rr := range msg.Answer[:len(want)] {
		if rr.Header().Name != want[i] {
			t.Fatalf("record %d has the owner %s, want %s", i, rr.Header().Name, want[i])
		}
	}
}

// RDATA that is malformed for its type is sent verbatim.
func TestRDATAThatIsNone(t *testing.T) {
	for _, typ := range []wire.Type{wire.TypeNS, wire.TypeMX, wire.TypeSOA} {
		for _, data := range [][]byte{{}, {1}, {0, 10}, {0, 10, 64, 1}, {0, 10, 5, 'a'}, {1, 'a', 0, 1, 'b'}, bytes.Repeat([]byte{1, 'a'}, 200)} {
			m := new(message)
			m.begin(nil, maxMessage, 0)
			if !m.add([]byte{0}, typ, 0, data) || !bytes.Equal(m.buf[wire.HeaderLen+11:], data) || int(m.buf[wire.HeaderLen+9])<<8+int(m.buf[wire.HeaderLen+10]) != len(data) {
				t.Errorf("invalid RDATA of type %d, %x, was written as %x, want it unchanged", typ, data, m.buf[wire.HeaderLen:])
			}
		}
	}
}

func TestConcurrent(t *testing.T) {
	suite.Slow(t)
	z := hosts(t, 2000, wire.TypeMX)
	want := set(z, false)
	s := newSender(nil)
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			for range 2 {
				r := transfer(t, s, z, asked{typ: dns.TypeAXFR, signed: true})
				got, err := r.apply(nil)
				if err != nil {
					t.Error(err)
					return
				}
				same(failing{t}, got, want)
			}
		})
	}
	wg.Wait()
}

// failing wraps a testing.T so that other goroutines can fail the test.
type failing struct{ *testing.T }

func (f failing) Fatalf(format string, args ...any) { f.Errorf(format, args...) }

// Names beyond pointer range are written in full and never used as compression targets.
func TestBeyondPointers(t *testing.T) {
	m := new(message)
	m.names.apex = []byte("\x07example\x00")
	m.begin(nil, maxMessage, 0)
	m.limit = m.most // fill the message beyond the usual target size
	var want []wire.RR
	for i := range 4 {
		want = append(want, big(fmt.Sprintf("l%d", i), 5400))
	}
	for i := range 40 {
		owner := fmt.Sprintf("a%d.b%d.example.", i/2, i/4)
		want = append(want, record(t, owner+" 60 MX 1 x."+owner), record(t, owner+" 60 A 192.0.2.1"))
	}
	for i := range want {
		if rr := &want[i]; !m.add(rr.Owner, rr.Type, rr.TTL, rr.Data) {
			t.Fatal("the message has no room for the record")
		}
	}
	m.buf[7] = byte(m.records)
	msg := new(dns.Msg)
	if err := msg.Unpack(m.buf); err != nil {
		t.Fatal(err)
	}
	for i, rr := range msg.Answer {
		if got := fromLibrary(t, rr); key(&got) != key(&want[i]) {
			t.Fatalf("the record %s was read back as %s", key(&want[i]), key(&got))
		}
	}
}

// Regression test: nested names produced pointer chains as long as their depth, but many parsers
// (dnspython, Go) follow only 10 or 16 pointers.
func TestFewPointers(t *testing.T) {
	m := new(message)
	m.names.apex = []byte("\x07example\x00")
	m.begin(nil, maxMessage, 0)
	owner := "example."
	for range 40 {
		owner = "a." + owner
		rr := record(t, owner+" 60 MX 1 b."+owner)
		if !m.add(rr.Owner, rr.Type, rr.TTL, rr.Data) {
			t.Fatal("the message has no room for the record")
		}
	}
	m.buf[7] = byte(m.records)
	var p dnsmessage.Parser // as strict as Go's resolver
	if _, err := p.Start(m.buf); err != nil {
		t.Fatal(err)
	}
	_ = p.SkipAllQuestions()
	if all, err := p.AllAnswers(); err != nil || len(all) != m.records {
		t.Errorf("%d of %d records could be read: %v", len(all), m.records, err)
	}
}
