package monitor

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/health"
	"geodns/internal/probe"
)

// Regression: if a server started without a network and stalled while its anchors timed out, they
// counted as unusable, and all remote nodes were marked down.
func TestStallLeavesAnchorsUsable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stalled := Anchor{Name: "stalled", Probe: func(ctx context.Context) probe.Result {
			<-ctx.Done()
			return probe.Result{Reason: "timeout", Silent: true, Local: true}
		}}
		b := run(t, nil, func(_ *bench, o *Options) { o.Anchors = []Anchor{stalled, stalled} })
		slot := b.m.Bind(program(t, webCheck, addr(1)), nil)[0]
		b.serve()
		b.silence(true, addr(1))
		sleep(time.Minute)
		b.want(slot, health.Up, "nothing responds")
		if b.m.Isolation().Since.IsZero() {
			t.Error("not isolated")
		}
	})
}
