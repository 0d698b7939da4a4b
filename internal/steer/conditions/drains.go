package conditions

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/paged"
	"geodns/internal/health"
	"geodns/internal/steer"
)

// drains holds the commands that remove sites and nodes from answers. Its fields are replaced,
// and only setTransferred modifies one in place.
//
// The lists always match the drains in force. A drain that would remove a steered name's last live
// node is refused unless it is forced. An accepted drain takes effect even if it cannot be stored.
type drains struct {
	local health.Drains // set on this server
	// cancellations hides some of the transferred drains; see waiting.go.
	cancellations health.Cancellations
	// index looks up the local and transferred drains by zone and name; at is the time of its last update.
	at    time.Time
	index steer.DrainIndex
	next  time.Time // next start or end of a drain, or zero
	// sharedIndex is like index without the drains that are Local. It is nil if there are none.
	sharedIndex steer.DrainIndex
}

func (d *drains) setWhileIsolated() health.Drains {
	return slices.DeleteFunc(slices.Clone(d.local), func(x health.Drain) bool { return !x.Isolated })
}

// setDrains applies the given local drains together with the transferred ones. It leaves unaffected
// zones untouched.
func (n *change) setDrains(local health.Drains) {
	n.indexDrains(local)
	n.applyDrains()
}

func (n *change) indexDrains(local health.Drains) {
	n.local = local
	all := slices.Concat(local, n.cancellations.Filter(n.k.listTransferred(n.clock)))
	n.at = n.clock
	n.index = steer.IndexDrains(all, n.at)
	n.next = all.Next(n.at)
	n.sharedIndex = nil
	if shared := all.WithoutLocal(); len(shared) < len(all) {
		n.sharedIndex = steer.IndexDrains(shared, n.at)
	}
	clear(n.sharedBits)
}

func (n *change) applyDrains() {
	for _, z := range n.k.zones {
		n.applyDrainsTo(z)
	}
}

func (n *change) applyDrainsTo(z *steered) {
	b := n.served(z).Steering
	bits, until := b.DrainedBy(n.index)
	changed := !slices.Equal(bits, b.Drained) || !slices.Equal(until, b.Until.Slice())
	mayBeHidden := n.sharedIndex != nil && bits != nil // a Local drain of the same thing keeps the bits as they are
	if changed || mayBeHidden {
		b = n.writable(z)
		b.Drained, b.Until = bits, paged.Of(until)
		n.updateAll(z)
	}
}

// advanceDrains starts and ends the drains that are due, and reports whether there were any.
func (n *change) advanceDrains() bool {
	log := n.k.o.Log
	local := n.local
	if alone := n.setWhileIsolated(); len(alone) > 0 && !n.k.isolated() {
		log.Info("this server is no longer isolated: drains set during isolation have ended",
			"event", "isolation-drains-ended", "drains", len(alone))
		local = local.Without(alone)
	}
	isDue := !n.next.IsZero() && !n.next.After(n.clock)
	clockSetBack := n.clock.Before(n.at)
	reconnected := len(local) != len(n.local)
	if !isDue && !clockSetBack && !reconnected {
		return false
	}
	n.setDrains(slices.DeleteFunc(slices.Clone(local), func(d health.Drain) bool {
		switch {
		case d.Over(n.clock):
			log.With("event", "drain-ended").Info("drain ended", drainAttrs(&d)...)
			delete(n.k.lastToken, d.Name)
			return true
		case !d.Active(n.at) && d.Active(n.clock):
			log.With("event", "drain-started").Info("drain started", drainAttrs(&d)...)
		}
		return false
	}))
	return true
}

func (k *SnapshotKeeper) isolated() bool { return k.o.Health != nil && k.o.Health.Isolated() }

// Drains returns the local and the transferred drains, both active and scheduled.
func (k *SnapshotKeeper) Drains() (local, foreign health.Drains) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Clone(k.local), k.foreign(time.Now())
}

// DrainsChanged returns when a drain was last set, started or ended.
func (k *SnapshotKeeper) DrainsChanged() time.Time {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.at
}

// LocalDrains is like Drains, without the cost of listing the transferred ones.
func (k *SnapshotKeeper) LocalDrains() health.Drains {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Clone(k.local)
}

func drainAttrs(d *health.Drain) []any {
	attrs := []any{"name", d.Name}
	if d.Zone != "" {
		attrs = append(attrs, "zone", d.Zone)
	}
	if d.Owner != "" {
		attrs = append(attrs, "owner", d.Owner)
	}
	attrs = append(attrs, "from", d.From.UTC().Format(time.RFC3339))
	if !d.Until.IsZero() {
		attrs = append(attrs, "until", d.Until.UTC().Format(time.RFC3339))
	}
	if d.Reason != "" {
		attrs = append(attrs, "reason", d.Reason)
	}
	return attrs
}

// MaxReason is the maximum length of a command's reason, in bytes.
const MaxReason = 200

func checkReason(reason string) error {
	if len(reason) > MaxReason {
		return fmt.Errorf("the reason is too long (%d bytes, limit %d); shorten it", len(reason), MaxReason)
	}
	return nil
}

// DrainOrder is a drain command.
type DrainOrder struct {
	// Zone (optional) and Name identify the site or node: see health.Drain.
	Zone, Name string
	// Owners, if not empty, limits the drain to these steered names.
	Owners []string
	// At is the start time, or zero for now. For is the duration, or 0 to drain until cancelled.
	At     time.Time
	For    time.Duration
	Reason string
	// Force allows draining the last live node of a steered name.
	Force bool
	// DryRun reports the effects without applying them.
	DryRun bool
	By     Caller
}

// Drained is the result of a drain or undrain command, or of its dry run.
type Drained struct {
	// Drains lists the drains that were set or cancelled. Others lists the name's other active or
	// scheduled drains.
	Drains, Others health.Drains
	// Places lists the affected sites and nodes.
	Places []Place
	// Effects describes how steered names change when the command takes effect.
	Effects []Effect
	// Refused is set if nothing was done because a name would lose its last live node.
	Refused bool
	// Unstored is the reason that the command will not survive a restart, or "" if it will.
	Unstored string
}

// Drain drains a site or node. It returns an error if the command is invalid.
func (k *SnapshotKeeper) Drain(o DrainOrder) (out Drained, err error) {
	done := k.replace(func(n *change) bool {
		var d health.Drain
		if d, err = o.drain(n.clock); err != nil {
			return false
		}
		if out.Places, err = k.find(o.Zone, d.Name); err != nil {
			return false
		}
		if o.Zone != "" {
			d.Zone = out.Places[0].Zone
		}
		d.Isolated = k.isolated()
		if a := o.By.Absence; a != nil && !d.Isolated {
			d.Wait = health.Wait{Since: n.clock, Sent: a.Sent}
			n.ordersDrain = d.Immediate
		}
		d.Local = k.followsAnother() && !d.Waits()
		if out.Drains, err = limitTo(&n.w, d, o.Owners); err != nil {
			return false
		}
		out.Drains = slices.DeleteFunc(out.Drains, func(x health.Drain) bool { return n.isUndrainedSince(x, o.By.Waited) })
		if len(out.Drains) == 0 {
			err = ErrUndrainedSince
			return false
		}
		list := n.local
		for i := range out.Drains {
			out.Drains[i] = list.Continue(out.Drains[i], n.clock)
			list = list.With(out.Drains[i], n.clock)
		}
		if err = n.checkScheduled(o.By, list); err != nil {
			return false
		}
		out.Others = o.By.Concerns(list).Of(d.Zone, d.Name).Without(out.Drains)
		then := n.prepareJudgement(&d)
		before := then.snapshot()
		then.setDrains(list)
		out.Effects = effects(before, then.snapshot())
		out.Refused = !o.Force && slices.ContainsFunc(out.Effects, func(e Effect) bool { return e.Lost })
		if out.Refused || o.DryRun {
			return false
		}
		for i := range out.Drains {
			k.o.Log.With("event", "drain-set").Info("drain set", append(o.By.logAttrs(drainAttrs(&out.Drains[i])), "force", o.Force)...)
		}
		k.lastToken[d.Name] = o.By.Token
		k.commanded[d.Name] = true
		if then != n {
			n.setDrains(list)
		}
		return true
	})
	if err != nil {
		return out, err
	}
	out.Unstored = k.stored(done)
	return out, nil
}

// prepareJudgement returns the state in which the effects of d are judged. Unless that is n, it is never applied.
func (n *change) prepareJudgement(d *health.Drain) *change {
	others := n.local
	if !d.StaysHere() && !d.Waits() {
		others = others.Without(n.listHiding(d.Name))
	}
	if !d.From.After(n.clock) && len(others) == len(n.local) {
		return n
	}
	then := n.k.begin()
	then.clock = due.Later(d.From, n.clock) // a scheduled drain is judged when it starts
	then.setDrains(others)
	return then
}

// drain validates the command and converts it to a health.Drain.
func (o *DrainOrder) drain(now time.Time) (d health.Drain, err error) {
	d = health.Drain{Name: unitName(o.Name), From: o.At, Reason: o.Reason, Token: o.By.Token}
	switch {
	case d.From.IsZero():
		d.From = now
		d.Immediate = true
	case d.From.After(now.AddDate(100, 0, 0)):
		return d, errors.New("--at is more than 100 years in the future; check the year")
	case d.From.Before(now):
		return d, fmt.Errorf("--at %s is in the past; omit it to start now", d.From.UTC().Format(time.RFC3339))
	}
	if o.For < 0 {
		return d, errors.New("--for must be positive")
	}
	if o.For > 0 {
		d.Until = d.From.Add(o.For)
	}
	return d, checkReason(o.Reason)
}

// UndrainAs cancels drains of a site or node, in one zone or in all: see toCancel. If owners are
// given, it cancels only drains that are limited to them.
func (k *SnapshotKeeper) UndrainAs(by Caller, zone, name string, dryRun bool, owners ...string) (out Drained, err error) {
	name, zone = unitName(name), absolute(zone)
	done := k.replace(func(n *change) bool {
		k.commanded[name] = k.commanded[name] || !dryRun // even if the drain has yet to be recovered
		cancellable := n.listCancellable(by)
		if out.Drains, err = by.own(cancellable.Of(zone, name)); err != nil {
			return false
		}
		if out.Drains, err = n.toCancel(out.Drains, owners); err != nil {
			return false
		}
		if !dryRun {
			n.noteUndrain(by, zone, name, owners, out.Drains)
		}
		list := n.local.Without(out.Drains)
		out.Others = cancellable.Of("", name).Without(out.Drains)
		if len(out.Drains) == 0 {
			err = n.notDrained(cancellable, zone, name)
			return false
		}
		// Ignore an unknown name: its zone may have been removed since the drain was set.
		out.Places, _ = k.find(zone, name)
		before := n.snapshot()
		n.hide(out.Drains, zone, by.Absence)
		n.setDrains(list)
		out.Effects = effects(before, n.snapshot())
		isForAll := !k.followsAnother() && len(out.Drains.WithoutLocal()) > 0
		if hiding := n.listHiding(name); isForAll && len(hiding) > 0 {
			out.Effects = k.judgeUndrain(list.Without(hiding), hiding)
		}
		if dryRun {
			return false
		}
		for i := range out.Drains {
			k.o.Log.With("event", "drain-cancelled").Info("drain cancelled", by.logAttrs(drainAttrs(&out.Drains[i]))...)
		}
		k.lastToken[name] = by.Token
		return true
	})
	if done && k.o.Store != nil {
		out.Unstored = k.stored(true) // if this fails, a restart restores the drain
	}
	return out, err
}

// judgeUndrain returns the effects on the other servers if only the drains in list remain. k.mu is held.
func (k *SnapshotKeeper) judgeUndrain(list, hiding health.Drains) []Effect {
	then := k.begin()
	then.setDrains(then.local.Without(hiding))
	before := then.snapshot()
	then.setDrains(list)
	return effects(before, then.snapshot())
}

// unitName normalises a site or node name to a lower-case label or a canonical address.
func unitName(name string) string {
	if a, err := netip.ParseAddr(name); err == nil {
		return a.Unmap().String()
	}
	return strings.ToLower(name)
}
