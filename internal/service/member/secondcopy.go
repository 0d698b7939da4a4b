package member

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/change/publish"
	"geodns/internal/cluster/fleet"
	"geodns/internal/cluster/role"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/settings"
	"geodns/internal/transfer/fetch"
)

const (
	// askAgainAfter is the pause before a member that lacks a version is asked again.
	askAgainAfter = 25 * time.Millisecond
	// maxAsked limits the queries in flight to one member.
	maxAsked = 64
)

// The reasons why only this server has the effect of a command.
var (
	ErrNoVersion   = errors.New("no zone transfer carries it")
	ErrAlone       = errors.New("all other members are away")
	ErrUnconfirmed = errors.New("no other member has confirmed it in time")
)

// UncarriedError is like ErrNoVersion for some zones of a command. A second member has confirmed the others.
type UncarriedError []wire.Domain

func (e UncarriedError) Error() string {
	return ErrNoVersion.Error() + " in " + humanize.List(lists.Map(e, wire.Domain.String), 3)
}

// SecondCopy waits until other members have this server's versions. It has no state.
type SecondCopy struct {
	Settings  *settings.Current
	Fleet     *fleet.Fleet
	Publisher *publish.Publisher

	keeper *role.RoleKeeper
}

// SecondCopy returns nil unless there are other members.
func (m *Member) SecondCopy() *SecondCopy {
	if m == nil || len(fleetOf(m.Settings).Others()) == 0 {
		return nil
	}
	return &SecondCopy{Settings: m.Settings, Fleet: m.Fleet, Publisher: m.host.Publisher, keeper: m.keeper}
}

// AwaitCommands returns nil once a second member has the drains and failover decisions of some zones.
func (sc *SecondCopy) AwaitCommands(zones []wire.Domain) error {
	return runWhileProgressing(len(zones), func(ctx context.Context, confirmed func(int)) error {
		if !fleetOf(sc.Settings).Leads {
			return ErrNoVersion
		}
		carrying := sc.Publisher.State.Flush(zones)
		if len(carrying) == 0 {
			return ErrNoVersion
		}
		confirmed(0) // the wait for the other member begins now
		// A zone that cannot carry the command must not take the protection from the others.
		err := sc.awaitMember(ctx, lists.Map(carrying, wire.Domain.String), confirmed)
		if err == nil && len(carrying) < len(zones) {
			return UncarriedError(slices.DeleteFunc(slices.Clone(zones), func(apex wire.Domain) bool { return slices.Contains(carrying, apex) }))
		}
		return err
	})
}

// AwaitVersion returns nil once a second member has the served version of a local zone.
func (sc *SecondCopy) AwaitVersion(name wire.Domain) error {
	return runWhileProgressing(1, func(ctx context.Context, confirmed func(int)) error {
		return sc.awaitMember(ctx, []string{name.String()}, confirmed)
	})
}

// awaitMember waits for the standby, because a takeover need not hear any other member. Without one, any member will do.
func (sc *SecondCopy) awaitMember(ctx context.Context, zones []string, confirmed func(int)) error {
	// The standby's answers show no progress until the last of their zones has arrived, so the members are polled meanwhile.
	served := make(chan error, 1)
	poll := sync.OnceFunc(func() {
		go func() { served <- sc.awaitAny(ctx, sc.presentMembers(), zones, confirmed) }()
	})
	if len(zones) > 1 {
		poll()
	}
	for {
		if len(sc.presentMembers()) == 0 {
			return ErrAlone
		}
		err := role.ErrNoStandby
		if auto := sc.keeper.Auto; auto != nil {
			err = auto.AskStandby(ctx, zones)
		}
		switch {
		case err == nil:
			return nil
		case errors.Is(err, role.ErrNoStandby):
			poll()
			return <-served
		case !due.Sleep(ctx, askAgainAfter):
			return ErrUnconfirmed
		}
	}
}

// presentMembers lists the members that are heard, and have not announced a stop.
func (sc *SecondCopy) presentMembers() (names []string) {
	for name, report := range sc.keeper.View().Heard {
		if !report.Stopping && !sc.Fleet.IsStopped(name) {
			names = append(names, name)
		}
	}
	return names
}

// awaitAny returns nil once one member serves all the zones. The queries to the others end with ctx.
func (sc *SecondCopy) awaitAny(ctx context.Context, members, zones []string, confirmed func(int)) error {
	results := make(chan bool, len(members))
	for _, name := range members {
		go func() { results <- sc.awaitZones(ctx, name, zones, confirmed) }()
	}
	for range members {
		if <-results {
			return nil
		}
	}
	return ErrUnconfirmed
}

// awaitZones reports whether a member serves this server's versions of some zones before ctx is done. It asks about
// the missing zones in turn, because the member fetches them in an order of its own.
func (sc *SecondCopy) awaitZones(ctx context.Context, member string, zones []string, confirmed func(int)) bool {
	missing := lists.Map(zones, func(name string) *zone.Zone { return sc.Publisher.Serving(zonefile.Apex(name)) })
	for len(missing) > 0 {
		n := min(len(missing), maxAsked)
		lacking := sc.findLacking(ctx, member, missing[:n])
		missing = append(missing[n:], lacking...)
		confirmed(len(zones) - len(missing))
		if len(lacking) > 0 && !due.Sleep(ctx, askAgainAfter) {
			return false
		}
	}
	return true
}

// findLacking returns the versions that a member does not serve. A version is nil if its zone was removed.
func (sc *SecondCopy) findLacking(ctx context.Context, member string, versions []*zone.Zone) []*zone.Zone {
	lacking := make([]*zone.Zone, len(versions))
	var asking sync.WaitGroup
	for i, z := range versions {
		asking.Go(func() {
			if z != nil && !sc.hasVersion(ctx, member, z) {
				lacking[i] = z
			}
		})
	}
	asking.Wait()
	return slices.DeleteFunc(lacking, func(z *zone.Zone) bool { return z == nil })
}

// hasVersion reports whether a member serves z, or a version that this server has made from z.
func (sc *SecondCopy) hasVersion(ctx context.Context, member string, z *zone.Zone) bool {
	to, err := contactOf(sc.Settings, member)
	if err != nil {
		return false
	}
	theirs, err := fetch.Compare(ctx, to, z, sc.Settings.Keys())
	if err != nil {
		return false
	}
	if theirs.Serial == z.Serial() {
		return theirs.Match != fetch.Differs
	}
	// A higher serial proves nothing if another primary may have made it.
	own := sc.Publisher.Serving(z.Domain())
	madeHere := own != nil && !wire.NewerSerial(theirs.Serial, own.Serial())
	follows := sc.keeper.View().Heard[member].Role == lineage.Of(z).Role
	return wire.NewerSerial(theirs.Serial, z.Serial()) && madeHere && follows
}
