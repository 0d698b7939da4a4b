package monitor

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/health"
	"geodns/internal/health/probe"
)

// Regression: if a server started without a network and stalled while its anchors timed out, they
// counted as unusable, and all remote nodes were marked down.
func TestStallLeavesAnchorsUsable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stalled := Anchor{Name: "stalled", Probe: func(ctx context.Context) probe.Result {
			<-ctx.Done()
			return probe.Result{Reason: "timeout", Silent: true, Local: true}
		}}
		b := run(t, nil, func(_ *bench, o *options) { o.Anchors = []Anchor{stalled, stalled} })
		slot := b.m.Bind(program(t, webCheck, addr(1)), nil)[0]
		b.serve()
		b.silence(true, addr(1))
		synctest.Sleep(time.Minute)
		b.want(slot, health.Up, "nothing responds")
		if b.m.Isolation().Since.IsZero() {
			t.Error("the server is cut off, but no isolation is reported")
		}
	})
}

// Regression: a timeout during a stall was logged as an anchor that this machine cannot probe.
func TestStallIsNotLoggedAsUnusableAnchor(t *testing.T) {
	var log bytes.Buffer
	synctest.Test(t, func(t *testing.T) {
		failing := func(name string, r probe.Result) Anchor {
			return Anchor{Name: name, Probe: func(context.Context) probe.Result { return r }}
		}
		run(t, nil, func(_ *bench, o *options) {
			o.Log = slog.New(slog.NewTextHandler(&log, nil))
			o.Anchors = []Anchor{
				failing("stalled", probe.Result{Reason: "timeout", Silent: true, Local: true}),
				failing("forbidden", probe.Result{Reason: "no permission", Local: true}),
			}
		})
		synctest.Sleep(time.Minute)
	})
	if got := log.String(); strings.Count(got, "anchor-unusable") != 1 || !strings.Contains(got, "anchor=forbidden") {
		t.Errorf("want one warning, for the forbidden anchor:\n%s", got)
	}
}
