package rekey

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/child"
	"geodns/internal/base/due"
	"geodns/internal/control"
	"geodns/internal/tools/seal"
)

const (
	// statusEvery is long enough for a server to restart its etcd, so that no status is from before the new keys.
	statusEvery   = 2 * time.Second
	recoverWithin = 2 * time.Minute
)

// server is a member, reached with ssh.
type server struct {
	name, login string
	address     netip.Addr
	// step and before are from the beginning of the run.
	step   Step
	before *control.Role
}

// runScript runs a script without single quotes as root. It returns the output, also after an error.
func (s *server) runScript(ctx context.Context, script string, input []byte) ([]byte, error) {
	command := "sh -c '" + script + "'" // the login shell may be any
	if s.login != "root" {
		command = "sudo -n " + command
	}
	destination := s.login + "@" + s.address.String()
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, "ssh", "-T", "-oConnectTimeout=20", "-oServerAliveInterval=20", "--", destination, command)
	cmd.Stdin = bytes.NewReader(input)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	cmd.WaitDelay = time.Second
	if err := child.Run(cmd); err != nil && !errors.Is(err, exec.ErrWaitDelay) { // a shared connection outlives ssh
		return stdout.Bytes(), fmt.Errorf("%s (ssh %s): %s", s.name, destination, cmp.Or(strings.TrimSpace(stderr.String()), err.Error()))
	}
	return stdout.Bytes(), nil
}

func (s *server) readKeys(ctx context.Context) (seal.Keyring, error) {
	const file = "/etc/geodns/fleet.key"
	data, err := s.runScript(ctx, "cat "+file, nil)
	if err != nil {
		return seal.Keyring{}, err
	}
	return seal.ParseKeyring(s.name+":"+file, data)
}

// installKeys uses geodns join, which refuses keys with which the server could not pull, or open its sealed files.
func (s *server) installKeys(ctx context.Context, k seal.Keyring) error {
	_, err := s.runScript(ctx, `geodns join "$(git -C /etc/geodns config remote.origin.url)"`, k.Format())
	return err
}

// pullCommit returns the server's commit after a pull. The pull also makes up for the reload of a join that was killed.
func (s *server) pullCommit(ctx context.Context) (string, error) {
	out, err := s.runScript(ctx, "geodns pull >&2 && git -C /etc/geodns rev-parse HEAD", nil)
	return strings.TrimSpace(string(out)), err
}

func (s *server) readRole(ctx context.Context) (*control.Role, error) {
	out, err := s.runScript(ctx, "geodns status -o json", nil) // any problem, such as a dead node, sets the exit code
	var status control.Status
	if json.Unmarshal(out, &status) != nil || status.Role == nil || status.Role.Self != s.name {
		return nil, cmp.Or(err, fmt.Errorf("the machine at %s is not running as the member %s", s.address, s.name))
	}
	return status.Role, nil
}

// awaitRecovery waits until the fleet is as well as before, in the view of this server.
func (s *server) awaitRecovery(ctx context.Context, without []string) error {
	for end := time.Now().Add(recoverWithin); due.Sleep(ctx, statusEvery); {
		now, err := s.readRole(ctx)
		if err == nil {
			err = findSetback(s.before, now, without)
		}
		if err == nil || time.Now().After(end) {
			return err
		}
	}
	return ctx.Err()
}

// findSetback returns what a server has lost, apart from the members that are left out, or nil.
func findSetback(before, now *control.Role, without []string) error {
	for _, m := range now.Servers {
		if !m.Heard && !slices.Contains(without, m.Name) {
			return fmt.Errorf("%s does not hear %s; see geodns status there", now.Self, m.Name)
		}
	}
	hasMajority := 2*len(without) < len(now.Servers)
	switch was, is := before.Takeover, now.Takeover; {
	case was == nil || is == nil:
	case was.Etcd && !is.Etcd && hasMajority:
		return fmt.Errorf("%s no longer reaches etcd; see geodns status there", now.Self)
	case was.Protected && !is.Protected && len(without) == 0:
		return fmt.Errorf("automatic takeover is no longer ready on %s: %s", now.Self, is.WhyNot)
	}
	return nil
}
