package daemon

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"geodns/internal/base/handover"
	"geodns/internal/change/update"
	"geodns/internal/cluster/fleet"
	"geodns/internal/cluster/role"
	"geodns/internal/config"
	"geodns/internal/daemon/probing"
	"geodns/internal/daemon/process"
	"geodns/internal/geo"
	"geodns/internal/server/certs"
	"geodns/internal/service/files"
	"geodns/internal/steer/monitor"
)

// shared holds what the instances in one process share. There is a second instance only after a
// failed upgrade, or after startOver.
type shared struct {
	ctx       context.Context
	instances sync.WaitGroup
	current   atomic.Pointer[instance] // nil after an upgrade
	err       error                    // the result of the current instance

	upgradeFailure atomic.Pointer[string] // a warning about the last upgrade, if it failed

	signals chan os.Signal
	started time.Time
	// These outlast a failed upgrade, because their files may be the reason why it failed.
	certificates certs.Current
	geography    *geo.TableKeeper
	reloads      files.History
	checkEntries probing.Entries
}

// carriedState is the state that is not in the store, but must survive an upgrade. Different releases
// exchange it as JSON.
type carriedState struct {
	Replays *update.Replays      `json:"replays"`
	Agents  []monitor.SavedAgent `json:"agents"`
	Fleet   *fleet.Saved         `json:"fleet"`
	// Writing is true if the old process was the primary of fleet.servers, and accepted changes.
	Writing bool `json:"writing"`
	// InSync is nil without fleet.etcd.
	InSync *role.Carried `json:"in_sync,omitempty"`
	// CookieSecret keeps the clients' cookies valid.
	CookieSecret *[16]byte `json:"cookie_secret"`
}

// run serves until the server stops or another process takes over.
func (d *instance) run(ctx context.Context) error {
	signals, release := process.CatchHangup()
	defer release()
	p := &shared{ctx: ctx, signals: signals, started: time.Now()}
	p.current.Store(d)
	p.start(d)
	defer process.FeedWatchdog(func() (m process.Manager, healthy bool) {
		if d := p.current.Load(); d != nil && d.Serving.Load() {
			return d.manager(), d.admin.Readiness.Health() == nil
		}
		return m, false
	})()
	p.instances.Wait()
	return p.err
}

// start runs an instance in the background.
func (p *shared) start(d *instance) {
	d.shared = p
	p.instances.Go(func() {
		err := d.serve(p.ctx)
		if d.predecessor != nil && !d.Serving.Load() {
			d.flushLog() // the old process kills this one when it learns of the failure
			d.predecessor.Fail(err)
		}
		if p.current.Load() == d {
			p.err = err
		}
	})
}

// inheritSockets receives the sockets of the previous process, if it left any.
func (d *instance) inheritSockets() (err error) {
	if d.predecessor != nil {
		d.inherited, err = d.predecessor.Sockets(d.o.Version)
		return err
	}
	d.inherited = handover.Stored()
	return nil
}

// takeStore opens the store during an upgrade. It first does everything else that is slow or may
// fail, to shorten the time in which neither process can make changes.
func (d *instance) takeStore() error {
	old := d.predecessor
	if old == nil {
		d.store.WarnOfUncleanStop()
		return nil
	}
	await := func() error { return old.AwaitStore(&d.upgrade.carried) }
	for _, step := range []func() error{d.checkSameStore, d.checkSameSources, d.Dir.Preload, d.checkSameSecondaries, d.bind, await, d.checkSameStore} {
		if err := step(); err != nil {
			return err
		}
	}
	if err := d.store.Open(); err != nil {
		return err
	}
	if old.Force || !d.store.Durable() || d.store.DB.Rebuilt() { // the store may lack what the old process confirmed
		d.upgrade.carried.InSync = nil
	}
	d.probes.RestoreAgents(d.upgrade.carried.Agents)
	if secret := d.upgrade.carried.CookieSecret; secret != nil {
		d.server.SetCookieSecret(*secret)
	}
	if old.Store == "" {
		return nil
	}
	return d.fatalDuringUpgrade(d.store.Writable())
}

// checkSameStore returns an error if an upgrade would start with a different or empty store.
func (d *instance) checkSameStore() error {
	if d.predecessor.Store == "" {
		return nil
	}
	old, err := os.Stat(d.predecessor.Store)
	if configured, _ := os.Stat(d.Settings.Start.Store); err == nil && !os.SameFile(old, configured) {
		err = fmt.Errorf("\"store\" has changed from %q to %q, so drains, updates and transferred zones would be lost",
			d.predecessor.Store, d.Settings.Start.Store)
	}
	return d.fatalDuringUpgrade(err)
}

// checkSameSources returns an error if this process would replace stored zones that the old one needs
// in order to resume, such as a copy or dynamic updates.
func (d *instance) checkSameSources() error {
	if old := d.predecessor.Sources; old == "" || old == sourcesDigest(d.Settings.Start) {
		return nil
	}
	return d.fatalDuringUpgrade(errors.New("the secondary zones, catalogs or zones with updates have changed; " +
		"run geodns reload first, or a failed upgrade could lose zone data"))
}

// checkSameSecondaries returns an error if secondaries would lose zones that their clients need.
func (d *instance) checkSameSecondaries() error {
	if d.resumed != nil {
		return nil
	}
	cfg := d.Settings.Config()
	if err := refuseStarved(cfg); err != nil {
		return d.fatalDuringUpgrade(err)
	}
	// With these settings, release 2.0 sends even a zone with its own list to every secondary.
	isPublic := func(z config.Zone) bool { return !z.Private && z.Name != cfg.Catalog.Produce }
	sentAll := strings.HasPrefix(d.predecessor.Version, "2.0.") && cfg.SettingsOf("*.").Private && !slices.ContainsFunc(cfg.ZoneList, isPublic)
	if !sentAll {
		return nil
	}
	zones := d.Dir.Preloaded()
	for _, x := range d.Settings.ListExcluded(zones) {
		if x.IsMissed() {
			return d.fatalDuringUpgrade(errors.New("after the upgrade, " + x.String()))
		}
		if apex, found := x.FindAbandoned(zones); found {
			return d.fatalDuringUpgrade(fmt.Errorf("after the upgrade, the secondary %s gets no copy of %s, which has the name servers of "+
				"the zones that it gets; list it under transfer in that zone's entry, or remove those NS records", x.Secondary, apex))
		}
	}
	return nil
}

// sourcesDigest returns Terms.Sources. Different releases compare it, so its form must not change.
func sourcesDigest(cfg *config.Config) string {
	var list []string
	for _, z := range cfg.Secondaries() {
		if z.Zone != cfg.Fleet.Catalog { // that depends on the role, which is in the store
			list = append(list, "secondary "+z.Zone)
		}
	}
	for _, z := range cfg.ZoneList {
		if (len(z.Updates) > 0 || z.HasVoidGrant) && !z.Implied { // both processes must count the same entries
			list = append(list, "updates "+z.Name)
		}
	}
	slices.Sort(list)
	return fmt.Sprintf("%x", sha256.Sum256([]byte(strings.Join(list, "\n"))))
}

// fatalDuringUpgrade turns a problem that an ordinary start tolerates into an error during an upgrade,
// because the old process does not have that problem.
func (d *instance) fatalDuringUpgrade(problem error) error {
	switch {
	case d.predecessor == nil || d.predecessor.Force:
		return nil
	case d.resumed != nil:
		return problem
	}
	return suggestForce(problem)
}

// startServing starts answering queries, updates and commands.
func (d *instance) startServing() {
	secret := d.server.CookieSecret()
	d.upgrade.carried.CookieSecret = &secret
	d.server.SetKeys(d.Settings.Keys())
	d.server.Serve()
	d.Serving.Store(true)
	if d.predecessor != nil {
		// A change must not be acknowledged while the old process still answers without it.
		d.predecessor.Serving(d.server.AnswerRelayed)
		d.ending.registerContext(d.predecessor.Shutdown)
	}
	d.ending.registerContext(d.server.Shutdown)
	d.gate.open(d.exchanger.Answer)
	d.api.Serve()
	if d.control != nil {
		d.control.Serve()
	}
}
