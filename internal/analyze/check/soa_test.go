package check

import (
	"fmt"
	"strings"
	"testing"
)

func TestLongNegativeTTLOfSignedZoneGetsNote(t *testing.T) {
	const zone = "$TTL %d\n@ SOA ns1.example.net. hostmaster 1 3600 600 604800 %d\n@ NS ns1.example.net.\n@ NS ns2.example.net.\n"
	for _, c := range []struct {
		ttl, minimum int
		signing      Signing
		noted        bool
	}{
		{3600, 301, signsAll{}, true},
		{3600, 300, signsAll{}, false},
		{300, 3600, signsAll{}, false},
		{3600, 3600, nil, false},
	} {
		r := Files([]string{write(t, "example.org.zone", fmt.Sprintf(zone, c.ttl, c.minimum))}, Options{Signing: c.signing})
		if strings.Contains(fmt.Sprint(r.Notes), "negative TTL") != c.noted || len(r.Findings) > 0 {
			t.Errorf("got the notes %q and the findings %v, want %+v and no finding", r.Notes, r.Findings, c)
		}
	}
}
