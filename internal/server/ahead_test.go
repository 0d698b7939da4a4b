package server

import (
	"bytes"
	"context"
	"net/netip"
	"path/filepath"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/config"
	"geodns/tests/harness/suite"
)

// Batch is a UDP socket's worker and buffers, without the socket.
type Batch struct{ u *udpSocket }

// NewBatch returns a Batch that always looks ahead, and whose random numbers are the same each time.
func NewBatch(s *Server) Batch {
	u := newUDPSocket(s, &binding{addr: netip.MustParseAddrPort("127.0.0.1:53")}, -1)
	u.w.rng.Seed(1, 2)
	u.w.answers.ahead.minRecords = 0
	return Batch{u}
}

// LookAheadAsUsual makes the Batch decide as a real socket does.
func (b Batch) LookAheadAsUsual() { b.u.w.answers.ahead.minRecords = cachedRecords }

// LookedAhead reports whether the last query was parsed ahead.
func (b Batch) LookedAhead() bool { return b.u.w.answers.query != &b.u.w.answers.alone }

// Answer answers the requests as if they had arrived together, each from its own address.
func (b Batch) Answer(requests [][]byte, first int, now time.Time, each func([]byte)) {
	u := b.u
	for i, req := range requests {
		u.rx[i].n = uint32(copy(u.in[i*u.inGap:][:u.inMax], req))
		copy(u.names[i][2:], []byte{4, 0, 81, byte((first + i) % 3), 0, 1})
	}
	u.w.beginBatch(now)
	u.got, u.at, u.ready = len(requests), 0, 0
	u.process()
	u.w.publish()
	for k := range u.ready {
		each(u.out[k*u.outGap:][:u.txVec[k].Len])
	}
}

func floodServer(t testing.TB, cfg Config) *Server {
	cfg.Listen, cfg.Live, cfg.Cookies = listen("127.0.0.1:0"), signedSnapshot(t, "alias.example. CNAME www.example.", "*.wild.example. A 192.0.2.9"), config.Default().Cookies
	s, err := Listen(cfg)
	if err != nil {
		t.Fatal(err)
	}
	s.Serve()
	t.Cleanup(func() { _ = s.Shutdown(context.Background()) })
	return s
}

// Looking ahead changes neither a response nor whether it is rate limited.
func TestBatchesAnswerLikeSingleQueries(t *testing.T) {
	r, now := suite.Rand(t, 2), time.Now()
	names := []string{"www.example.", "WwW.example.", "alias.example.", "a.wild.example.", "b.wild.example.", "no.example.", "example.", "elsewhere.", "."}
	var requests [][]byte
	for range 4000 {
		req := pack(newQuestion(names[r.IntN(len(names))], []uint16{dns.TypeA, dns.TypeAAAA, dns.TypeDS, dns.TypeANY}[r.IntN(4)], 1232))
		if r.IntN(10) == 0 {
			req = req[:r.IntN(len(req))]
		}
		requests = append(requests, req)
	}
	answer := func(most int) (responses [][]byte, limited uint64) {
		b := NewBatch(floodServer(t, Config{RRL: config.RRL{Mode: config.RRLOn, Rate: 100, SmallRate: 100}}))
		for at, n := 0, 0; at < len(requests); at += n {
			n = min(1+r.IntN(most), len(requests)-at)
			b.Answer(requests[at:at+n], at, now, func(res []byte) { responses = append(responses, bytes.Clone(res)) })
		}
		return responses, b.u.w.n[RateLimited]
	}
	want, limited := answer(1)
	got, _ := answer(batchSize)
	if len(got) != len(want) || limited < 100 {
		t.Fatalf("%d responses in batches and %d singly, of which %d were limited", len(got), len(want), limited)
	}
	for i := range want {
		if !bytes.Equal(got[i], want[i]) {
			t.Fatalf("response %d is\n%x, want\n%x", i, got[i], want[i])
		}
	}
}

// Each query of a batch is parsed once, and logging it allocates nothing.
func TestBatchBudget(t *testing.T) {
	logged := config.Default().Dnstap
	logged.File, logged.MaskIPv4 = filepath.Join(t.TempDir(), "dnstap"), 24
	for _, log := range []config.Dnstap{{}, logged} {
		s := floodServer(t, Config{RRL: config.Default().RRL, Dnstap: log})
		b, requests := NewBatch(s), make([][]byte, batchSize)
		for i := range requests {
			requests[i] = pack(newQuestion("www.example.", dns.TypeA, 1232))
		}
		// The average is rounded down, so the writer's own few allocations do not count.
		const runs = 1000
		if n := testing.AllocsPerRun(runs-1, func() { b.Answer(requests, 0, time.Unix(1e9, 0), func([]byte) {}) }); n > 0 {
			t.Errorf("%v allocations for a batch, with the log at %q", n, log.File)
		}
		if b.u.w.answers.alone.QuestionLen > 0 {
			t.Error("a query was parsed again")
		}
		eventually(t, s, "all are logged", func(c Counters) bool { return c[LogEntries]+c[LogDropped] == runs*batchSize || !log.Enabled() })
	}
}
