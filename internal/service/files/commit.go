package files

import (
	"fmt"
	"os"
	"sync/atomic"

	"geodns/internal/change/gitdir"
	"geodns/internal/change/zonedir"
	"geodns/internal/control"
)

// One commit is one change. Its zone files mean what its geodns.yaml says: under the previous one, a file could replace
// a zone that now takes updates. So whichever event makes the server read them, it first applies that configuration.

// Configuration is the server's geodns.yaml.
type Configuration struct {
	Path string
	// Apply reads the file and puts it in force. The caller holds the lock on reloads, and calls followed, unless that is nil,
	// once the zones follow the configuration.
	Apply func(r *control.Reload, force bool) (followed func(), err error)
}

// configFile knows whether the configuration in force is that of the checkout. Changing it needs the lock on reloads.
type configFile struct {
	Configuration
	applied atomic.Pointer[os.FileInfo] // to nil if the file could not be found
	// awaited stays set until a configuration has been applied, even if someone repairs git's by hand.
	awaited bool
}

func newConfigFile(c Configuration) *configFile {
	info, _ := os.Stat(c.Path)
	file := &configFile{Configuration: c}
	file.applied.Store(&info)
	return file
}

func (c *configFile) apply(r *control.Reload, force bool) (followed func(), err error) {
	info, _ := os.Stat(c.Path) // first, so that a change in the meantime counts as not applied
	if followed, err = c.Apply(r, force); err == nil {
		c.applied.Store(&info)
		c.awaited = false
	}
	return followed, err
}

// comesFirst reports whether the configuration must be applied before the files in a zones directory.
func (c *configFile) comesFirst(zones string) bool {
	c.awaited = c.awaited || c.changedByGit(zones)
	return c.awaited
}

// findChange compares the file with the one that was last applied.
func (c *configFile) findChange() (now os.FileInfo, changed bool) {
	applied := *c.applied.Load()
	now, err := os.Stat(c.Path)
	if err != nil || applied == nil || !now.Mode().IsRegular() {
		return nil, false
	}
	return now, !os.SameFile(now, applied) || !now.ModTime().Equal(applied.ModTime()) || now.Size() != applied.Size()
}

// ConfigAwaitsReload reports whether geodns.yaml has changed since it was applied.
func (ld *Loader) ConfigAwaitsReload() bool {
	_, changed := ld.config.findChange()
	return changed
}

// changedByGit reports whether the file has changed in the checkout of the zones, and git has it as it is now. An edit by hand
// may be unfinished, and waits for geodns reload.
func (c *configFile) changedByGit(zones string) bool {
	now, changed := c.findChange()
	if !changed {
		return false
	}
	_, own := gitdir.Locate(c.Path)
	if _, ofZones := gitdir.Locate(zones); own == "" || own != ofZones {
		return false
	}
	return gitdir.Indexed(own, now)
}

// loadCommit reloads the configuration and all changed files, and then does what o asks for.
func (ld *Loader) loadCommit(o Options) ([]zonedir.Result, error) {
	var r control.Reload
	results, err := ld.reloadAll(&r, control.ReloadRequest{Stale: true})
	if err == nil {
		ld.History.restartNeeded(r.Restart)
	}
	for _, text := range r.Warnings { // no command is there to print them
		ld.Log.Warn("configuration warning", "event", "config-warning", "warning", text)
	}
	if err != nil && ld.config.awaited {
		return nil, fmt.Errorf("git has changed %s, so the zone files wait until geodns reload succeeds: %w", ld.config.Path, err)
	} else if err != nil {
		return results, err
	}
	more, err := ld.Load(o)
	return append(results, more...), err
}
