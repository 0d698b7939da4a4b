package publish

import (
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer/snapshot"
	"geodns/internal/zonestore"
)

// Each server judges the query-allow of a copy itself, unless the copy carries the primary's decision.

// HeldCopy is a copy whose opening or closing waits for a confirmation on this server.
type HeldCopy struct {
	Apex wire.Domain
	// Harm follows "this change".
	Harm string
}

// HeldCopies returns those copies, sorted.
func (au *QueryACLs) HeldCopies() (list []HeldCopy) {
	for _, apex := range au.Remembered() {
		z, rules := serving(au.st.conditions, apex), au.o.Rules.ZoneSettings(apex)
		if z == nil || !rules.Copy || rules.isCatalog() {
			continue
		}
		if rules.FromMembers && !au.isMatched(apex) {
			continue // the primary decides
		}
		was := au.of(z).list
		if change := au.judge(apex, was, rules.Access); change != 0 {
			list = append(list, HeldCopy{apex, change.Harm(was, rules.Access)})
		}
	}
	return list
}

// ConfirmCopies gives the HeldCopies the configured query-allow.
func (p *Publisher) ConfirmCopies() {
	held := p.QueryACLs.HeldCopies()
	for _, c := range held {
		list := p.o.Rules.ZoneSettings(c.Apex).Access
		hasRecord := CarriedList(p.Serving(c.Apex)) != nil
		p.QueryACLs.editMemory(c.Apex, func(m *zonestore.Privacy) {
			keepList(m, list)
			m.Foreign = hasRecord
		})
	}
	if held != nil {
		p.Programs.ApplyAccess()
		p.State.Refresh() // an ALIAS may lead into those zones
	}
}

// MatchedCopy is a member's copy that has the same records as its file in the checkout.
type MatchedCopy struct {
	Zone *zone.Zone
	// Access is the query-allow in the configuration of that checkout.
	Access *snapshot.Access
}

// FollowCheckout does for the copies that cannot carry a query ACL what loading their files does on the primary.
func (p *Publisher) FollowCheckout(copies []MatchedCopy) {
	au, changed := p.QueryACLs, false
	matched := map[wire.Domain]bool{}
	for _, c := range copies {
		apex := c.Zone.Domain()
		if canCarryStamp(c.Zone) || au.Memory(apex).List == encodeList(c.Access) {
			continue
		}
		matched[apex] = true
		unlock := p.locks.lock(apex)
		if p.Serving(apex) == c.Zone && au.judge(apex, au.of(c.Zone).list, c.Access) == 0 {
			au.editMemory(apex, func(m *zonestore.Privacy) { keepList(m, c.Access) })
			changed = true
		}
		unlock()
	}
	au.mu.Lock()
	au.matched = matched
	au.mu.Unlock()
	if changed {
		p.Programs.ApplyAccess()
	}
}

func (au *QueryACLs) isMatched(apex wire.Domain) bool {
	au.mu.Lock()
	defer au.mu.Unlock()
	return au.matched[apex]
}
