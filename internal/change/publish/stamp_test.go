package publish

import (
	"testing"

	"geodns/internal/dns/lineage"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/snapshot"
)

// A zone that was signed elsewhere has no signature for a stamp, so it must not get one.
func TestWithFile(t *testing.T) {
	primary := rules(func([]byte) (s ZoneSettings) {
		s.Writer.Term, s.Writer.Primary = 1, "ns1"
		return s
	})
	p := New(conditions.New(snapshot.NewCurrent(), conditions.Options{}), Options{Rules: primary})
	const signed = "@ DNSKEY 257 3 13 AAAA\n@ RRSIG SOA 13 1 60 20300101000000 20200101000000 1 example. AAAA\n@ NSEC example. SOA NS\n"
	for text, stamped := range map[string]bool{"www A 192.0.2.1\n": true, signed: false} {
		file := zoneOf(t, "example.", text)
		z, err := p.withFile(file, file)
		if err != nil || (lineage.Of(z).File == file.Digest()) != stamped {
			t.Errorf("%s: got %+v, %v; want a stamp: %v", text, lineage.Of(z), err, stamped)
		}
	}
}
