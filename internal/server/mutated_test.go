package server_test

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/rogpeppe/go-internal/txtar"

	"geodns/internal/analyze/querylog"
	"geodns/internal/config"
	"geodns/internal/dns/wire"
	"geodns/internal/server"
	"geodns/internal/transfer"
	"geodns/tests/harness/suite"
)

// TestMutatedPackets sends damaged packets to the sample zones and a signed zone.
// Nothing on their path recovers from a panic.
func TestMutatedPackets(t *testing.T) {
	suite.Slow(t)
	packets := suite.Count(t, 40_000, 400_000)
	for i, scenario := range []string{"rfc4035-signed-nsec", "rfc5155-signed-nsec3"} {
		file := filepath.Join(t.TempDir(), "example.zone")
		if err := os.WriteFile(file, must(txtar.ParseFile("../../tests/dig/scenarios/" + scenario + ".txtar")).Files[0].Data, 0o600); err != nil {
			t.Fatal(err)
		}
		m := mutator{Rand: suite.Rand(t, uint64(i)), samples: serveSamples(t, config.RRL{Mode: config.RRLOn, Rate: 5, SmallRate: 20}, file)}
		log := config.Dnstap{File: filepath.Join(t.TempDir(), "dnstap"), MaxSize: 1 << 40, Sample: 1, MaskIPv4: 20, MaskIPv6: 44}
		if i > 0 {
			m.SetDnstap(log)
		}
		for m.sent < packets/2 {
			m.sendVariants(t)
		}
		if i > 0 {
			m.checkLog(t, log)
		}
		c := m.Counters()
		for what, n := range map[string]uint64{
			"rejected": c[server.Rejected], "rate limited": c[server.RateLimited], "valid cookie": c[server.CookiesValid], "subnet": c[server.Subnet],
			"update": m.exchanger.Count(transfer.UpdateDone), "NOTIFY": m.exchanger.Count(transfer.NotifyAccepted), "AXFR": m.exchanger.Count(transfer.SentWhole),
		} {
			if t.Logf("%s: %s: %d", scenario, what, n); n == 0 {
				t.Errorf("no packet reached the case %q", what)
			}
		}
	}
}

// checkLog requires that the query log is readable and masked, and agrees with the zones' counters.
func (s *samples) checkLog(t *testing.T, log config.Dnstap) {
	for _, udp := range []bool{true, false} {
		s.respond(bytes.Repeat([]byte{0xff}, 12), netip.IPv6Loopback(), udp, time.Time{}) // publishes the last batch
	}
	server.CloseLog(s.Server)
	logged := map[wire.Domain]uint64{}
	search := querylog.Search{Warn: func(text string) { t.Errorf("reading the query log gave a warning: %s", text) }, Found: func(e *querylog.Entry) error {
		for _, p := range []netip.Prefix{e.Source, e.Subnet} {
			if p.Bits() > log.MaskIPv6 || p.Addr().Is4() && p.Bits() > log.MaskIPv4 {
				return fmt.Errorf("not masked: %+v", e.Record())
			}
		}
		logged[wire.Domain(e.Zone)]++
		return nil
	}}
	err := search.Run(t.Context(), []string{log.File})
	c := s.Counters()
	if err != nil || search.Read == 0 || search.Read > c[server.LogEntries] {
		t.Fatalf("read %d of %d entries: %v", search.Read, c[server.LogEntries], err)
	}
	for z := range s.live.Load().Zones.Each {
		if n := logged[z.Domain()]; n > z.QueryCount() || n+c[server.LogDropped] < z.QueryCount() {
			t.Errorf("%q: %d queries were logged, and %d counted", z.Apex(), n, z.QueryCount())
		}
	}
}

type mutator struct {
	*rand.Rand
	*samples
	sent int
}

func pick[T any](m *mutator, list ...T) T { return list[m.IntN(len(list))] }

func (m *mutator) octets(n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(m.Uint32())
	}
	return b
}

// message draws a request about the zones. Only its options may be malformed.
func (m *mutator) message(from netip.Addr) *dns.Msg {
	zone := pick(m, pick(m, m.zones...), pick(m, m.zones...), m.zones[len(m.zones)-1])
	apex, h := zone[0].Header().Name, pick(m, zone...).Header()
	prefix := pick(m, "", "", "", "x.", "*.", "_state.", strings.Repeat("a.", (254-len(h.Name))/2))
	q := new(dns.Msg).SetQuestion(prefix+h.Name, pick(m, h.Rrtype, h.Rrtype, dns.TypeA, dns.TypeANY, dns.TypeDS, uint16(m.IntN(260))))
	switch m.IntN(16) {
	case 0, 1:
		q.SetUpdate(apex)
		for range 1 + m.IntN(3) {
			pick(m, q.Insert, q.Insert, q.Remove, q.RemoveName, q.RemoveRRset, q.Used, q.NameUsed, q.RRsetNotUsed)([]dns.RR{dns.Copy(pick(m, zone...))})
		}
	case 2:
		q.SetNotify(pick(m, apex, "vip.example.")).Answer = zone[:m.IntN(2)]
	case 3:
		q = pick(m, new(dns.Msg).SetAxfr(apex), new(dns.Msg).SetIxfr(apex, m.Uint32(), apex, apex))
	case 4:
		q.Question = pick(m, nil, []dns.Question{{Name: "version.bind.", Qtype: dns.TypeTXT, Qclass: dns.ClassCHAOS}})
	}
	q.Id, q.Compress = uint16(m.Uint32()), m.IntN(2) == 0
	if m.IntN(4) > 0 {
		opt := q.SetEdns0(pick(m, 512, 1232, 65535, uint16(m.IntN(1300))), m.IntN(2) == 0).IsEdns0()
		for range m.IntN(4) {
			opt.Option = append(opt.Option, m.option(from))
		}
	}
	return q
}

func (m *mutator) option(from netip.Addr) dns.EDNS0 {
	switch m.IntN(5) {
	case 0:
		return &dns.EDNS0_SUBNET{Family: 1, SourceNetmask: uint8(m.IntN(33)), Address: append([]byte{pick[byte](m, 127, 86)}, m.octets(3)...)}
	case 1:
		return &dns.EDNS0_SUBNET{Family: 2, SourceNetmask: uint8(m.IntN(129)), Address: append([]byte{0x20, byte(m.IntN(3))}, m.octets(14)...)}
	case 2: // a valid cookie
		q := new(dns.Msg).SetEdns0(512, false)
		q.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_COOKIE{Cookie: "0102030405060708"}}
		return must(q, q.Unpack(m.respond(must(q.Pack()), from, true, time.Now())[0])).IsEdns0().Option[0]
	}
	code := pick(m, dns.EDNS0NSID, dns.EDNS0COOKIE, dns.EDNS0PADDING, dns.EDNS0TCPKEEPALIVE, uint16(m.IntN(20)))
	return &dns.EDNS0_LOCAL{Code: code, Data: m.octets(pick(m, 0, 0, 8, 24, m.IntN(48)))}
}

// mutate changes a packet in one place.
func (m *mutator) mutate(b []byte) []byte {
	if len(b) <= 12 {
		return append(b, m.octets(13)...)
	}
	at := m.IntN(len(b) - 1)
	switch m.IntN(20) {
	case 0:
		return b[:at]
	case 1:
		return slices.Insert(b, at, m.octets(1+m.IntN(4))...)
	case 2: // repeat the last records
		b[11]++
		return append(b, b[at:]...)
	case 3: // a section count
		b[5+2*m.IntN(4)] = byte(m.IntN(3))
	case 4: // a compression pointer
		b[at], b[at+1] = 0xc0, byte(pick(m, 12, at, m.IntN(len(b))))
	case 5: // a boundary value for a length or type
		b[at] = pick[byte](m, 0, 1, 41, 63, 64, 128, 250, 255)
	case 6, 7, 8:
		b[at+1] += pick[byte](m, 1, 255)
	default:
		b[at+1] ^= 1 << m.IntN(8)
	}
	return b
}

// sendVariants sends mutations of one request. Some are signed after the mutation, so that they get
// past TSIG.
func (m *mutator) sendVariants(t *testing.T) {
	random, _ := netip.AddrFromSlice(m.octets(pick(m, 4, 16)))
	from := pick(m, random, netip.MustParseAddr("192.0.2.1"))
	q, now := m.message(from), time.Now()
	original, signed := must(q.Pack()), q.Opcode == dns.OpcodeUpdate || m.IntN(3) == 0
	var req []byte
	var udp bool
	defer func() {
		if cause := recover(); cause != nil {
			t.Fatalf("panic: %v\nrequest from %s (UDP: %v): %x\n%s", cause, from, udp, req, debug.Stack())
		}
	}()
	for range 10 {
		req, udp = m.mutate(bytes.Clone(original)), m.IntN(2) == 0
		if signed && len(req) >= 12 {
			if b, _, err := m.keys.SignRequest(req, "k.", now.Add(pick(m, 0, 0, 0, time.Hour))); err == nil {
				req = b
			}
		}
		for m.IntN(4) == 0 {
			req = m.mutate(req)
		}
		m.sent++
		for _, res := range m.respond(slices.Clip(req), from, udp, now) {
			if err := checkResponse(req, res, udp, m.sent < 50_000 || m.sent%17 == 0); err != nil {
				t.Fatalf("%v\nrequest from %s (UDP: %v): %x\nresponse: %x", err, from, udp, req, res)
			}
		}
	}
}

// checkResponse checks the header and size of a response and, if parse is set, all its records.
func checkResponse(req, res []byte, udp, parse bool) error {
	limit := dns.MaxMsgSize
	if udp && len(res) > 512 {
		limit = 1232
		if q := new(dns.Msg); q.Unpack(req) == nil {
			limit = min(limit, int(cmp.Or(q.IsEdns0(), &dns.OPT{}).UDPSize()))
		}
	}
	switch {
	case len(res) < 12 || len(res) > limit:
		return fmt.Errorf("the response has %d octets", len(res))
	case req[2]&0x80 != 0:
		return errors.New("a response was answered")
	case !bytes.Equal(req[:2], res[:2]) || res[2]&0xf8 != req[2]&0x78|0x80:
		return errors.New("wrong ID, QR or opcode")
	case !parse:
		return nil
	}
	count := func(at int) int { return int(res[at])<<8 | int(res[at+1]) }
	at, err := 12, error(nil)
	for i := range count(4) + count(6) + count(8) + count(10) {
		if at >= len(res) {
			return errors.New("records are missing")
		} else if i < count(4) {
			_, at, err = dns.UnpackDomainName(res, at)
			at += 4
		} else {
			_, at, err = dns.UnpackRR(res, at)
		}
		if err != nil {
			return err
		}
	}
	if at != len(res) {
		return fmt.Errorf("the records end at octet %d of %d", at, len(res))
	}
	return nil
}
