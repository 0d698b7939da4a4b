//go:build linux

// Package join owns geodns join, which makes a machine a member of a fleet, from a git repository and the fleet's key.
//
// Invariant: each change to the machine first registers how to undo it, and a run that fails undoes them all.
package join

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"geodns/internal/base/osfile"
	"geodns/internal/config"
	"geodns/internal/tools/pull"
)

// stepTimeout limits each git command, the checks, and the wait for a running pull.
const stepTimeout = 10 * time.Minute

// Job is one run of geodns join.
type Job struct {
	Config  string // the absolute path of geodns.yaml, at the top of the checkout
	URL     string
	KeyFile []byte // the contents of fleet.key
	Token   string // TOKEN or USER:TOKEN, or "" if the URL has the login or needs none
	Name    string // "" lets the machine find its entry
	HostKey HostKey
	User    []int // the server's user ID, followed by its group IDs
	// Downloads returns what geodns geo update would download.
	Downloads func(*config.Config) ([]Download, error)

	top     string
	scratch string // private, and on the file system of top
	keys    [][]byte
	login   pull.Login
	undo    []func() error
	hadKey  bool // whether the machine had the fleet's key before this run
	hadEtcd bool // likewise for the directory of the built-in etcd
	started bool // whether this run has started the server
	result  Result
}

// Result is the output of geodns join -o json.
type Result struct {
	Changed bool   `json:"changed"`
	Name    string `json:"name"`
	Commit  string `json:"commit"`
	// HostKey is the fingerprint of the git server's key, or "" if join has not set up SSH for the checkout.
	HostKey string `json:"host-key"`
	// Waiting completes the sentence "Waiting for", and is "" if the fleet is complete.
	Waiting       string   `json:"waiting"`
	TakeoverReady bool     `json:"takeover-ready"`
	Notes         []string `json:"notes"`
}

// Run joins the fleet. Once the server and the timer are running, the end of ctx only ends the wait for other members.
func (j *Job) Run(ctx context.Context) (_ Result, err error) {
	if j.keys, err = pull.ParseFleetKeys("standard input", j.KeyFile); err != nil {
		return Result{}, err
	}
	if err := j.takeLogin(); err != nil {
		return Result{}, err
	}
	j.top = filepath.Dir(j.Config)
	j.result.Notes = []string{}
	cfg, err := j.change(ctx)
	if err != nil {
		return Result{}, err
	}
	j.result.Changed = len(j.undo) > 0
	j.awaitFleet(ctx, cfg.Control)
	return j.result, nil
}

// change makes all changes, or none.
func (j *Job) change(ctx context.Context) (cfg *config.Config, err error) {
	defer syscall.Umask(syscall.Umask(0o022)) // the server must be able to read what git writes
	top, err := os.Open(j.top)
	if err != nil {
		return nil, fmt.Errorf("%w; install the geodns package", err)
	}
	defer top.Close()
	if osfile.TryLock(top, false) != nil {
		return nil, errors.New("another geodns join is running; wait until it has ended")
	}
	j.scratch = filepath.Join(j.top, ".geodns-join")
	_ = os.RemoveAll(j.scratch) // of a run that was killed
	if err := os.Mkdir(j.scratch, 0o700); err != nil {
		return nil, err
	}
	defer os.RemoveAll(j.scratch)

	if !exists(j.checkout().GitDir) {
		cfg, err = j.first(ctx)
		return cfg, j.undoAfter(ctx, err)
	}
	lock, err := j.checkout().Lock(ctx)
	if err != nil {
		return nil, err
	}
	defer lock.Close()
	cfg, err = j.again(ctx)
	return cfg, j.undoAfter(ctx, err)
}

// undoAfter takes back all changes if there is an error.
func (j *Job) undoAfter(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	if ctx.Err() != nil {
		err = errors.New("interrupted; run it again")
	}
	for _, undo := range slices.Backward(j.undo) {
		if failed := undo(); failed != nil {
			err = errors.Join(err, fmt.Errorf("a change could not be undone: %w", failed))
		}
	}
	return err
}

func (j *Job) onFailure(undo func() error) { j.undo = append(j.undo, undo) }

func (j *Job) note(text string) { j.result.Notes = append(j.result.Notes, text) }

func (j *Job) checkout() pull.Checkout {
	return pull.Checkout{Top: j.top, GitDir: filepath.Join(j.top, ".git"), Timeout: stepTimeout, User: j.User}
}

// settings parses the configuration in file as if it were installed.
func (j *Job) settings(file string) (*config.Config, error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("cannot read geodns.yaml at the top of the repository: %w; run geodns init in your clone, and push",
			osfile.WithoutPath(err))
	}
	cfg, err := config.Parse(j.Config, data)
	if err != nil {
		// Without %w, because an invalid configuration would be printed alone, and the file may not be installed yet.
		return nil, errors.New("the repository's geodns.yaml is invalid:\n" + err.Error())
	}
	if !cfg.Fleet.Listed() {
		return nil, errors.New("geodns.yaml in the repository has no fleet.servers; list the servers, as in docs/servers.md")
	}
	return cfg, nil
}

// first sets up a machine that has no checkout.
func (j *Job) first(ctx context.Context) (*config.Config, error) {
	clone, err := j.clone(ctx)
	if err != nil {
		return nil, err
	}
	cfg, err := j.settings(filepath.Join(clone.Top, filepath.Base(j.Config)))
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(j.checkRecipients(clone.Top), j.checkKeyIsSecret(clone.Top, cfg), j.checkOwnFiles(clone.Top, cfg)); err != nil {
		return nil, err
	}
	j.hadEtcd = exists(cfg.EtcdDirectory())
	if _, err := j.installKey(cfg.Fleet.KeyFile); err != nil {
		return nil, err
	}
	if err := j.download(ctx, clone, cfg); err != nil {
		return nil, err
	}
	if err := j.checkClone(ctx, clone, cfg); err != nil {
		return nil, j.adviseCopy(err, clone, cfg)
	}
	// Otherwise this is the repair of a checkout, and the server keeps answering.
	fresh := isPristine(j.Config) && !j.runsAsMember(ctx, cfg)
	if fresh {
		if err := j.stopServer(ctx); err != nil {
			return nil, err
		}
	}
	if err := j.moveIn(clone.Top, j.top); err != nil {
		return nil, err
	}
	j.note("Cloned the repository into " + j.top + ".")
	return cfg, j.activate(ctx, cfg, !fresh)
}

// again brings a machine that has a checkout up to date with the arguments. New commits are left to geodns pull.
func (j *Job) again(ctx context.Context) (*config.Config, error) {
	if err := j.checkOrigin(ctx); err != nil {
		return nil, err
	}
	cfg, err := j.settings(j.Config)
	if err != nil {
		return nil, err
	}
	newKeys, err := j.installKey(cfg.Fleet.KeyFile)
	if err != nil {
		return nil, err
	}
	if err := j.download(ctx, j.checkout(), cfg); err != nil {
		return nil, err
	}
	err = j.checkout().AsServer(func() error {
		loaded, err := config.Load(j.Config)
		if err != nil {
			return j.adviseCopy(err, j.checkout(), cfg)
		}
		if j.result.Name, err = j.identify(ctx, loaded); err == nil && newKeys {
			return checkSealed(loaded)
		}
		return err
	})
	if newKeys {
		if err = cmp.Or(j.checkRecipients(j.top), err); err != nil {
			// Without %w, because an invalid configuration would be printed alone.
			return nil, errors.New(err.Error() + "\nif you have just pushed a commit for the new key, run geodns pull first")
		}
	}
	if err != nil {
		return nil, err
	}
	if err := j.renewLogin(ctx); err != nil {
		return nil, err
	}
	if err := j.renewAccess(ctx, newKeys); err != nil {
		return nil, err
	}
	return cfg, j.activate(ctx, cfg, newKeys)
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
