//go:build linux

package join

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha1"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// This file finds out whether a deploy key can push. git push --dry-run cannot tell: it succeeds if a forced command
// runs git-upload-pack instead, and if the account cannot write to the repository's directory.
//
// GitHub, GitLab, Gitea and gitolite refuse a read-only deploy key before git-receive-pack starts. A plain account and
// git-shell start it, and it fails to unpack if the directory is not writable.

const probeTimeout = time.Minute

// sshFailure is the exit code of ssh for its own errors. Any other comes from the command on the server.
const sshFailure = 255

// routeSettings are the settings of ssh that lead to the server, as opposed to those that log in.
var routeSettings = []string{
	"hostname", "port", "user", "hostkeyalias", "proxyjump", "proxycommand", "addressfamily", "bindaddress", "bindinterface",
	"kexalgorithms", "ciphers", "macs", // not hostkeyalgorithms, because ssh would no longer prefer the type that it knows
}

// canPush offers the git server a push that cannot succeed, with only the key in keyFile.
func (r *remote) canPush(ctx context.Context, keyFile, scratch string) (bool, error) {
	if r.refs.Commit == "" {
		return false, nil // an empty repository is refused anyway
	}
	// No option removes the keys that root's settings name. So those settings apply only to other hosts, such as a jump host.
	login := r.destination[len(r.destination)-1]
	host := login[strings.LastIndexByte(login, '@')+1:]
	settings := filepath.Join(scratch, "ssh_config")
	text := fmt.Sprintf("Host * %q\nInclude ~/.ssh/config /etc/ssh/ssh_config\n", "!"+host)
	if err := os.WriteFile(settings, []byte(text), 0o600); err != nil {
		return false, err
	}
	options := append(strictOptions(r.dir), "IdentityFile="+keyFile, "IdentitiesOnly=yes", "IdentityAgent=none")
	for _, name := range routeSettings {
		if value := r.settings[name]; value != "" {
			options = append(options, name+"="+value)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	// offer returns the server's answer. Its error is nil if the server has run a command, even one that refuses.
	offer := func(first ...string) ([]byte, error) {
		args := []string{"-F", settings}
		for _, option := range slices.Concat(first, options) {
			args = append(args, "-o", option)
		}
		answer, err := run(ctx, futilePush(r.refs.Commit), "ssh", append(args, "--", login, r.receivePack)...)
		failed, _ := errors.AsType[runError](err)
		if len(answer) > 0 || (failed.code > 0 && failed.code != sshFailure) {
			return answer, nil
		}
		return nil, err
	}
	answer, err := offer()
	if err != nil {
		// ssh has one exit code for a denied key and a broken network. A server that shows its host key, and then does
		// not let the key in either, has denied it.
		shown := filepath.Join(scratch, knownHostsFile)
		defer os.Remove(shown)
		if _, again := offer(learningOptions(shown)...); again != nil && exists(shown) {
			err = nil
		}
	}
	if err = cmp.Or(ctx.Err(), err); err != nil {
		return false, fmt.Errorf("cannot tell whether the deploy key can push, because the git server does not answer (%w); try again", err)
	}
	return acceptsPush(answer), nil
}

// futilePush returns a request of gitprotocol-pack(5) that changes nothing. It has no objects, and expects a value in a
// reference that does not exist, and whose name git refuses.
func futilePush(commit string) []byte {
	command := commit + " " + commit + " refs/geodns-join-test\x00 report-status"
	const emptyPack = "PACK\x00\x00\x00\x02\x00\x00\x00\x00"
	return fmt.Appendf(nil, "%04x%s0000%s%s", 4+len(command), command, emptyPack, sha1.Sum([]byte(emptyPack)))
}

// acceptsPush reports whether an answer comes from git-receive-pack, and does not show that it is unable to write.
func acceptsPush(answer []byte) bool {
	lines := packetLines(answer)
	if len(lines) == 0 {
		return false
	}
	_, capabilities, _ := strings.Cut(lines[0], "\x00")
	receives := slices.Contains(strings.Fields(capabilities), "report-status") // git-upload-pack lacks it
	cannotUnpack := func(line string) bool { return strings.HasPrefix(line, "unpack ") && line != "unpack ok" }
	return receives && !slices.ContainsFunc(lines, cannotUnpack)
}

// packetLines returns the lines of git's pkt-line format, up to the first malformed one.
func packetLines(data []byte) (lines []string) {
	const header = 4
	for len(data) >= header {
		size, err := strconv.ParseUint(string(data[:header]), 16, 16)
		if err != nil || int(size) > len(data) {
			break
		}
		if size > header {
			lines = append(lines, string(bytes.TrimSuffix(data[header:size], []byte("\n"))))
		}
		data = data[max(size, header):]
	}
	return lines
}
