package admin

import (
	"fmt"
	"strings"
	"time"

	"geodns/internal/analyze/answersummary"
	"geodns/internal/analyze/forecast"
	"geodns/internal/change/publish"
	"geodns/internal/cluster/fleet"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/resolver/explain"
	"geodns/internal/service/aliases"
	"geodns/internal/steer/monitor"
	"geodns/internal/steer/snapshot"
)

// Explainer explains answers, for geodns explain and the status page.
type Explainer struct {
	Snapshot  *snapshot.Current
	Publisher *publish.Publisher
	Aliases   *aliases.Follower
	Monitor   *monitor.Monitor
	Fleet     *fleet.Fleet // nil without a fleet

	zones       *ZoneReader
	fleetReader *FleetReader

	cells forecast.CellCache
}

// Explain describes how the server would answer q. If q lacks the type or the client, it returns a summary.
func (ex *Explainer) Explain(q control.Question) (any, error) {
	if q.Type != "" && q.Client != "" {
		return ex.Report(q)
	}
	request, err := answersummary.Parse(q)
	if err != nil {
		return nil, err
	}
	snap := ex.Snapshot.Load() // all parts of the summary come from the same zones
	return answersummary.Source{
		Explain: func(asked *explain.Query, draw uint64) (*explain.Report, error) {
			return ex.explainIn(snap, asked, draw)
		},
		Model: forecast.New(snap, ex.Publisher.Programs.Rankings().Table),
		Cells: &ex.cells,
	}.Summarise(request)
}

// Report describes how the server would answer one query.
func (ex *Explainer) Report(q control.Question) (*explain.Report, error) {
	asked, draw, err := explain.ParseQuestion(q)
	if err != nil {
		return nil, err
	}
	return ex.explainIn(ex.Snapshot.Load(), &asked, draw)
}

// explainIn explains a query with what only a running server knows.
func (ex *Explainer) explainIn(snap *snapshot.Snapshot, asked *explain.Query, draw uint64) (*explain.Report, error) {
	asked.Failure = func(slot uint32) string {
		switch t := ex.Monitor.Target(slot); {
		case t.FromPeers:
			return TargetOf(&t).Reason
		case !t.Last.OK:
			return t.Last.Reason
		case t.Judged.Dead():
			return fmt.Sprintf("recovering, %d of %d good probes", t.Judged.Successes, t.SuccessesNeeded)
		}
		return ""
	}
	asked.NeverPassed = func(slot uint32) string {
		if t := TargetOf(new(ex.Monitor.Target(slot))); t.NeverPassed {
			return t.Reason
		}
		return ""
	}
	asked.Flaky = func(slot uint32) string {
		if f := ex.Monitor.Target(slot).Flaky; f != nil {
			return explainFlaky((*control.Flaky)(f))
		}
		return ""
	}
	if ex.Fleet != nil {
		asked.Vote = ex.fleetReader.explainVote
	}
	asked.LookedUp = func(host wire.Domain) (time.Time, string, bool) {
		t, ok := ex.Aliases.Target(host)
		return t.Confirmed, t.Error, ok
	}
	asked.Unavailable = ex.whyUnavailable
	r, err := explain.Explain(snap, ex.Publisher.Programs.Rankings().Table, asked, draw)
	if err != nil {
		return nil, err
	}
	r.Source = "server"
	return r, nil
}

// whyUnavailable returns why a configured zone is not served, or "" if the status has no reason.
func (ex *Explainer) whyUnavailable(apex wire.Domain) string {
	for _, z := range ex.zones.zonesNamed(apex) {
		switch {
		case z.State == control.StateExpired:
			return strings.TrimSuffix("it has expired: "+z.Copy.Error, ": ")
		case z.State == control.StateWaiting:
			return strings.TrimSuffix("it has not been transferred yet: "+z.Copy.Error, ": ")
		case len(z.Findings) > 0:
			return z.Findings[0].At + ": " + z.Findings[0].Message
		}
	}
	return ""
}

// explainFlaky describes a flaky target, and says why answers do not avoid it.
func explainFlaky(f *control.Flaky) string {
	switch {
	case f.Outvoted:
		return f.String() + ", but no majority of sites agrees"
	case !f.Avoided:
		return f.String() + ", but the check lacks flaky=out"
	}
	return f.String()
}
