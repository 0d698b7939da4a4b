package member

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/plain"
	"geodns/internal/base/problem"
	"geodns/internal/cluster/role"
	"geodns/internal/cluster/voter"
	"geodns/internal/config"
	"geodns/internal/control"
	"geodns/internal/dns/lineage"
	"geodns/internal/server"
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
func (m *Member) newVoter(cfg *config.Config) *voter.Voter {
	// Without the store, another server may have the directory too, and this one could not store a term.
	if !cfg.Fleet.Etcd.BuiltIn || m.takeover == nil || m.Store.DB == nil {
		return nil
	}
	return voter.New(voter.Options{
		Dir: cfg.EtcdDirectory(), Listen: cfg.Fleet.Listen, Address: cfg.Fleet.Address(),
		Fleet: m.fleet, Carrier: m.Fleet, Client: m.takeover.client, Log: m.Log,
	})
}

// failingVoter names a voter whose disk fails, or has no recent proof. Its etcd has reserved some room, so it may still
// answer, and then exit in the middle of a takeover.
func (m *Member) failingVoter() error {
	f, heard := m.fleet(), m.keeper.View().Heard
	for _, v := range f.Voters() {
		if heard[v.Name].Flaw == role.FlawStore || (v.Name == f.Self && !m.takeover.store.proven()) {
			return fmt.Errorf("the disk of %s is not known to work and have room, and that server is needed to decide on a takeover", v.Name)
		}
	}
	return nil
}

// votersRole implements voter.Role.
type votersRole struct{ *Member }

func (r votersRole) View() role.View { return r.keeper.View() }

func (r votersRole) BecomeFirstPrimary() error {
	if !r.started.Load() {
		return errors.New("the zones are not loaded")
	}
	if p, _ := r.Promote(control.PromoteRequest{DryRun: true}); len(p.Keyless) > 0 { // the promotion reports any error
		return errors.New("another server has the signing keys")
	}
	p, err := r.Promote(control.PromoteRequest{})
	if err == nil && p.Refused != "" {
		err = errors.New(p.Refused)
	}
	return err
}

// AwaitBuiltIn waits until a reload has turned the built-in etcd on, and this server should start over to use it. It
// returns false if ctx is done first, or if the server has an etcd already.
func (m *Member) AwaitBuiltIn(ctx context.Context) bool {
	for m != nil && m.takeover == nil && due.Rest(ctx, time.Second) {
		cfg := m.Settings.Config()
		if !cfg.Fleet.Etcd.BuiltIn || m.builtInObstacle() != nil {
			continue
		}
		if m.Store.SaveAll(false) != nil { // starting over loses what is only in memory
			continue
		}
		// A secondary gets the directory with the cluster, so that it still waits if it becomes the primary first.
		if m.keeper.View().Primary != cfg.Fleet.Self || os.MkdirAll(cfg.EtcdDirectory(), 0o700) == nil {
			return true
		}
	}
	return false
}

// builtInObstacle returns why the primary cannot use the built-in etcd yet. It goes last, because its first term with
// etcd needs a cluster, and all members as witnesses. It would accept no change until then.
func (m *Member) builtInObstacle() error {
	v, f := m.keeper.View(), m.fleet()
	if v.Primary != f.Self {
		return nil
	}
	var awaited []string
	users := voter.Users(m.Fleet)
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
			return fmt.Errorf("automatic takeover cannot be set up: %w", plain.WithoutRemedy(err))
		}
	}
	return nil
}

// takeoverStatus is takeover.status, which also covers a primary that waits to use the built-in etcd.
func (m *Member) takeoverStatus() *control.Takeover {
	if m.takeover == nil && m.fleet().Etcd.BuiltIn {
		why := cmp.Or(m.builtInObstacle(), errors.New("automatic takeover is being set up, which needs a store that works"))
		return &control.Takeover{BuiltIn: true, Set: []string{}, Awaited: []string{}, WhyNot: why.Error()}
	}
	return m.takeover.status()
}

func notSetUp(awaited []string) error {
	return errors.New("automatic takeover waits for " + plain.Join(awaited, "and") + " to run with fleet.etcd.built-in")
}

// explainFounding says what a new fleet with the built-in etcd waits for.
func (t *takeover) explainFounding(p *problem.Problem) {
	if t.voter == nil || p.Code != problem.NoPrimary {
		return
	}
	p.Remedy = "wait a few seconds for a server to become the primary; if your zones were signed before, " +
		"run geodns promote on the server that has their keys"
	if awaited := t.voter.Awaited(); len(awaited) > 0 {
		p.Remedy = "start or reconnect " + plain.Join(awaited, "and") + "; one server then becomes the primary by itself"
	}
}

// promote carries out a request.
func (m *Member) promote(o control.PromoteRequest) (role.Promotion, error) {
	switch {
	case !o.NewEtcd:
		return m.keeper.Promote(m.alive, o.Force, o.DryRun)
	case m.takeover == nil || m.takeover.voter == nil:
		return role.Promotion{}, errors.New("--new-etcd requires fleet.etcd.built-in, and a store that works")
	case m.takeover.lastDiagnosis().Answers && m.takeover.lastDiagnosis().Refusal == nil:
		return role.Promotion{}, errors.New("etcd works, so --new-etcd is not needed; see geodns status")
	}
	if !o.Force {
		return m.foundWithAll(o.DryRun)
	}
	before := m.keeper.State().Term
	p, err := m.keeper.PromoteWithoutEtcd(m.alive, o.DryRun)
	// The term may have begun although it accepts no changes yet.
	if s := m.keeper.State(); !o.DryRun && s.Term > before && s.Primary == m.fleet().Self {
		m.takeover.voter.FoundAgain()
	}
	return p, err
}

// foundWithAll replaces the built-in etcd if all members agree that it is lost. That needs no new term: the role's
// rules treat the new etcd like one that was emptied.
func (m *Member) foundWithAll(dryRun bool) (role.Promotion, error) {
	v, f := m.keeper.View(), m.fleet()
	p := role.Promotion{Kind: role.None, From: v.Role, To: v.Role}
	for _, other := range f.Others() {
		if !hearsDirectly(v, other.Name) {
			p.Unheard = append(p.Unheard, other.Name)
		}
	}
	switch reaching := m.takeover.voter.WhoReaches(); {
	case reaching != nil:
		p.Refused = "etcd still works for " + plain.Join(reaching, "and") + ", so repair this server's connection to it"
	case p.Unheard != nil:
		p.Refused = "not heard: " + strings.Join(p.Unheard, ", ") + "; if they are only cut off, there can be two primaries, " +
			"and going ahead can lose updates"
	case v.Term != 0 && v.Primary != f.Self:
		return p, fmt.Errorf("%s is the primary; run this command there", v.Primary)
	case !dryRun:
		m.takeover.voter.FoundAgain()
	}
	return p, nil
}
