package admin

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"geodns/internal/base/egress"
	"geodns/internal/base/problem"
	"geodns/internal/steer"
)

// These limits tell a proxy or NAT from a monitor, an administrator or an internal network.
const (
	// clientMinutes is how long a query counts.
	clientMinutes = 10
	// minHidden is the number of queries from suspects below which they may be tests.
	minHidden = 300
	// hiddenPerVisible is how many queries from suspects there must be for each query from another source.
	hiddenPerVisible = 9
	// maxSuspects allows for the nodes of a cluster. More addresses are probably the clients themselves.
	maxSuspects = 32
	// minLoopback is the number of queries that a loopback address must send in every minute. A local proxy
	// does that, but a script or a benchmark ends sooner.
	minLoopback = 100
	// suspectsNamed limits the addresses in the warning.
	suspectsNamed = 3
)

// clientTally counts where the queries come from whose answers depend on the client's place. It reads the samples that
// the workers take anyway. A suspect is a private source address about which steering knows nothing.
type clientTally struct {
	chooser *steer.Chooser // used only by observe

	mu      sync.Mutex
	minutes []*clientMinute // oldest first; a minute without queries has no entry
}

// clientMinute holds the queries of one minute.
type clientMinute struct {
	began       time.Time
	suspects    map[netip.Addr]int
	lastSuspect time.Time
	withSubnet  int
	visible     int // queries from all other sources
}

// observe counts the samples and passes them on, because they can be read only once. Only one goroutine may call it.
func (t *clientTally) observe(now time.Time, samples iter.Seq2[steer.Sample, int], known func(netip.Addr) bool) iter.Seq2[steer.Sample, int] {
	return func(yield func(steer.Sample, int) bool) {
		for s, weight := range samples {
			if s.Rule.Locates() {
				t.count(now, &s, weight, known)
			}
			if !yield(s, weight) {
				return
			}
		}
	}
}

func (t *clientTally) count(now time.Time, s *steer.Sample, weight int, known func(netip.Addr) bool) {
	if t.chooser == nil {
		t.chooser = steer.NewChooser()
	}
	a := s.Client.Addr()
	private := egress.IsInternal(a) || a.IsLoopback() || a.IsLinkLocalUnicast()
	suspect := private && !known(a) && !t.chooser.Places(s.Rule, &s.Client)

	t.mu.Lock()
	defer t.mu.Unlock()
	m := t.minuteAt(now)
	hasRoom := len(m.suspects) <= maxSuspects || m.suspects[a] > 0 // one more than the limit shows that it is exceeded
	switch {
	case s.HasSubnet:
		m.withSubnet += weight
	case suspect && hasRoom:
		m.suspects[a] += weight
		m.lastSuspect = now
	default:
		m.visible += weight
	}
}

// minuteAt returns the entry to count in. The caller holds t.mu.
func (t *clientTally) minuteAt(now time.Time) *clientMinute {
	if n := len(t.minutes); n == 0 || now.Sub(t.minutes[n-1].began) >= time.Minute {
		t.expire(now)
		t.minutes = append(t.minutes, &clientMinute{began: now, suspects: map[netip.Addr]int{}})
	}
	return t.minutes[len(t.minutes)-1]
}

// expire keeps the current minute and the clientMinutes before it. The caller holds t.mu.
func (t *clientTally) expire(now time.Time) {
	t.minutes = slices.DeleteFunc(t.minutes, func(m *clientMinute) bool { return now.Sub(m.began) >= (clientMinutes+1)*time.Minute })
}

// isLocalProxy reports whether a loopback address has been busy for all clientMinutes. The caller holds t.mu.
func (t *clientTally) isLocalProxy(a netip.Addr) bool {
	busy := 0
	for _, m := range t.minutes {
		if m.suspects[a] >= minLoopback {
			busy++
		}
	}
	return busy >= clientMinutes
}

// hiding returns the addresses that hide the clients, the busiest first, or nil.
func (t *clientTally) hiding(now time.Time, known func(netip.Addr) bool) []netip.Addr {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expire(now)
	suspects := map[netip.Addr]int{}
	var hidden, visible, withSubnet int
	ongoing := false
	for _, m := range t.minutes {
		visible += m.visible
		withSubnet += m.withSubnet
		ongoing = ongoing || now.Sub(m.lastSuspect) < time.Minute
		for a, n := range m.suspects {
			switch {
			case known(a): // the configuration has been corrected since
				visible += n
			case !a.IsLoopback() || t.isLocalProxy(a):
				suspects[a] += n
				hidden += n
			}
		}
	}
	// Some resolvers send a client subnet through any NAT. If most queries have one, a balancer probably adds it.
	dominant := hidden >= minHidden && hidden >= hiddenPerVisible*visible && hidden > withSubnet
	if !ongoing || !dominant || len(suspects) > maxSuspects {
		return nil
	}
	return slices.SortedFunc(maps.Keys(suspects), func(a, b netip.Addr) int {
		return cmp.Or(cmp.Compare(suspects[b], suspects[a]), a.Compare(b))
	})
}

// problems returns a warning if a few private addresses hide the clients.
func (t *clientTally) problems(now time.Time, known func(netip.Addr) bool) []problem.Problem {
	addresses := t.hiding(now, known)
	if addresses == nil {
		return nil
	}
	var names []string
	for _, a := range addresses[:min(len(addresses), suspectsNamed)] {
		names = append(names, a.String())
	}
	from := "the private address " + names[0]
	if len(addresses) > 1 {
		from = fmt.Sprintf("%d private addresses (%s)", len(addresses), strings.Join(names, ", "))
	}
	if len(addresses) > suspectsNamed {
		from = fmt.Sprintf("%d private addresses, such as %s", len(addresses), strings.Join(names, ", "))
	}
	return []problem.Problem{{
		Code: problem.ClientsHidden,
		Text: "most queries for names that are steered by place come from " + from + ", so geodns cannot locate clients, " +
			"and sticky answers and rate limits cannot tell clients apart",
		Remedy: "make the container's network or the load balancer pass on the clients' addresses",
	}}
}
