package updates

import (
	"fmt"
	"strings"
	"testing"

	"github.com/miekg/dns"
)

// refusing makes a false alarm fail a test.
const refusing = "risky-changes: strict\n"

// The updates arrive together, so that some share a batch.
func TestOnlyRiskyUpdatesAreRefused(t *testing.T) {
	t.Parallel()
	s := start(t, refusing)
	err := all([]int{0, 1, 2, 3, 4, 5, 6, 7}, func(i int) error {
		m, target, want := update().SetEdns0(1232, false), "mx.example.net.", "NOERROR"
		if i%2 == 1 {
			target, want = "192.0.2.25.", "this update fails geodns check"
		}
		m.Insert([]dns.RR{&dns.MX{Hdr: dns.RR_Header{Name: fmt.Sprint("m", i, ".", apex), Rrtype: dns.TypeMX, Ttl: 60}, Mx: target}})
		r, err := s.exchange(boss, "tcp", m)
		if err == nil && (!strings.Contains(r.String(), want) || i%2 == 1 && r.Rcode != dns.RcodeRefused) {
			return fmt.Errorf("an MX for %s got\n%v\nwant %q", target, r, want)
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}
