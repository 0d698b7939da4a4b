// Package identity finds out which entry of fleet.servers this machine is, and where the server can listen for it.
package identity

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"geodns/internal/base/atomicfile"
	"geodns/internal/base/localaddr"
	"geodns/internal/cluster/natidentity"
	"geodns/internal/config"
)

// rollCallWait is how long a starting server asks for its name. After that it exits, and is started again.
const rollCallWait = 10 * time.Second

// Rejoin is like Join for a reload. The server stays where it is in running.
func Rejoin(cfg, running *config.Config) error {
	if err := cfg.Rejoin(running); err != nil {
		return err
	}
	cfg.Place(running.Fleet.Placement, localaddr.Locate)
	return nil
}

// Join makes cfg the configuration of a server that starts on this machine. given is its name, or "".
func Join(ctx context.Context, cfg *config.Config, given string, log *slog.Logger) error {
	name, err := ownName(ctx, cfg, given, log)
	if err != nil {
		return err
	}
	if err := cfg.Join(name); err != nil {
		return err
	}
	cfg.Place(nil, localaddr.Locate)
	for _, note := range cfg.Fleet.PlacementNotes() {
		log.Info(note, "event", "address-absent")
	}
	return nil
}

// ownName returns the argument for Config.Join. A name that the machine does not show is saved, so that the
// next start needs no other member, and geodns check knows it too.
func ownName(ctx context.Context, cfg *config.Config, name string, log *slog.Logger) (string, error) {
	if !cfg.Fleet.Listed() {
		return name, nil
	}
	_, unknown := cfg.OwnEntry("")
	if !errors.Is(unknown, config.ErrUnknownEntry) {
		return name, nil
	}
	if name == "" {
		log.Info("asking the other members which entry of fleet.servers is this server", "event", "roll-call-started")
		ctx, cancel := context.WithTimeout(ctx, rollCallWait)
		defer cancel()
		var err error
		if name, err = natidentity.Ask(ctx, &cfg.Fleet); err != nil {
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
