package dnssec_test

import (
	"crypto"
	"io"
	"runtime"
	"testing"

	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/dnssec/dnssectest"
	"geodns/internal/dns/zone"
	"geodns/tests/harness/suite"
)

// A zone that takes several steps is signed correctly, for the first time and again, and MaxChanges
// changes only whether the changes are returned.
func TestSigningInSteps(t *testing.T) {
	suite.Slow(t)
	r := dnssec.Request{Zone: zoneOf(t, base+hosts(1500)), Afresh: true, Keys: dnssectest.Keys(dnssec.Ed25519, 1), Now: start}
	want, c := signed(t, r)
	r.MaxChanges = len(c.Del) + len(c.Add) - 1
	got, c, err := dnssec.Sign(t.Context(), r)
	if err != nil || c != nil || !zone.Diff(want, got).Empty() {
		t.Fatalf("error %v, changes returned: %v, or another zone", err, c != nil)
	}
	r.Zone, r.MaxChanges, r.Now = got, 0, start.Add(day)
	signed(t, r)
}

// objectCounter counts the live objects when it makes a certain signature.
type objectCounter struct {
	crypto.Signer
	left    int
	objects uint64
}

func (c *objectCounter) Sign(random io.Reader, digest []byte, opts crypto.SignerOpts) ([]byte, error) {
	if c.left--; c.left == 0 {
		c.objects = liveObjects()
	}
	return c.Signer.Sign(random, digest, opts)
}

func liveObjects() uint64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return m.HeapObjects
}

// Near the end of a zone, signing holds the names, but not the records that it has made for them.
func TestSigningKeepsNoRecords(t *testing.T) {
	suite.Slow(t)
	const names = 8000
	keys := dnssectest.Keys(dnssec.Ed25519, 1)
	counter := &objectCounter{Signer: keys.Data.Signer, left: 2 * names}
	keys.Data.Signer = counter
	r := dnssec.Request{Zone: zoneOf(t, base+hosts(names)), Afresh: true, Keys: keys, Now: start, MaxChanges: 1}
	before := liveObjects()
	if _, _, err := dnssec.Sign(t.Context(), r); err != nil {
		t.Fatal(err)
	}
	if counter.objects == 0 || counter.objects > before+2*names {
		t.Errorf("%d objects are live near the end, and %d before signing %d names", counter.objects, before, names)
	}
}

// Inspect and Due visit all signatures at each start, when garbage adds to the peak of memory.
func TestVisitingSignaturesMakesNoGarbage(t *testing.T) {
	const names = 200
	keys := dnssectest.Keys(dnssec.Ed25519, 1)
	z, _ := signed(t, dnssec.Request{Zone: zoneOf(t, base+hosts(names)), Afresh: true, Keys: keys, Now: start})
	got := testing.AllocsPerRun(3, func() {
		dnssec.Inspect(z)
		dnssec.Due(z, keys, start)
	})
	if got >= names {
		t.Errorf("got %v allocations, want fewer than one for each of %d names", got, names)
	}
}
