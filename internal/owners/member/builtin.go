package member

import (
	"context"
	"errors"
	"os"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/plain"
	"geodns/internal/base/problem"
	"geodns/internal/cluster/role"
	"geodns/internal/cluster/voter"
	"geodns/internal/config"
	"geodns/internal/control"
)

// This file connects the built-in etcd to the role.

// newVoter returns nil without the built-in etcd. It then deletes the data, which would be outdated if the setting returned.
func (m *Member) newVoter(cfg *config.Config) *voter.Voter {
	if m.Store.DB == nil {
		return nil // another server may have the directory too, and this one could not store a term
	}
	if !cfg.Fleet.Etcd.BuiltIn {
		_ = os.RemoveAll(cfg.EtcdDirectory())
		return nil
	}
	return voter.New(voter.Options{
		Dir: cfg.EtcdDirectory(), Listen: cfg.Fleet.Listen, Address: cfg.Fleet.Address(),
		Fleet: m.fleet, Carrier: m.Fleet, Client: m.takeover.client, Log: m.Log,
	})
}

// votersRole implements voter.Role.
type votersRole struct{ *Member }

func (r votersRole) View() role.View { return r.keeper.View() }

func (r votersRole) BecomeFirstPrimary() error {
	if !r.started.Load() {
		return errors.New("the zones are not loaded")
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
	for m != nil && m.takeover == nil && due.Sleep(ctx, time.Second) {
		// Starting over loses what is only in memory.
		if m.fleet().Etcd.BuiltIn && len(m.awaitedForBuiltIn()) == 0 && m.Store.SaveAll(false) == nil {
			return true
		}
	}
	return false
}

// awaitedForBuiltIn returns the members that must use etcd before this server does. The primary goes last, because
// its first term with etcd needs all members as witnesses, and it accepts no change until then.
func (m *Member) awaitedForBuiltIn() (names []string) {
	v := m.keeper.View()
	for _, other := range m.fleet().Others() {
		if v.Primary == m.fleet().Self && (!hearsDirectly(v, other.Name) || v.Heard[other.Name].Process == 0) {
			names = append(names, other.Name)
		}
	}
	return names
}

// takeoverStatus is takeover.status, which also covers a primary that waits to use the built-in etcd.
func (m *Member) takeoverStatus() *control.Takeover {
	if m.takeover == nil && m.fleet().Etcd.BuiltIn {
		return &control.Takeover{BuiltIn: true, Set: []string{}, Awaited: []string{}, WhyNot: notSetUp(m.awaitedForBuiltIn()).Error()}
	}
	return m.takeover.status()
}

func notSetUp(awaited []string) error {
	if len(awaited) == 0 {
		return errors.New("automatic takeover is being set up")
	}
	return errors.New("automatic takeover waits for " + plain.Join(awaited, "and") + " to run with fleet.etcd.built-in")
}

// explainFounding says what a new fleet with the built-in etcd waits for.
func (t *takeover) explainFounding(p *problem.Problem) {
	if t.voter == nil || p.Code != problem.NoPrimary {
		return
	}
	p.Remedy = "wait a few seconds for the first server in fleet.servers to become the primary"
	if awaited := t.voter.Awaited(); len(awaited) > 0 {
		p.Remedy = "start or reconnect " + plain.Join(awaited, "and") + "; the first server in fleet.servers then becomes the primary"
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
	before := m.keeper.State().Term
	p, err := m.keeper.PromoteWithoutEtcd(m.alive, o.Force, o.DryRun)
	// The term may have begun although it accepts no changes yet.
	if s := m.keeper.State(); !o.DryRun && p.Refused == "" && s.Term > before && s.Primary == m.fleet().Self {
		m.takeover.voter.FoundAgain()
	}
	return p, err
}
