package role

import (
	"context"
	"errors"
	"fmt"

	"geodns/internal/dns/lineage"
)

// PromoteWithoutEtcd is like Promote with force, but also begins a new term on a primary that is writing. It is for an
// etcd that is permanently lost: the new term outranks the record in any remains of it.
func (k *RoleKeeper) PromoteWithoutEtcd(ctx context.Context, dryRun bool) (Promotion, error) {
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
	if dryRun {
		return p, nil
	}
	if k.State().Phase.Leads() {
		k.enterPhase(Starting) // so that it keeps its zones and drains
	}
	err := k.becomePrimary(ctx, &p, true)
	return p, err
}
