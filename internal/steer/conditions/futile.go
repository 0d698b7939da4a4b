package conditions

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/health"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// A script stops a node once its drain has succeeded, so a drain of one name is refused if it can never move a client.
// These rules read only the zones. Health and the active choice can change while the drain lasts.

// refuseFutile returns an error if d.Owner is an ALIAS that only a drain of its failover can move. names lists all
// names of the command.
func refuseFutile(snap *snapshot.Snapshot, d health.Drain, names []string) error {
	owner, _ := zonefile.ParseName(d.Owner, []byte{0})
	p, rules := snap.Rules(owner)
	instead := ""
	for _, r := range rules {
		if declaring(p, r, d.Name) == nil {
			continue
		}
		instead = findNameToDrain(snap, p, r, d)
		if instead == "" || slices.Contains(names, instead) {
			return nil
		}
	}
	return fmt.Errorf("a drain of %s for %s would move no client, because that ALIAS has the active choice of %s; use %s, which drains both names",
		d.Name, d.Owner, instead, nameFlag(instead))
}

// findNameToDrain returns the failover that an ALIAS follows, if the drain cannot move the clients of the ALIAS. Otherwise it returns "".
func findNameToDrain(snap *snapshot.Snapshot, p *steer.LiveProgram, r *steer.Rule, d health.Drain) string {
	leader, follows := findLeader(r, snap.Zones.Named)
	if !follows {
		return ""
	}
	staysAtChoice := r.Shared() && !r.Traits().OrderPerFamily
	if !staysAtChoice || !r.Spec.Empty.KeepsRecords() {
		return ""
	}
	drained := map[uint32]bool{}
	p.Covered(&d, func(unit uint32) { drained[unit] = true })
	if p.SplitsStep(r, drained) { // the clients move to the rest of that step
		return ""
	}
	return ownerOf(leader.served.Domain(), leader.rule)
}

// explainUnsteered returns the error for a name without a policy. A CNAME or a wildcard may lead to a name that has one.
func explainUnsteered(snap *snapshot.Snapshot, d health.Drain) error {
	owner, _ := zonefile.ParseName(d.Owner, []byte{0})
	source := snap.SourceOf(owner)
	p, rules := snap.Rules(source)
	d.Owner = wire.NameString(source)
	for _, r := range rules {
		if declaring(p, r, d.Name) != nil {
			return fmt.Errorf("%s is not a steered name, but gets its answers from %s; use %s",
				wire.NameString(owner), d.Owner, nameFlag(cmp.Or(findNameToDrain(snap, p, r, d), d.Owner)))
		}
	}
	return fmt.Errorf("%s is not a steered name; give the whole name, as geodns status --long lists it", wire.NameString(owner))
}

func nameFlag(name string) string {
	name = strings.TrimSuffix(name, ".")
	if strings.ContainsAny(name, `*\`) { // a shell would change these
		name = "'" + name + "'"
	}
	return "--name " + name
}
