package member

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
	"geodns/internal/cluster/builtinetcd"
	"geodns/internal/cluster/fleet"
	"geodns/internal/cluster/role"
	"geodns/internal/config"
	"geodns/internal/control"
	"geodns/internal/dns/lineage"
	"geodns/internal/server"
	"geodns/internal/service/persist"
	"geodns/internal/service/settings"
)

// This file connects the built-in etcd to the role.

// startsWithEtcd reports whether a server in a role uses fleet.etcd from its start. A primary that has never used the
// built-in etcd could not accept changes until all members do, so it waits in AwaitBuiltIn, which creates the directory.
func startsWithEtcd(cfg *config.Config, stored lineage.Role) bool {
	_, err := os.Stat(cfg.EtcdDirectory())
	waits := cfg.Fleet.Etcd.BuiltIn && stored.Primary == cfg.Fleet.Self && err != nil
	return cfg.Fleet.Etcd.Enabled() && !waits
}

// newVoter returns nil unless this server uses the built-in etcd.
func (m *Member) newVoter(cfg *config.Config) *builtinetcd.Voter {
	// With a temporary store, this server could not store a term.
	if !cfg.Fleet.Etcd.BuiltIn || m.takeover == nil || !m.Store.Durable() {
		return nil
	}
	return builtinetcd.New(builtinetcd.Options{
		Dir: cfg.EtcdDirectory(), Listen: cfg.Fleet.Listen, Address: cfg.Fleet.Address(),
		Fleet: func() *config.Fleet { return fleetOf(m.Settings) }, Carrier: m.Fleet, Client: m.takeover.client, Log: m.Log,
	})
}

// builtInEtcd decides when this server can use the built-in etcd, and says what it waits for.
type builtInEtcd struct {
	Settings *settings.Current
	Store    *persist.Store
	Fleet    *fleet.Fleet

	keeper   *role.RoleKeeper
	takeover *takeover // nil without fleet.etcd
}

// failingVoter names a voter whose disk fails, or has no recent proof. Its etcd has reserved some room, so it may still
// answer, and then exit in the middle of a takeover.
func (be *builtInEtcd) failingVoter() error {
	f, heard := fleetOf(be.Settings), be.keeper.View().Heard
	for _, v := range f.Voters() {
		if heard[v.Name].Flaw == role.FlawStore || (v.Name == f.Self && !be.takeover.store.proven()) {
			return fmt.Errorf("the disk of %s is not known to work and have room, and that server is needed to decide on a takeover", v.Name)
		}
	}
	return nil
}

// votersRole implements builtinetcd.Role.
type votersRole struct {
	keeper   *role.RoleKeeper
	promoter atomic.Pointer[promoter] // nil until the zones are loaded
}

func (r *votersRole) View() role.View { return r.keeper.View() }

func (r *votersRole) BecomeFirstPrimary() error {
	pm := r.promoter.Load()
	if pm == nil {
		return errors.New("the zones are not loaded")
	}
	if p, _ := pm.promote(control.PromoteRequest{DryRun: true}); len(p.Keyless) > 0 { // the promotion reports any error
		return errors.New("another server has the signing keys")
	}
	p, err := pm.promote(control.PromoteRequest{})
	if err == nil && p.Refused != "" {
		err = errors.New(p.Refused)
	}
	return err
}

// awaitTurnedOn is Member.AwaitBuiltIn.
func (be *builtInEtcd) awaitTurnedOn(ctx context.Context) bool {
	for be.takeover == nil && due.Rest(ctx, time.Second) {
		cfg := be.Settings.Config()
		if !cfg.Fleet.Etcd.BuiltIn || be.builtInObstacle() != nil {
			continue
		}
		if be.Store.SaveAll(false) != nil { // starting over loses what is only in memory
			continue
		}
		// A secondary gets the directory with the cluster, so that it still waits if it becomes the primary first.
		if be.keeper.View().Primary != cfg.Fleet.Self || os.MkdirAll(cfg.EtcdDirectory(), 0o700) == nil {
			return true
		}
	}
	return false
}

// builtInObstacle returns why the primary cannot use the built-in etcd yet. It goes last, because its first term with
// etcd needs a cluster, and all members as witnesses. It would accept no change until then.
func (be *builtInEtcd) builtInObstacle() error {
	v, f := be.keeper.View(), fleetOf(be.Settings)
	if v.Primary != f.Self {
		return nil
	}
	var awaited []string
	users := builtinetcd.Users(be.Fleet)
	for _, other := range f.Others() {
		if !hearsDirectly(v, other.Name) || !slices.Contains(users, other.Name) {
			awaited = append(awaited, other.Name)
		}
	}
	if awaited != nil {
		return notSetUp(awaited)
	}
	for _, at := range f.EtcdListen() {
		if err := server.Obstacle("tcp", at); err != nil {
			return fmt.Errorf("automatic takeover cannot be set up: %w", humanize.WithoutRemedy(err))
		}
	}
	return nil
}

// takeoverStatus is takeover.status, which also covers a primary that waits to use the built-in etcd.
func (be *builtInEtcd) takeoverStatus() *control.Takeover {
	if be.takeover == nil && fleetOf(be.Settings).Etcd.BuiltIn {
		why := cmp.Or(be.builtInObstacle(), errors.New("automatic takeover is being set up, which needs a store that works"))
		return &control.Takeover{BuiltIn: true, Set: []string{}, Awaited: []string{}, WhyNot: why.Error()}
	}
	return be.takeover.status()
}

func notSetUp(awaited []string) error {
	return errors.New("automatic takeover waits for " + humanize.Join(awaited, "and") + " to run with fleet.etcd.built-in")
}

// explainFounding says what a new fleet with the built-in etcd waits for.
func (t *takeover) explainFounding(p *problem.Problem) {
	if t.voter == nil || p.Code != problem.NoPrimary {
		return
	}
	*p = p.Advise("wait a few seconds for a server to become the primary; only if your zones were signed before, "+
		"on the server that has their keys, run", "geodns promote")
	if awaited := t.voter.Awaited(); len(awaited) > 0 {
		p.Remedy, p.Command = "start or reconnect "+humanize.Join(awaited, "and")+"; one server then becomes the primary by itself", ""
	}
}
