package role

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"geodns/internal/dns/lineage"
)

// PromoteWithoutEtcd begins a new term that no etcd records, also on a primary that is writing. It is for an etcd
// that is lost for good: the new term outranks the record in any remains of it. Without force it needs all members,
// because they then have every acknowledged update, and none can be in another term.
func (k *RoleKeeper) PromoteWithoutEtcd(ctx context.Context, force, dryRun bool) (Promotion, error) {
	if !k.act(ctx) {
		return Promotion{}, errors.New("the server is busy or stopping; try again")
	}
	defer func() { <-k.acting }()
	p := k.assess(ctx)
	if p.Kind == Switchover {
		return p, fmt.Errorf("%s is the primary; run this command there", p.From.Primary)
	}
	if p.Kind == None {
		p.Kind = Release
	}
	p.To = lineage.Role{Term: p.From.Term + 1, Primary: k.o.Name}
	p.Refused = ""
	if len(p.Unheard) > 0 && !force {
		p.Refused = "not heard: " + strings.Join(p.Unheard, ", ") + "; if they are only cut off, there can be two primaries, " +
			"and going ahead can lose updates"
	}
	if dryRun || p.Refused != "" {
		return p, nil
	}
	if k.State().Phase.Leads() {
		k.enterPhase(Starting) // so that it keeps its zones and drains
	}
	err := k.becomePrimary(ctx, &p, force, true)
	return p, err
}
