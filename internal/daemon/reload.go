package daemon

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/garbage"
	"geodns/internal/base/humanize"
	"geodns/internal/base/trust"
	"geodns/internal/config"
	"geodns/internal/control"
	"geodns/internal/daemon/identity"
	"geodns/internal/daemon/process"
	"geodns/internal/service/settings"
	"geodns/internal/status/record"
)

// aliasWait is how long a reload waits for the first look-up of a new ALIAS target, so that it can report a typo.
const aliasWait = 3 * time.Second

// configure loads the configuration and applies the overrides in Options.
func (d *instance) configure() (*config.Config, error) {
	cfg, err := config.Load(d.o.Config)
	if err != nil {
		return nil, err
	}
	if d.o.Prepare != nil {
		d.o.Prepare(cfg)
	}
	cfg.Fleet.OwnListen = cfg.Fleet.OwnListen || len(d.o.Listen) > 0
	if d.Settings == nil {
		log := process.NewLogger(d.o.Stderr, d.o.Terminal, cfg.Log, &d.level) // d.Log needs the finished configuration
		err = identity.Join(d.shared.ctx, cfg, d.o.Name, log)
	} else {
		err = identity.Rejoin(cfg, d.Settings.Config())
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", d.o.Config, err)
	}
	if d.o.HTTP.IsValid() {
		cfg.HTTP = d.o.HTTP
	}
	if len(d.o.Listen) > 0 {
		cfg.Listen = d.o.Listen
	}
	if d.o.Adjust != nil {
		d.o.Adjust(cfg)
	}
	return cfg, nil
}

// hangup handles SIGHUP.
func (d *instance) hangup() error {
	if r := d.reload(control.ReloadRequest{}); r.Error != "" {
		return errors.New(r.Error)
	}
	return nil
}

// Reload handles geodns reload. It logs failures, which otherwise only the client would see.
func (d *instance) Reload(o control.ReloadRequest) control.Reload {
	r := d.reload(o)
	if r.Error != "" {
		d.Log.Error("reload failed: keeping the previous state", "event", "reload-failed", "error", r.Error)
	}
	return r
}

// reload reads the configuration and changed zone files, for SIGHUP and geodns reload.
func (d *instance) reload(o control.ReloadRequest) control.Reload {
	d.manager().Reloading()
	defer func() { d.manager().Ready("serving " + humanize.Count(d.Snapshot.Load().Zones.Len(), "zone")) }()
	// The CAs come first, because the reload retries failed transfers.
	caWarnings := d.reloadCAs()
	d.geography.Downloads.Retry()
	r := d.files.Reload(o)
	r.Warnings = append(r.Warnings, caWarnings...)
	r.Warnings = append(r.Warnings, d.judge.AnnounceClosed()...)
	r.Warn(d.judge.RiskWarnings("")...)
	r.Warn(d.files.PrivacyWarnings("")...)
	r.Warn(d.probes.Reloaded(o.Force && r.Error == "")...)
	for _, p := range d.admin.Problems.MountProblems() {
		d.Log.Warn("cannot reload a mount that the host has replaced", "event", "mount-replaced", "problem", p.Text, "remedy", p.Remedy)
		r.Warnings = append(r.Warnings, p.String())
	}
	if o.Force {
		d.member.ForgetLoss()
	}
	if r.Error == "" && !o.Stale {
		d.keys.TrustConfiguration()
	}
	if r.Error == "" && d.geography.HasLosses() {
		d.reloadGeography(o.Force) // the limits may have changed too
		r.Warnings = append(r.Warnings, d.geography.Lines()...)
	}
	if r.Error == "" {
		d.Aliases.AwaitFirst(d.shared.ctx, aliasWait)
		r.Warnings = append(r.Warnings, d.Aliases.Unresolved()...)
	}
	r.Warnings = append(r.Warnings,
		slices.DeleteFunc(d.keys.Await(), func(text string) bool { return slices.Contains(r.Warnings, text) })...)
	return r
}

// reloadCAs rereads the system's CA certificates.
func (d *instance) reloadCAs() (warnings []string) {
	changed, err := trust.Reload()
	if changed {
		d.Log.Info("the system's CA certificates changed", "event", "system-cas-changed")
	}
	if err == nil {
		return nil
	}
	const text = "cannot read the system's CA certificates; keeping the previous certificates"
	d.Log.Warn(text, "event", "system-cas-unreadable", "error", err)
	return []string{fmt.Sprintf("%s: %v", text, err)}
}

// reloadConfig rereads and applies the configuration, except for keys that are only read at
// startup. A setting that can't be applied keeps its old value until the next reload retries it.
// It implements files.Configuration.Apply.
func (d *instance) reloadConfig(r *control.Reload, force bool) (followed func(), err error) {
	cfg, err := d.configure()
	if err != nil {
		return nil, fmt.Errorf("the configuration is invalid:\n%w", err)
	}
	if err := refuseStarved(cfg); err != nil {
		return nil, fmt.Errorf("the configuration is invalid:\n%s: %w", d.o.Config, err)
	}
	for _, w := range cfg.Warnings {
		r.Warnings = append(r.Warnings, w.Error())
	}
	followed = func() {
		r.Warnings = append(r.Warnings, d.keys.Warnings()...) // only now is it known which zones are gone
		d.admin.Delegations.Recheck()
		d.admin.Notifications.Changed.Wake()
		if d.member != nil {
			d.member.Reloaded(force)
		}
		if force {
			d.Publisher.ConfirmCopies()
			d.judge.Accept()
		}
	}
	return followed, d.apply(cfg, r, record.CauseReload)
}

// refuseStarved returns an error for settings that only a start accepts.
func refuseStarved(cfg *config.Config) error {
	if text := cfg.DescribeStarved(); text != "" {
		return errors.New(text + "; " + config.StarvedRemedy)
	}
	return nil
}

// Apply implements member.Reloader.
func (d *instance) Apply(cfg *config.Config) error {
	return d.apply(cfg, &control.Reload{}, record.CauseRole)
}

// apply puts cfg in force. cause is logged with the keys that have changed.
func (d *instance) apply(cfg *config.Config, r *control.Reload, cause string) error {
	// Check for fatal errors before changing anything.
	if _, err := settings.New(cfg); err != nil {
		return err
	}
	running := d.Settings.Config()
	for _, f := range cfg.UnsentPasswords(d.probes.Cited()) {
		r.Warnings = append(r.Warnings, f.String())
	}
	renewed := d.shared.certificates.Reload(d.server, d.Log, r, cfg, running)
	if cfg.HTTP != running.HTTP {
		if err := d.http.Listen(cfg.HTTP, nil); err != nil {
			r.Warnings = append(r.Warnings, fmt.Sprintf("http: %v; keeping the previous address", err))
			cfg.HTTP = running.HTTP
		}
	}
	changed, restart := cfg.Reconcile(running)
	if err := d.Settings.SetKeys(cfg); err != nil {
		return err
	}
	if err := d.secondary.Reconfigure(cfg); err != nil {
		return err
	}
	d.Publisher.Programs.ApplyAccess()
	d.store.SetLimits(cfg)
	d.primary.Reconfigure()
	d.level.Set(cfg.Log.Level)
	d.Dir.Configure(cfg)
	d.server.SetKeys(d.Settings.Keys())
	d.server.SetLimits(cfg.Limits)
	d.server.SetFloodPolicy(cfg.RRL, cfg.Cookies)
	d.server.SetBalancers(cfg.ProxyAllow)
	d.server.SetDnstap(cfg.Dnstap)
	if err := d.api.Listen(nil); err != nil {
		r.Warnings = append(r.Warnings, "api.listen: "+err.Error())
	}
	d.applyProbing(cfg, changed)
	r.Warnings = append(r.Warnings, d.geography.ApplySettings(changed, d.Publisher.Programs.Rankings())...)
	d.keys.NoteSwitches(running)
	d.keys.Reconfigure()
	if renewed && !slices.Contains(changed, "tls.certificate") {
		changed = append(changed, "tls.certificate")
	}
	if len(changed) > 0 {
		d.Log.Info("configuration changed", "event", "config-changed", "keys", strings.Join(changed, ", "), "cause", cause)
		r.Keys = changed
	}
	if len(restart) > 0 {
		d.Log.Warn("restart required: these keys are only read at startup",
			"event", "restart-required", "keys", strings.Join(restart, ", "))
		r.Restart = restart
		r.Warnings = append(r.Warnings, r.RestartWarning())
	}
	return nil
}

func (d *instance) applyProbing(cfg *config.Config, changed []string) {
	has := func(key string) bool { return slices.Contains(changed, key) }
	d.probes.Apply(cfg, has)
	d.probes.Fleet.Reconfigure(cfg.Fleet, cfg.Site)
	if has("probe-allow") || has("probe-resolver") {
		d.Aliases.Refresh()
		d.primary.RefreshNameServers()
	}
	if slices.ContainsFunc([]string{"probe-allow", "probe-send", "site", "zone", "transfer.allow", "secondary", "catalog.produce"}, has) {
		// Targets and with= permissions are resolved when steering is compiled, so recompile it.
		d.Publisher.Programs.SetRankings(d.Publisher.Programs.Rankings())
	}
	if has("anchors") || has("site") {
		d.probes.WarnUnusedSite()
	}
}

// reloadGeography reloads the geolocation files. force overrides the shrink limit.
func (d *instance) reloadGeography(force bool) {
	d.files.Lock()
	defer d.files.Unlock()
	defer garbage.Hold()()
	d.geography.Update(d.Publisher.Programs.Rankings(), force)
}
