package overview

import (
	"net/http"

	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/health"
)

// isBorrowed reports whether only other servers have seen the name's records fail. With _node records, its faults
// include those of the other family.
func (n *name) isBorrowed() bool {
	isOfRecords := func(f fault) bool {
		hasSameFamily := n.inputs.Targets[f.local].Addr.Is4() == (n.census.Type == wire.TypeA)
		return !f.isDrained() && (hasSameFamily || !n.addresses())
	}
	return allAre(where(n.faults, isOfRecords), func(f fault) bool { return f.target.FromPeers })
}

// probedHere leaves out borrowed verdicts if there are others, because they do not say why a target is down.
func probedHere(targets []*control.Target) []*control.Target {
	return prefer(targets, func(t *control.Target) bool { return !t.FromPeers })
}

func isRateLimited(t *control.Target) bool {
	return !t.OK && t.HTTPStatus == http.StatusTooManyRequests
}

func isForbidden(t *control.Target) bool { return !t.OK && t.HTTPStatus == http.StatusForbidden }

func isExpired(t *control.Target) bool { return t.Expired }

func isInferior(t *control.Target) bool { return t.Inferior }

// isDead reports whether a target that is down has stopped passing any probes. It stays marked as flaky for longer.
func isDead(t *control.Target) bool { return t.Verdict == "down" && t.Fails >= health.FlakyPatience }

// rejectsHost reports whether a target replies as a web server does to a host name that it does not serve.
func rejectsHost(t *control.Target) bool {
	return !t.OK && (t.HTTPStatus == http.StatusNotFound || t.HTTPStatus == http.StatusMisdirectedRequest)
}

// failuresOf returns the failed probe targets of names.
func failuresOf(names []*name) []*control.Target {
	return gather(names, func(n *name) []*control.Target { return n.failures })
}

func (n *node) onlyExpired() bool { return allAre(probedHere(n.failures), isExpired) }
