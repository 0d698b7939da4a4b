package primarybyhand

import (
	"cmp"
	"slices"
	"time"

	"geodns/internal/base/problem"
)

// silentWithin is the limit of the measuring run, from the last repair and pull until no status has a problem.
const silentWithin = time.Minute

// awaitSilence waits until no status has a problem, apart from those that the test's own record explains.
func (h *history) awaitSilence() {
	h.Helper()
	for _, s := range h.servers {
		if s.Binary != target.Binary {
			return // the rule is about this release
		}
	}
	began := time.Now()
	h.await("no status has a problem", func(*server) error {
		var first error
		for _, s := range h.servers {
			status, err := s.status()
			left := slices.DeleteFunc(status.Problems, h.explains)
			first = cmp.Or(first, err, unless(len(left) == 0, describeProblems(s, left)))
		}
		return first
	}, h.primary)
	took := time.Since(began)
	h.Logf("no status has a problem after %.1f s", took.Seconds())
	if measuring && took > silentWithin {
		h.Errorf("the last problem ended after %v, want at most %v", took, silentWithin)
	}
}

func describeProblems(s *server, list []problem.Problem) (lines []string) {
	for _, p := range list {
		lines = append(lines, "\n"+s.Name+" has "+string(p.Code)+": "+p.String())
	}
	return lines
}

// explains reports whether the test's own record shows a problem's cause, which no pull repairs.
func (h *history) explains(p problem.Problem) bool {
	switch p.Code {
	case problem.RecordsMissing, problem.AddressReplaced, problem.UpdatesDropped:
		return h.overridden[p.Zone]
	case problem.FileDiffers:
		lostItsGrant := h.overridden[p.Zone] && !h.head()[p.Zone].granted
		return h.rolledBack[p.Zone] || lostItsGrant
	case problem.UpdatesUngranted:
		return h.overridden[p.Zone] && !h.head()[p.Zone].granted
	case problem.StoreRebuilt:
		return h.played["damage"] > 0
	}
	return false
}
