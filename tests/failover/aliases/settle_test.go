package aliases

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"geodns/tests/harness"
)

// disorder is what the rules must know about the faults.
type disorder struct {
	// primary is nil while a pair waits for geodns promote.
	primary *harness.Machine
	// cut is the member that has lost some of its links, or nil.
	cut *harness.Machine
	// isolated is set if clients cannot reach that member either.
	isolated bool
	// blind is set if that member reaches no node.
	blind bool
	// faults counts the faults and drains since all was well. One that has ended can still show in a frozen copy.
	faults int
}

const (
	// briefly suffices after an act whose effect the rules wait for.
	briefly = 500 * time.Millisecond
	// pastVerdict is for an act that must have no effect: it gives the probes time to fail, and a wrong version time to spread.
	pastVerdict = 6 * time.Second
)

// settle waits until all rules have held for some time. From then on, a server that has followed a switch of the mailboxes must not go back.
func (e *estate) settle(steady time.Duration) {
	e.t.Helper()
	var since time.Time
	broken := fmt.Errorf("the answers were not right for %v on end", steady)
	e.await(func() error {
		if err := e.judgeSettled(); err != nil {
			since, broken = time.Time{}, err
			return err
		}
		if since.IsZero() {
			since = time.Now()
		}
		if time.Since(since) < steady {
			return broken
		}
		return nil
	})
	for _, a := range e.aliases {
		if a.target.label == manual {
			e.allowOnly(e.Members, a.name, e.mailboxesOf(a.target))
			if e.isPublishing() {
				e.allowOnly(e.outside, a.name, e.mailboxesOf(a.target))
			}
		}
	}
	if len(e.Running()) == len(e.Members) {
		e.requireNewNames()
	}
}

func (e *estate) mailboxesOf(s steered) string { return e.nodesAt(e.active[s.zone])[0] }

// isPublishing reports whether outside secondaries must have the addresses in service. A cut alone changes none of them.
func (e *estate) isPublishing() bool { return e.primary != nil && (e.cut == nil || e.faults == 1) }

func (e *estate) judgeSettled() error {
	for _, m := range e.servers() {
		for _, a := range e.aliases {
			clients := e.clients[:1]
			if a.target.label == nearest {
				clients = e.clients
			}
			for _, client := range clients {
				if err := e.judgeAlias(m, client, a); err != nil {
					return fmt.Errorf("%s (ALIAS %s) at %s, for the client %s: %w", a.name, a.target, m, client, err)
				}
			}
		}
	}
	return nil
}

func (e *estate) judgeAlias(m *harness.Machine, client string, a alias) error {
	got, err := e.lookUp(m, client, a.name)
	if err != nil {
		return err
	}
	if slices.Contains(e.outside, m) {
		return cmp.Or(e.comparePlainDNS(m, a, got), e.judgePublished(a, got))
	}
	want, err := e.lookUp(m, client, a.target.String())
	if err == nil && !slices.Equal(got, want) { // each policy here gives a client all addresses that it could get
		err = fmt.Errorf("got %q, want %q as for the target", got, want)
	}
	return cmp.Or(err, e.comparePlainDNS(m, a, got), e.judgeSteered(client, a, got))
}

// comparePlainDNS requires a running node after a single fault. Plain DNS would give one, because it gives all nodes.
func (e *estate) comparePlainDNS(m *harness.Machine, a alias, got []string) error {
	if e.faults > 1 || a.target.label == manual || (m == e.cut && e.isolated) || slices.ContainsFunc(got, e.isRunning) {
		return nil
	}
	// The guide steers mailboxes with failback=manual. Their standby is not published, so the move waits for a primary.
	if a.target.label == staying && e.primary == nil && slices.Contains(e.outside, m) {
		return nil
	}
	// In a tied vote, each server trusts its own probes. So this server gives the target's clients the same address.
	if m == e.cut && e.blind && len(e.Members) == 2 && a.target.label == withEmpty {
		return requireEqual(got, apology)
	}
	return fmt.Errorf("got %q after a single fault, want a node that runs, as with plain DNS", got)
}

// listUsable returns a name's nodes that run, and are not drained.
func (e *estate) listUsable(l label) []string {
	return slices.DeleteFunc(e.listNodes(l), func(node string) bool { return !e.isRunning(node) || e.drained[e.siteOf(node)] })
}

// preferSite returns the nodes at a site, or all nodes if it has none.
func (e *estate) preferSite(site string, nodes []string) []string {
	there := slices.DeleteFunc(slices.Clone(nodes), func(node string) bool { return e.siteOf(node) != site })
	if len(there) == 0 {
		return nodes
	}
	return there
}

// judgeSteered requires that a member has noticed the last act. Otherwise an ALIAS and its target could agree only because both are stale.
func (e *estate) judgeSteered(client string, a alias, got []string) error {
	usable := e.listUsable(a.target.label)
	switch l := a.target.label; {
	case l == manual:
		return requireEqual(got, e.mailboxesOf(a.target))
	case e.cut != nil: // the members may see different nodes
		return nil
	case len(usable) == 0 && l == withEmpty:
		return requireEqual(got, apology)
	case len(usable) == 0:
		return requireBetween(got, nil, e.listNodes(l))
	case l == nearest:
		return requireEqual(got, e.preferSite(sites[slices.Index(e.clients, client)], usable)...)
	case l == automatic:
		return requireEqual(got, e.preferSite("lon", usable)...)
	case l == staying && e.primary == nil: // a drain may wait for the primary
		return requireBetween(got, nil, e.listNodes(l))
	case l == staying:
		return requireBetween(got, nil, usable)
	}
	return requireEqual(got, usable...)
}

// judgePublished requires the addresses in service at an outside secondary. A failover that returns by itself may also have its live standby.
func (e *estate) judgePublished(a alias, got []string) error {
	usable := e.listUsable(a.target.label)
	switch l := a.target.label; {
	case !e.isPublishing():
		return nil
	case l == manual:
		return requireEqual(got, e.mailboxesOf(a.target))
	case len(usable) == 0:
		return requireBetween(got, nil, e.listNodes(l))
	case l == automatic:
		return requireBetween(got, e.preferSite("lon", usable), usable)
	case l == staying && e.cut != nil:
		return requireBetween(got, nil, usable)
	case l == staying:
		active, err := e.lookUp(e.primary, e.clients[0], a.target.String())
		return cmp.Or(err, requireEqual(got, active...), requireBetween(got, nil, usable))
	}
	return requireEqual(got, usable...)
}

func requireEqual(got []string, want ...string) error {
	if !slices.Equal(got, want) {
		return fmt.Errorf("got %q, want %q", got, want)
	}
	return nil
}

func requireBetween(got, least, most []string) error {
	if !isSubset(least, got) || !isSubset(got, most) {
		return fmt.Errorf("got %q, want at least %q, and at most %q", got, least, most)
	}
	return nil
}
