package publish

import (
	"crypto"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

type countingSigner struct {
	crypto.Signer
	made atomic.Int32
}

func (c *countingSigner) Sign(r io.Reader, digest []byte, o crypto.SignerOpts) ([]byte, error) {
	c.made.Add(1)
	return c.Signer.Sign(r, digest, o)
}

func TestRestartSignsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		keys := testKeys(1)
		signer := &countingSigner{Signer: keys.Data.Signer}
		keys.Data.Signer = signer
		s := newSigningServer(t, ZoneSettings{}, keys, twoSites)
		s.expect(true, "")
		before := signer.made.Load()
		s.restart()
		s.expectTables()
		if made := signer.made.Load() - before; made != 0 || before == 0 {
			t.Errorf("the first start made %d signatures and the restart %d, want some and then none", before, made)
		}
	})
}
