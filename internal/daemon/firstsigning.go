package daemon

import (
	"context"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/owners/files"
	"geodns/internal/owners/keys"
)

const (
	// manyNewZones is the number of zones whose first signing would set the server's peak memory.
	manyNewZones = 500
	// maxFirstSigning bounds the time in which the collector runs more often. Reloads cannot tune it meanwhile.
	maxFirstSigning = time.Minute
)

// startKeys signs the zones about which there is no server to ask. If they are many, the collector stays as eager
// as it was for loading, until they are checked or ctx is done. Otherwise the first scan for changed files would
// suspend it, just when storing and checking those zones makes the most garbage.
func startKeys(ctx context.Context, w *work, k *keys.KeyKeeper, ld *files.Loader) {
	waiting := k.Waiting()
	if waiting < manyNewZones {
		k.Start()
		return
	}
	restore := ld.TuneGC()
	k.Start()
	if signed := waiting - k.Waiting(); signed < manyNewZones {
		restore() // the others are signed a few at a time, and eagerness would cost more CPU time than it saves memory
		return
	}
	w.Go(func() {
		defer restore()
		ctx, cancel := context.WithTimeout(ctx, maxFirstSigning)
		defer cancel()
		for busy := true; busy && due.Rest(ctx, time.Second); {
			busy = k.Busy()
		}
	})
}
