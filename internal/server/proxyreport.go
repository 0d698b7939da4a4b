package server

import (
	"cmp"
	"sync/atomic"
	"time"

	"geodns/internal/base/lasting"
	"geodns/internal/base/problem"
)

// rejectionShown is how long the status lists a rejected sender.
const rejectionShown = 2 * time.Minute

// rejections remembers the senders that were rejected for one reason.
type rejections struct {
	// pending is one since the last report, and reported the one of the last report that had any.
	pending, reported atomic.Pointer[rejection]
	fault             lasting.Fault // belongs to reportBalancers
}

type rejection struct {
	from addr
	at   time.Time
}

// rejectProxy counts a message or connection as ProxyInvalid or ProxyUnlisted.
func (w *worker) rejectProxy(why Counter, from *addr) {
	r := &w.defences.balancers.invalid
	w.count(why)
	if why == ProxyUnlisted {
		r = &w.defences.balancers.unlisted
	}
	if r.pending.Load() == nil {
		r.pending.Store(&rejection{*from, time.Now()})
	}
}

// reasons pairs each kind of rejection with its description.
func (b *balancers) reasons(yield func(*rejections, problem.Problem) bool) {
	_ = yield(&b.invalid, problem.Problem{
		Code: problem.ProxyHeaderInvalid, Text: "dropped requests without a valid PROXY header",
		Remedy: "enable the PROXY protocol on this balancer, or remove its address from proxy-allow",
	}) && yield(&b.unlisted, problem.Problem{
		Code: problem.ProxyUnlisted, Text: "dropped requests with a PROXY header from an unlisted address",
		Remedy: "if this is your load balancer, add its address to proxy-allow",
	})
}

// reportBalancers logs when rejections for a reason begin and end.
func (s *Server) reportBalancers() {
	for r, p := range s.defences.balancers.reasons {
		if x := r.pending.Load(); x != nil {
			r.reported.Store(x)
			r.pending.Store(nil)
		}
		x := r.reported.Load()
		kind := lasting.None
		if x != nil && time.Since(x.at) < rejectionShown {
			kind = lasting.Kind(p.Code)
		}
		switch r.fault.Update(kind) {
		case lasting.Ended:
			s.log.Info("no more requests are dropped because of the PROXY protocol", "event", "proxy-recovered", "problem", string(p.Code))
		case lasting.Began:
			s.log.Warn(p.Text, "event", string(p.Code), "example", x.from.addrPort().Addr().String(), "remedy", p.Remedy)
		}
	}
}

// BalancerProblems lists the senders whose requests were recently dropped because of the PROXY protocol,
// unless proxy-allow has been corrected for them since.
func (s *Server) BalancerProblems() (list []problem.Problem) {
	b := &s.defences.balancers
	for r, p := range b.reasons {
		x := cmp.Or(r.pending.Load(), r.reported.Load())
		if x == nil || time.Since(x.at) >= rejectionShown {
			continue
		}
		wasListed := r == &b.invalid
		if b.allowed.Load().has(&x.from) == wasListed {
			p.Text += ", for example from " + x.from.addrPort().Addr().String()
			list = append(list, p)
		}
	}
	return list
}
