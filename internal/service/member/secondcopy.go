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
	// commandWait limits the wait for a second member, so that a command takes less than three seconds longer.
	commandWait = 2800 * time.Millisecond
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
	return runBriefly(func(ctx context.Context) error {
		if !fleetOf(sc.Settings).Leads {
			return ErrNoVersion
		}
		carrying := sc.Publisher.State.Flush(zones)
		if len(carrying) == 0 {
			return ErrNoVersion
		}
		// A zone that cannot carry the command must not take the protection from the others.
		err := sc.awaitMember(ctx, lists.Map(carrying, wire.Domain.String))
		if err == nil && len(carrying) < len(zones) {
			return UncarriedError(slices.DeleteFunc(slices.Clone(zones), func(apex wire.Domain) bool { return slices.Contains(carrying, apex) }))
		}
		return err
	})
}

// AwaitVersion returns nil once a second member has the served version of a local zone.
func (sc *SecondCopy) AwaitVersion(name wire.Domain) error {
	return runBriefly(func(ctx context.Context) error { return sc.awaitMember(ctx, []string{name.String()}) })
}

// runBriefly returns within commandWait, even if work is blocked by a lock or by the disk.
func runBriefly(work func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), commandWait)
	defer cancel()
	result := make(chan error, 1)
	go func() { result <- work(ctx) }()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ErrUnconfirmed
	}
}

// awaitMember waits for the standby, because a takeover need not hear any other member. Without one, any member will do.
func (sc *SecondCopy) awaitMember(ctx context.Context, zones []string) error {
	for {
		present := sc.presentMembers()
		if len(present) == 0 {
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
			return sc.awaitAny(ctx, present, zones)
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
func (sc *SecondCopy) awaitAny(ctx context.Context, members, zones []string) error {
	results := make(chan bool, len(members))
	for _, name := range members {
		go func() { results <- sc.awaitZones(ctx, name, zones) }()
	}
	for range members {
		if <-results {
			return nil
		}
	}
	return ErrUnconfirmed
}

// awaitZones reports whether a member serves this server's versions of some zones before ctx is done.
func (sc *SecondCopy) awaitZones(ctx context.Context, member string, zones []string) bool {
	for some := range slices.Chunk(zones, maxAsked) {
		var asking sync.WaitGroup
		for _, name := range some {
			z := sc.Publisher.Serving(zonefile.Apex(name))
			asking.Go(func() {
				for z != nil && !sc.hasVersion(ctx, member, z) {
					if !due.Sleep(ctx, askAgainAfter) {
						return
					}
				}
			})
		}
		asking.Wait()
		if ctx.Err() != nil {
			return false
		}
	}
	return true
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
