package rekey

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"geodns/internal/base/fleetkey"
	"geodns/internal/base/sealed"
	"geodns/internal/config"
	"geodns/internal/tools/gitsecrets"
	"geodns/internal/tools/seal"
)

const (
	configFile = "geodns.yaml"
	stepRemedy = "to install the key file yourself, use --step"
)

// Job is one run that also changes the servers.
type Job struct {
	Login   string   // the user for ssh
	Without []string // the servers to leave out; nil keeps those of the previous run
	// Installed is called when a server has taken a step.
	Installed func(server string, step Step)
}

// Run begins a rotation, or finishes the one in progress. In between, a person must push, and add the deploy key.
func (j Job) Run(ctx context.Context) (Result, error) {
	k, retired, err := readClone()
	if err != nil {
		return Result{}, err
	}
	if retired {
		return moveClone(k, Retire)
	}
	if j.Without != nil {
		k.Without = j.Without
	}
	servers, err := j.listServers(k.Without)
	if err != nil {
		return Result{}, err
	}
	if k.New != nil {
		return j.finishRotation(ctx, k, servers)
	}
	if err := checkPushed(); err != nil {
		return Result{}, err
	}
	if err := inspectServers(ctx, k, servers); err != nil {
		return Result{}, err
	}
	return moveClone(k, Accept)
}

func (j Job) finishRotation(ctx context.Context, k seal.Keyring, servers []*server) (Result, error) {
	// The first run may have been interrupted, or a colleague may have sealed a file for the old key alone.
	at, _ := findStep(k, k)
	if _, err := moveClone(k, max(at, Accept)); err != nil {
		return Result{}, err
	}
	if err := checkPushed(); err != nil {
		return Result{}, err
	}
	if err := inspectServers(ctx, k, servers); err != nil {
		return Result{}, err
	}
	// This comes before the pulls, because the old deploy key may be revoked already.
	if err := j.moveServers(ctx, k, servers, Accept); err != nil {
		return Result{}, err
	}
	if err := pullOnServers(ctx, servers); err != nil {
		return Result{}, err
	}
	// A server that joins with the clone's file meanwhile is then at most one step from all others.
	if err := arrangeKeys(k, Use).Write(); err != nil {
		return Result{}, err
	}
	for _, step := range []Step{Use, Retire} {
		if err := j.moveServers(ctx, k, servers, step); err != nil {
			return Result{}, err
		}
	}
	return moveClone(k, Retire)
}

// listServers returns the members in the clone's configuration.
func (j Job) listServers(without []string) (servers []*server, err error) {
	data, err := os.ReadFile(configFile)
	if err != nil {
		return nil, fmt.Errorf("%w; run this at the top of your clone; %s", err, stepRemedy)
	}
	cfg, err := config.Parse(configFile, data)
	if err != nil {
		return nil, err
	}
	for _, name := range without {
		if cfg.Fleet.Member(name) == nil && j.Without != nil { // a server of the previous run may have left the list
			return nil, fmt.Errorf("--without names %q, which is not in fleet.servers; check the name", name)
		}
	}
	for _, m := range cfg.Fleet.Servers {
		if !slices.Contains(without, m.Name) {
			servers = append(servers, &server{name: m.Name, address: m.Address.Addr(), login: j.Login})
		}
	}
	if len(servers) == 0 {
		return nil, errors.New("fleet.servers has no server that should get the key; " + stepRemedy)
	}
	return servers, nil
}

// checkPushed returns an error unless the git server has the clone's list of servers, recipients and sealed files.
func checkPushed() error {
	changed, err := gitsecrets.Git(".", "status", "--porcelain", "--untracked-files=all", "--", configFile, fleetkey.RecipientsFile, "*"+sealed.Suffix)
	unpushed, unlisted := gitsecrets.Git(".", "rev-list", "-1", "HEAD", "--not", "--remotes")
	if err = cmp.Or(err, unlisted); err != nil {
		return fmt.Errorf("cannot read the clone (%w); %s", err, stepRemedy)
	}
	if changed != "" || unpushed != "" {
		return errors.New("your clone has changes that the servers cannot pull yet; commit and push them first")
	}
	return nil
}

// inspectServers finds the step and the health of each server, and changes nothing.
func inspectServers(ctx context.Context, k seal.Keyring, servers []*server) error {
	for _, s := range servers {
		file, err := s.readKeys(ctx)
		if err == nil {
			s.before, err = s.readRole(ctx)
		}
		if err != nil {
			return fmt.Errorf("%w\nif the server is lost, add --without %s; if root cannot log in, add --login; %s", err, s.name, stepRemedy)
		}
		var known bool
		if s.step, known = findStep(k, file); !known {
			return fmt.Errorf("%s has other keys than fleet.key in your clone; if a colleague has replaced the key, run git pull, "+
				"and copy the current key from a server; otherwise install your key there with geodns join", s.name)
		}
	}
	return nil
}

// pullOnServers gives each server the files that are sealed for the new key.
func pullOnServers(ctx context.Context, servers []*server) error {
	own, err := gitsecrets.Git(".", "rev-parse", "HEAD")
	if err != nil {
		return err
	}
	for _, s := range servers {
		if commit, err := s.pullCommit(ctx); err != nil {
			return adviseRepeat(err)
		} else if commit != own {
			return fmt.Errorf("%s has pulled commit %.8s, but your clone is at %.8s; run git pull on the servers' branch, and run this again",
				s.name, commit, own)
		}
	}
	return nil
}

// moveServers brings the servers to a step, one at a time, because each restarts its etcd.
func (j Job) moveServers(ctx context.Context, k seal.Keyring, servers []*server, step Step) error {
	for _, s := range servers {
		if s.step >= step {
			continue
		}
		if err := s.installKeys(ctx, arrangeKeys(k, step)); err != nil {
			return adviseRepeat(err)
		}
		j.Installed(s.name, step)
		if err := s.awaitRecovery(ctx, k.Without); err != nil {
			return adviseRepeat(err)
		}
	}
	return nil
}

func adviseRepeat(err error) error {
	return fmt.Errorf("%w\nthe rotation is not finished; correct the cause, and run this again", err)
}
