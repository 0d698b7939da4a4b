package access

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/miekg/dns"

	"geodns/tests/harness/suite"
	"geodns/tests/harness/zonegen"
)

// blankKeys removes what differs between servers that sign a zone with their own keys.
func blankKeys(rr dns.RR) {
	switch rr := rr.(type) {
	case *dns.RRSIG:
		rr.KeyTag, rr.Inception, rr.Expiration, rr.Signature = 0, 0, 0, ""
	case *dns.DNSKEY:
		rr.PublicKey = ""
	}
}

// steeredZone has steering that needs no probes and no chance, and names that lead to the steered names of zone %[1]s.
const steeredZone = head + `a._site TXT "v=site1; net=192.0.2.0/25; at=50,8"
b._site TXT "v=site1; net=192.0.2.128/25; at=40,-74"
www A 192.0.2.1
www A 192.0.2.129
www._steer TXT "v=steer2; check=none; policy=failover; order=b,a"
near A 192.0.2.2
near A 192.0.2.130
near._steer TXT "v=steer2; check=none; policy=nearest"
*.wild CNAME www.%[1]s
mail MX 1 near.%[1]s
mail MX 2 www
mail._steer TXT "v=steer2; check=none; type=MX"
there._node TXT "v=node2; target=www.%[1]s; site=a"
here._node TXT "v=node2; target=near; site=b"
pool CNAME near
pool._steer TXT "v=steer2; check=none; policy=failover; pool=there,here; order=there,here"
`

// TestOutsiderSeesNoPrivateZone holds for steered zones too, whether they are signed or not.
func TestOutsiderSeesNoSignedOrSteeredZone(t *testing.T) {
	t.Parallel()
	seed := suite.Seed(t)
	src := zonegen.Source(rand.New(rand.NewPCG(seed, 49)).IntN)
	var apexes, names, signed []string
	for i := range 6 {
		apexes = append(apexes, fmt.Sprintf("f%d.example.", i), fmt.Sprintf("sub.f%d.example.", i))
	}
	all := map[string]string{}
	for i, apex := range apexes {
		all[apex] = fmt.Sprintf(steeredZone, zonegen.Pick(src, apexes...))
		if i%4 == 0 { // the other parents do not delegate their child
			all[apex] += "sub NS ns1.sub\nns1.sub A 127.0.0.1\n"
		}
		if src(3) > 0 {
			signed = append(signed, apex)
		}
		for _, label := range []string{"", "www.", "near.", "x.wild.", "mail.", "pool.", "www._steer.", "_sigs."} {
			names = append(names, label+apex)
		}
	}
	compareClients(t, seed, src, all, names, signed)
}
