package admin

import (
	"context"
	"sync"
	"time"

	"geodns/internal/base/garbage"
	"geodns/internal/base/storelayout"
	"geodns/internal/control"
	"geodns/internal/status/history"
	"geodns/internal/status/incidentlog"
	"geodns/internal/status/overview"
	"geodns/internal/status/record"
)

// Historian connects the surveys to the log and the record, and the record to geodns history.
type Historian struct {
	recorder *record.Recorder
	exchange *record.Exchange // nil without a fleet
	surveys  incidentlog.Uses
	source   history.Source
	// lastRan is when the previous process is last known to have run, if it crashed.
	lastRan time.Time
	// telling allows one story at a time, because that of a busy year needs much memory.
	telling sync.Mutex
}

// storyGrowth is the percentage by which the heap may grow meanwhile. A story keeps most of what it reads.
const storyGrowth = 100

func newHistorian(o *Services, incidents *IncidentFinder) *Historian {
	dir := o.Store.Beside(storelayout.History)
	h := &Historian{lastRan: o.Store.LastRan()}
	h.recorder = &record.Recorder{Archive: record.NewArchive(dir), Listener: &o.News.Listener, Log: o.Log}
	h.recorder.Server = o.Settings.Start.ServerName()
	if o.Fleet != nil {
		h.recorder.Server = o.Fleet.Name()
		h.exchange = &record.Exchange{Archive: h.recorder.Archive, Fleet: o.Fleet}
	}
	h.surveys = incidentlog.Uses{
		Log: o.Log, Stopping: &o.Stopping, LastChange: o.News.Listener.LastChange, Survey: incidents.observe, See: h.recorder.See,
	}
	h.source = history.Source{
		Read: h.recorder.Archive.Read, Current: h.listCurrent,
		Uses: func(name string) []record.Subject { return overview.ListUsed(incidents.surveyor.briefInput(), name) },
	}
	return h
}

// KeepRecord logs incidents and keeps the record until ctx is done. upgraded is true if the server has answered until now.
func (h *Historian) KeepRecord(ctx context.Context, upgraded bool) {
	var parts sync.WaitGroup
	defer parts.Wait()
	parts.Go(func() { incidentlog.Run(ctx, h.surveys) })
	if h.exchange != nil {
		parts.Go(func() { h.exchange.Run(ctx) })
	}
	h.recorder.Run(ctx, record.Start{At: record.TimeOf(time.Now()), LastRan: record.TimeOf(h.lastRan), Upgraded: upgraded})
}

func (h *Historian) listCurrent() map[string]record.Time {
	until := h.recorder.WrittenTo()
	current := map[string]record.Time{h.recorder.Server: until}
	if h.exchange != nil {
		for _, name := range h.exchange.ListCurrent() {
			current[name] = until
		}
	}
	return current
}

// Story implements control.Commands.
func (h *Historian) Story(o control.StoryRequest) (control.Story, error) {
	h.recorder.AwaitStart()
	h.telling.Lock()
	defer h.telling.Unlock()
	defer garbage.Batch(storyGrowth)()
	return h.source.Tell(o, time.Now())
}
