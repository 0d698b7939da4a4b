package delegation

import (
	"context"
	"net/netip"
	"time"

	"geodns/internal/base/problem"
	"geodns/internal/cluster/fleet"
	"geodns/internal/dns/zonefile"
)

// This file gets second opinions before a fault can wake anybody: from the parent's other servers, from the other
// resolvers, and from the fleet.

// topicWorks has false for the zones that a server cannot reach. Those that can reach one answer with true.
var topicWorks = fleet.Topic[bool]{Name: "delegation-works"}

// disputeLasts is how long another server's word counts. It is less than a fault's patience, so it delays no page.
const disputeLasts = 2 * time.Minute

// confirmFinding returns a better opinion about a broken or unknown delegation, if there is one, and puts its referral into c.
func (w *Watcher) confirmFinding(ctx context.Context, c *comparison, was record, first finding, outdated time.Time) finding {
	other := *c
	if first.state != unknown {
		if found, ok := w.askOtherParentServers(ctx, &other, was, outdated); ok {
			*c = other
			return found
		}
	}
	resolvers, _ := w.Resolvers() // the first finding has the error
	for _, resolver := range resolvers[min(1, len(resolvers)):] {
		if found := w.judgeParent(ctx, w.parentsAt(resolver), &other, was, outdated); found.isIntact() {
			*c = other
			return found
		}
	}
	return first
}

// askOtherParentServers returns their finding if all that answer contradict the first server.
func (w *Watcher) askOtherParentServers(ctx context.Context, c *comparison, was record, outdated time.Time) (found finding, ok bool) {
	p := c.parent
	for _, host := range p.hosts[1:] {
		ref, err := w.parents.fetchReferralFrom(ctx, &parent{name: p.name, hosts: []string{host}}, c.name, outdated)
		if err != nil {
			continue
		}
		if found = w.judge(ctx, c, ref, was); !found.isIntact() {
			break
		}
	}
	return found, found.isIntact()
}

// parentsAt returns the parents as one resolver shows them.
func (w *Watcher) parentsAt(resolver netip.AddrPort) *parents {
	if w.views[resolver] == nil {
		asker := w.parents.Asker
		asker.Only = resolver
		w.views[resolver] = &parents{Asker: asker}
	}
	return w.views[resolver]
}

// exchangeOpinions tells the fleet which zones are out of reach from here, and contradicts the others where they are not.
func (w *Watcher) exchangeOpinions() {
	if own := w.answerOpinions(topicWorks.Heard(w.Fleet)); len(own) > 0 {
		topicWorks.SetEach(w.Fleet, own)
	}
}

func (w *Watcher) answerOpinions(others []fleet.Heard[bool]) map[string]bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	own := map[string]bool{}
	for _, heard := range others {
		switch e := w.zones[zonefile.Apex(heard.Key)]; {
		case e == nil:
		case heard.Value:
			e.disputed = heard.At
		case e.last.resolution.outcome == resolved && e.last.isIntact():
			if time.Since(e.checked) < disputeLasts {
				own[e.name] = true
			}
			if time.Since(e.checked) > recheckEvery {
				w.checkSoon(e)
			}
		case e.checked.IsZero():
			w.checkSoon(e)
		}
	}
	if w.faulty.Len()+w.failing.Len() == 0 {
		return own
	}
	for _, e := range w.zones {
		if e.Faults.stopResolvers() || (e.Faults.have(problem.DelegationLost) && len(own) < maxShared) {
			own[e.name] = false
		}
		if e.Delegated && len(e.agreedFaults()) != e.savedFaults {
			w.memory.unsaved = true
		}
	}
	return own
}

// agreedFaults leaves out the outages that another server does not see.
func (e *entry) agreedFaults() (list faults) {
	for _, f := range e.Faults {
		isOutage := f.stopsResolvers() || f.Code == problem.DelegationLost
		if !isOutage || time.Since(e.disputed) > disputeLasts {
			list = append(list, f)
		}
	}
	return list
}
