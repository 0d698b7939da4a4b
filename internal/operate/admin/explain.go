package admin

import (
	"fmt"
	"strings"
	"time"

	"geodns/internal/control"
	"geodns/internal/dns/steertxt"
	"geodns/internal/operate/forecast"
	"geodns/internal/operate/summary"
	"geodns/internal/resolver/explain"
	"geodns/internal/steer/world"
)

// Explain describes how the server would answer q. If q lacks the type or the client, it returns a summary.
func (ad *Admin) Explain(q control.Question) (any, error) {
	if q.Type != "" && q.Client != "" {
		return ad.Report(q)
	}
	request, err := summary.Parse(q)
	if err != nil {
		return nil, err
	}
	w := ad.World.Load() // all parts of the summary come from the same zones
	return summary.Source{
		Explain: func(asked *explain.Query, draw uint64) (*explain.Report, error) { return ad.explainIn(w, asked, draw) },
		Model:   forecast.New(w, ad.Publisher.Programs.Rankings().Table),
		Cells:   &ad.cells,
	}.Summarise(request)
}

// Report describes how the server would answer one query.
func (ad *Admin) Report(q control.Question) (*explain.Report, error) {
	asked, draw, err := explain.ParseQuestion(q)
	if err != nil {
		return nil, err
	}
	return ad.explainIn(ad.World.Load(), &asked, draw)
}

// explainIn explains a query with what only a running server knows.
func (ad *Admin) explainIn(w *world.World, asked *explain.Query, draw uint64) (*explain.Report, error) {
	asked.Failure = func(slot uint32) string {
		switch t := ad.Monitor.Target(slot); {
		case !t.Last.OK:
			return t.Last.Reason
		case t.Judged.Dead():
			return fmt.Sprintf("recovering, %d of %d good probes", t.Judged.Successes, t.SuccessesNeeded)
		}
		return ""
	}
	asked.Flaky = func(slot uint32) string {
		if f := ad.Monitor.Target(slot).Flaky; f != nil {
			return explainFlaky((*control.Flaky)(f))
		}
		return ""
	}
	if ad.Fleet != nil {
		asked.Vote = ad.explainVote
	}
	asked.LookedUp = func(host steertxt.Name) (time.Time, string, bool) {
		t, ok := ad.Aliases.Target(host)
		return t.Confirmed, t.Error, ok
	}
	asked.Unavailable = ad.whyUnavailable
	r, err := explain.Explain(w, ad.Publisher.Programs.Rankings().Table, asked, draw)
	if err != nil {
		return nil, err
	}
	r.Source = "server"
	return r, nil
}

// whyUnavailable returns why a configured zone is not served, or "" if the status has no reason.
func (ad *Admin) whyUnavailable(apex []byte) string {
	for _, z := range ad.zonesNamed(apex) {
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
