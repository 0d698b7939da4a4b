package daemon

import (
	"context"
	"time"

	"geodns/internal/base/due"
)

const (
	// manyNewZones is the number of zones whose first signing would set the server's peak memory.
	manyNewZones = 500
	// maxFirstSigning bounds the time in which the collector runs more often.
	maxFirstSigning = 10 * time.Minute
)

// startKeys signs the zones that can be signed at once. If many zones get their first keys, the collector stays as
// eager as it was for loading, until they are signed and checked or ctx is done. Signing makes far more garbage than it keeps.
func (d *instance) startKeys(ctx context.Context) {
	if d.o.Embedded || d.keys.Waiting() < manyNewZones {
		d.keys.Start()
		return
	}
	restore := d.files.TuneGC()
	d.keys.Start()
	d.work.Go(func() {
		defer restore()
		ctx, cancel := context.WithTimeout(ctx, maxFirstSigning)
		defer cancel()
		for busy := true; busy && due.Rest(ctx, time.Second); {
			busy = d.keys.Busy()
		}
	})
}
