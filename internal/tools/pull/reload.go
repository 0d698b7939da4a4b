//go:build linux

package pull

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"geodns/internal/base/atomicfile"
	"geodns/internal/config"
	"geodns/internal/control"
)

// reloadedFile, in the git directory, holds the inputs of the last successful reload, so that a missed one is made
// up for. If it is lost or damaged, the server is only reloaded once more.
const reloadedFile = "geodns-reloaded"

// inputs identifies what a reload would read: the commit, and the secrets and certificates beside it. It uses
// their metadata, so that no trace of a secret is stored.
func (j *Job) inputs(commit string) string {
	data, _ := os.ReadFile(j.Config) // the reload reports an error
	stamps := sha256.New()
	for _, file := range config.RereadFiles(j.Config, data) {
		var s syscall.Stat_t
		_ = syscall.Stat(file, &s) // the stamp of a missing file is zero
		// Ctime also changes with the owner or mode, and if a copy keeps the time of its original.
		fmt.Fprintln(stamps, s.Ino, s.Size, s.Ctim)
	}
	return fmt.Sprintf("%s %x\n", commit, stamps.Sum(nil))
}

// hasReloaded reports whether the server has the inputs of a commit.
func (j *Job) hasReloaded(commit string) bool {
	last, _ := os.ReadFile(filepath.Join(j.dir, reloadedFile))
	return string(last) == j.inputs(commit)
}

// reload reloads the server unless it has the current inputs already.
func (j *Job) reload(ctx context.Context, always bool) error {
	head := j.resolve(ctx, "HEAD")
	inputs := j.inputs(head)
	record := filepath.Join(j.dir, reloadedFile)
	if j.hasReloaded(head) && !always {
		return nil
	}
	if err := os.RemoveAll(record); err != nil {
		return err
	}
	cfg, err := j.settings()
	if err != nil {
		return err
	}
	if cfg.Control == "" {
		return fmt.Errorf("cannot reload without the control socket; set \"control\" in %s, and restart the server", j.Config)
	}
	res, err := j.connect(cfg.Control).ReloadCheckout(ctx, j.stale)
	switch {
	case errors.As(err, new(control.StoppedError)):
		j.Note("not reloaded: no server is running at " + cfg.Control)
		return nil
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("the reload %w, and may still finish; see geodns status, or raise --timeout, which limits every step",
			timeoutError(j.Timeout))
	case err != nil:
		return fmt.Errorf("the reload failed: %w", err)
	case res.Error != "":
		return fmt.Errorf("the reload failed: %s", strings.ReplaceAll(res.Error, ":\n", ": "))
	case slices.Contains(res.Restart, "fleet.etcd.servers"):
		return fmt.Errorf("commit %.8s is checked out; %s; follow docs/etcd.md#set-up-etcd, and restart the primary last",
			head, res.RestartWarning())
	case len(res.Restart) > 0:
		return fmt.Errorf("commit %.8s is checked out; %s; run geodns upgrade, or restart the server", head, res.RestartWarning())
	}
	if len(res.Keys) > 0 {
		j.Note("configuration changed: " + strings.Join(res.Keys, ", "))
	}
	j.reloaded = true
	j.warnings = res.CheckoutWarnings()
	return atomicfile.Replace(record, nil, atomicfile.Bytes([]byte(inputs)))
}

func (j *Job) connect(socket string) *control.Client {
	server := control.NewClient(socket)
	server.Timeout = j.Timeout
	return server
}
