package server

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/base/limit"
	"geodns/internal/config"
	"geodns/tests/harness/suite"
)

// The writer allocates a little every 100 ms, which an average over single queries rounds down to 0.
func TestLoggingAllocatesNothing(t *testing.T) {
	suite.Slow(t)
	log := config.Default().Dnstap
	log.File, log.MaskIPv4 = filepath.Join(t.TempDir(), "dnstap"), 16
	s, err := Listen(Config{Listen: listen("127.0.0.1:0"), Workers: 1, Live: signedSnapshot(t), Dnstap: log, Reached: new(limit.Counts)})
	if err != nil {
		t.Fatal(err)
	}
	s.Serve()
	defer func() { _ = s.Shutdown(context.Background()) }()
	c := newBatchClient(t, s.Addrs()[0])
	_ = c.conn.SetReadDeadline(time.Now().Add(3 * patience))
	c.query = pack(withOption(newQuestion("two.example.", dns.TypeA, 1232), &dns.EDNS0_SUBNET{Family: 1, SourceNetmask: 24, Address: []byte{203, 0, 113, 0}}))
	c.txVec[0].Base = &c.query[0]
	c.txVec[0].SetLen(len(c.query))
	if n := testing.AllocsPerRun(4999, func() { c.exchange(1) }); n != 0 {
		t.Errorf("%v allocations per query, want none", n)
	}
	eventually(t, s, "all responses are logged", func(c Counters) bool { return c[LogEntries] == 5000 })
}
