package daemon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"geodns/internal/base/atomicfile"
	"geodns/internal/base/machine"
	"geodns/internal/cluster/rollcall"
	"geodns/internal/config"
	"geodns/internal/daemon/process"
)

// rollCallWait is how long a starting server asks for its name. After that it exits, and is started again.
const rollCallWait = 10 * time.Second

// join makes cfg the configuration of this server on this machine.
func (d *instance) join(cfg *config.Config) error {
	if d.Settings != nil {
		running := d.Settings.Config()
		if err := cfg.Rejoin(running); err != nil {
			return err
		}
		cfg.Place(running.Fleet.Placement, machine.Locate)
		return nil
	}
	log := process.NewLogger(d.o.Stderr, d.o.Terminal, cfg.Log, &d.level) // d.Log needs the finished configuration
	name, err := d.ownName(cfg, log)
	if err != nil {
		return err
	}
	if err := cfg.Join(name); err != nil {
		return err
	}
	cfg.Place(nil, machine.Locate)
	for _, note := range cfg.Fleet.PlacementNotes() {
		log.Info(note, "event", "address-absent")
	}
	return nil
}

// ownName returns the argument for Config.Join. A name that the machine does not show is saved, so that the
// next start needs no other member, and geodns check knows it too.
func (d *instance) ownName(cfg *config.Config, log *slog.Logger) (string, error) {
	if !cfg.Fleet.Listed() {
		return d.o.Name, nil
	}
	_, unknown := cfg.OwnEntry("")
	if !errors.Is(unknown, config.ErrUnknownEntry) {
		return d.o.Name, nil
	}
	name := d.o.Name
	if name == "" {
		log.Info("asking the other members which entry of fleet.servers is this server", "event", "roll-call-started")
		ctx, cancel := context.WithTimeout(d.shared.ctx, rollCallWait)
		defer cancel()
		var err error
		if name, err = rollcall.Ask(ctx, &cfg.Fleet); err != nil {
			return "", fmt.Errorf("%w, and %w; %s", unknown, err, cfg.NameRemedy())
		}
	}
	self, err := cfg.OwnEntry(name)
	if err != nil {
		return "", err
	}
	if err := saveName(cfg.NameFile(), self.Name); err != nil {
		log.Warn("cannot save this server's name: the next start needs another member, or --name", "event", "name-save-failed", "error", err)
	} else {
		log.Info("saved this server's name", "event", "name-saved", "name", self.Name, "file", cfg.NameFile())
	}
	return self.Name, nil
}

func saveName(file, name string) error {
	if err := os.MkdirAll(filepath.Dir(file), 0o750); err != nil {
		return err
	}
	return atomicfile.Secret(file, atomicfile.Bytes([]byte(name+"\n")))
}
