package role

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/dns/lineage"
)

// Kind is the way in which a server becomes the primary.
type Kind string

// Values of Kind.
const (
	None       Kind = "none"       // it is the primary already
	First      Kind = "first"      // there was no primary
	Switchover Kind = "switchover" // the primary hands over
	Takeover   Kind = "takeover"   // the primary is not heard
	Release    Kind = "release"    // it is the primary, and stops waiting for the others
)

// Promotion describes a promotion, or what one would do.
type Promotion struct {
	Kind     Kind
	From, To lineage.Role
	// Unheard lists the members whose copies are unknown.
	Unheard []string
	// Copies lists the versions that are taken from other members.
	Copies []Copy
	// Refused is why the promotion needs force, or "".
	Refused string
}

// Promote makes this server the primary, and waits until it writes. With dryRun it changes nothing.
func (k *RoleKeeper) Promote(ctx context.Context, force, dryRun bool) (Promotion, error) {
	if !k.act(ctx) {
		return Promotion{}, errors.New("the server is busy or stopping; try again")
	}
	defer func() { <-k.acting }()
	p := k.assess(ctx)
	allowed := p.Refused == "" || force
	if p.Kind == Switchover && allowed && !dryRun {
		switch err := k.switchOver(ctx); {
		case errors.Is(err, errSilent): // this may now be a takeover
			p = k.assess(ctx)
		case err != nil && !force:
			return p, fmt.Errorf("the switchover failed, and %s remains the primary: %w", p.From.Primary, err)
		case err != nil: // force goes ahead without the primary's consent
			p.Kind = Takeover
		}
	}
	if dryRun && (p.Kind == First || p.Kind == Takeover) {
		k.forecast(ctx, &p)
	}
	if force {
		p.Refused = ""
	}
	if dryRun || p.Refused != "" || p.Kind == None {
		return p, nil
	}
	if err := ctx.Err(); err != nil {
		return p, err
	}
	err := k.becomePrimary(ctx, &p, force)
	return p, err
}

// becomePrimary carries out a promotion that may go ahead, and adds the outcome to p.
func (k *RoleKeeper) becomePrimary(ctx context.Context, p *Promotion, force bool) error {
	// In a switchover the former primary has begun the term. A Release without fleet.etcd keeps its term.
	needsTerm := p.Kind != Switchover && p.To != p.From
	if needsTerm {
		k.unchecked = force
		if err := k.raise(ctx, p.To); err != nil {
			k.unchecked = false
			return err
		}
	}
	k.promoted = true
	k.forced = force

	// The steps in awaitWriting set these two.
	k.taken = nil
	k.skipped = nil
	err := k.awaitWriting(ctx)
	p.To = k.State().Role
	p.Copies = k.taken
	p.Unheard = append(p.Unheard, k.skipped...)
	return err
}

// forecast adds to p what a new term would take from the members, and what it would wait for.
func (k *RoleKeeper) forecast(ctx context.Context, p *Promotion) {
	answers := survey(ctx, direct(k.heard()), k.ask)
	d := plan(State{Writer: lineage.Writer{Role: p.To}, Phase: Gathering}, k.o.Host.History(), answers)
	p.Copies = d.take
	p.Unheard = append(p.Unheard, unanswered(answers)...)
	if d.wait != nil && p.Refused == "" {
		p.Refused = waitsFor(d.wait)
	}
}

func waitsFor(obstacle error) string {
	return "the promotion waits, because another server may have later updates: " + strings.ReplaceAll(obstacle.Error(), "\n", "; ")
}

// assess finds out how this server can become the primary. It waits until reports that are still on their
// way can no longer change the result.
func (k *RoleKeeper) assess(ctx context.Context) Promotion {
	for begin := time.Now(); ; {
		k.step(ctx)
		p := k.assessNow()
		// A process that has just started may not have received every member's report yet.
		mayHearMore := len(p.Unheard) > 0 && time.Since(k.started) < HeardFor && p.Kind != None
		// A refusal may rest on a report that is about to expire, such as one that the lost primary is still heard.
		refusalMayEnd := p.Refused != "" && time.Since(begin) <= HeardFor+announceEvery
		if !mayHearMore && !refusalMayEnd {
			return p
		}
		if !due.Sleep(ctx, stepEvery) {
			return p
		}
	}
}

// assessNow returns the promotion that the current reports allow.
func (k *RoleKeeper) assessNow() Promotion {
	v := k.View()
	heard := direct(v.Heard)
	p := Promotion{From: v.Role, To: lineage.Role{Term: v.Term + 1, Primary: k.o.Name}}
	p.Unheard = slices.DeleteFunc(k.o.Host.Others(), func(name string) bool {
		_, ok := heard[name]
		return ok
	})
	primary, primaryHeard := heard[v.Primary]
	switch {
	case v.Phase == Writing || v.Phase == HandingOver:
		p.Kind = None
		p.To = v.Role
	case v.Primary == k.o.Name:
		p.Kind = Release
		p.To = v.Role
		p.Refused = k.whyNotRelease(v.Obstacle)
	case primaryHeard:
		p.Kind = Switchover
	case v.Term == 0:
		p.Kind = First
	case len(v.HeardBy) > 0:
		p.Kind = Takeover
		p.Refused = fmt.Sprintf("%s is still running: this server does not hear it, but it reaches %s",
			v.Primary, strings.Join(v.HeardBy, ", "))
	default:
		p.Kind = Takeover
	}
	if v.Auto {
		k.Auto.vet(&p)
	} else if p.Kind == Switchover && primary.usesEtcd() {
		p.Refused = "this server runs without fleet.etcd, so no server would confirm its updates or take over from it"
	}
	return p
}

// whyNotRelease returns why a primary that does not write yet needs force to go ahead.
func (k *RoleKeeper) whyNotRelease(obstacle error) string {
	if obstacle != nil && k.promoted { // an earlier promotion is still waiting
		return waitsFor(obstacle)
	}
	return "this server is the primary, but has not compared its zones with any other server, " +
		"and one of them may have been promoted; " +
		"with a store from a backup, going ahead can also drop later updates"
}

// awaitWriting takes the steps from gathering to writing.
func (k *RoleKeeper) awaitWriting(ctx context.Context) error {
	var obstacle error
	for begin := time.Now(); ; {
		k.step(ctx)
		v := k.View()
		obstacle = cmp.Or(v.Obstacle, obstacle)
		switch {
		case v.Primary != k.o.Name:
			return fmt.Errorf("%s has become the primary instead, in term %d", v.Primary, v.Term)
		case v.Phase == Writing:
			return nil
		case time.Since(begin) > handOverFor, !due.Sleep(ctx, stepEvery):
			return fmt.Errorf("this server is the primary in term %d, but accepts no changes yet, and keeps trying: %w; "+
				"geodns status has the next step",
				v.Term, cmp.Or(obstacle, ctx.Err(), context.DeadlineExceeded))
		}
	}
}
