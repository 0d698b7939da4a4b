package demo

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"geodns/internal/base/storelayout"
	"geodns/internal/config"
)

const (
	// These directories are relative to the current one, which make sets to the root of the source tree.
	samplesDir = "zones"
	localDir   = "run"

	// zoneFile has no .zone suffix, so that it is ignored outside the demo.
	zoneFile      = "db.demo.example"
	storeFile     = "demo.db"
	controlSocket = "control.sock"
	demoSocket    = "demo.sock"
)

// The configuration and client locations for a demo run without --samples.
const (
	ownConfig   = "zones: .\ncontrol: ../" + controlSocket + "\nstore: ../" + storeFile + "\ngeo: {networks: networks.csv}\n"
	ownNetworks = `prefix,country,city,lat,lon
127.1.0.0/16,US,New York,40.71,-74.01
127.44.0.0/16,GB,London,51.51,-0.13
127.61.0.0/16,AU,Sydney,-33.87,151.21
127.81.0.0/16,JP,Tokyo,35.68,139.69
`
)

// workspace holds the files of one running demo.
type workspace struct {
	dir, zones string
	lock, log  *os.File
	fleetKey   string // new for each run
}

func (w *workspace) path(name string) string { return filepath.Join(w.dir, name) }
func (w *workspace) config() string          { return filepath.Join(w.zones, "geodns.yaml") }
func (w *workspace) zone() string            { return filepath.Join(w.zones, zoneFile) }

// userDir returns the per-user directory for a demo without --here or --samples. The path is fixed so
// that other terminals can find the demo.
func userDir() (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("cannot find a directory for the demo: %w; set XDG_CACHE_HOME or HOME", err)
	}
	return filepath.Join(cache, "geodns-demo"), nil
}

// checkPrivate returns an error if dir belongs to another user, or if others can write to it.
func checkPrivate(dir string) error {
	info, err := os.Lstat(dir)
	if err != nil {
		return err
	}
	foreign := int(info.Sys().(*syscall.Stat_t).Uid) != os.Geteuid()
	writableByOthers := info.IsDir() && info.Mode()&0o022 != 0
	if foreign || writableByOthers {
		return fmt.Errorf("%s belongs to another user or is writable by others; remove it and try again", dir)
	}
	return nil
}

// openWorkspace locks the demo directory and replaces any files from an earlier run.
func openWorkspace(o *Options, zone string) (w *workspace, err error) {
	w = &workspace{dir: localDir, zones: samplesDir, fleetKey: config.NewFleetKey()}
	if !o.inCurrentDir() {
		if w.dir, err = userDir(); err != nil {
			return nil, err
		}
	}
	if !o.Samples {
		w.zones = w.path("zones")
	} else if _, err := os.Stat(w.config()); err != nil {
		return nil, fmt.Errorf("cannot find the samples: %w; run the demo from the root of the source tree, or omit --samples", err)
	}
	if err := w.acquire(); err != nil {
		return nil, err
	}
	w.clear()
	if !o.Samples {
		err = errors.Join(os.MkdirAll(w.zones, 0o700), os.WriteFile(w.config(), []byte(ownConfig), 0o600),
			os.WriteFile(filepath.Join(w.zones, "networks.csv"), []byte(ownNetworks), 0o600))
	}
	if err = errors.Join(err, os.WriteFile(w.zone(), []byte(zone), 0o644)); err == nil {
		w.log, err = os.Create(w.path("demo.log"))
	}
	if err != nil {
		w.close()
		return nil, err
	}
	return w, nil
}

// acquire locks the workspace. The kernel releases the lock when the process exits.
func (w *workspace) acquire() (err error) {
	if err := os.MkdirAll(w.dir, 0o700); err != nil {
		return fmt.Errorf("cannot create the demo directory: %w", err)
	}
	if err := checkPrivate(w.dir); err != nil {
		return err
	}
	if w.lock, err = os.OpenFile(w.path("demo.lock"), os.O_CREATE|os.O_RDWR, 0o600); err != nil {
		return err
	}
	lock := syscall.Flock_t{Type: syscall.F_WRLCK}
	if err = syscall.FcntlFlock(w.lock.Fd(), syscall.F_SETLK, &lock); err == nil {
		return nil
	}
	defer w.lock.Close()
	if syscall.FcntlFlock(w.lock.Fd(), syscall.F_GETLK, &lock) == nil && lock.Pid > 0 {
		return fmt.Errorf("a demo is already running; stop it with Ctrl-C in its terminal, or with kill %d", lock.Pid)
	}
	return fmt.Errorf("cannot lock %s: %w; stop any other demo and try again", w.lock.Name(), err)
}

// clear deletes the demo's state, because stale drains and node health would make answers differ
// from the walkthrough.
func (w *workspace) clear() {
	_ = os.Remove(w.zone()) // the file may not exist
	_ = os.RemoveAll(w.path(demoSocket))
	_ = os.RemoveAll(w.path(storeFile))
	for _, item := range storelayout.ListItems() {
		if item.File != "" {
			_ = os.RemoveAll(item.File.Path(w.path(storeFile)))
		}
	}
	for _, s := range nameServers() {
		_ = os.RemoveAll(w.path(s.Name))
	}
}

func (w *workspace) close() {
	w.clear()
	_, _ = w.log.Close(), w.lock.Close()
}
