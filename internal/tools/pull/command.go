//go:build linux

package pull

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"time"

	"geodns/internal/base/child"
	"geodns/internal/base/humanize"
)

// maxMessage limits git's part of a failure, so that the remedy after it is never cut off.
const maxMessage = 400

// gitError is a failed git command.
type gitError struct {
	text     string // git's message, in one line and without credentials
	timedOut bool
}

func (e gitError) Error() string { return e.text }

// timeoutError means that a step has taken longer than this.
type timeoutError time.Duration

func (e timeoutError) Error() string { return fmt.Sprintf("timed out after %s", time.Duration(e)) }

// git returns the output of a git command.
func (r repository) git(ctx context.Context, args ...string) (string, error) {
	out, err := r.gitWith(ctx, nil, args...)
	return strings.TrimSuffix(out, "\n"), err
}

// gitWith is like git with further environment variables, and returns the output unchanged. Every git command
// of a pull passes here, because any of them can contact the remote, as for Git LFS or a partial clone.
func (r repository) gitWith(ctx context.Context, env []string, args ...string) (string, error) {
	out, err := r.run(ctx, env, args...)
	if err != nil {
		settings, _ := r.run(ctx, nil, "config", "--list")
		text := strings.Join(strings.Fields(hideCredentials(err.Error(), settings)), " ")
		return "", gitError{text: humanize.Clip(text, maxMessage, "..."), timedOut: errors.As(err, new(timeoutError))}
	}
	return out, nil
}

// run runs git. Its error may quote a credential.
func (r repository) run(ctx context.Context, env []string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, r.timeout, timeoutError(r.timeout))
	defer cancel()
	var stdout, stderr strings.Builder
	// By default git syncs neither references nor loose objects, so a power cut can leave them empty.
	cmd := exec.CommandContext(ctx, "git", append([]string{"-c", "core.fsync=all"}, args...)...)
	cmd.Dir = r.top
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	cmd.Env = append(cmd.Environ(), "GIT_DIR="+r.dir, "GIT_WORK_TREE="+r.top, "GIT_TERMINAL_PROMPT=0")
	cmd.Env = append(cmd.Env, env...)
	// In its own session, ssh cannot prompt, and ends with git. SIGTERM lets git remove its locks.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = 5 * time.Second
	err := child.Run(cmd)
	if err != nil && !errors.Is(err, exec.ErrWaitDelay) { // a shared ssh connection may outlive git
		return "", cmp.Or(context.Cause(ctx), errors.New(cmp.Or(stderr.String(), err.Error())))
	}
	return stdout.String(), nil
}

// remoteAddress matches whole URLs and logins, because any part of them may be a password or a token.
var remoteAddress = regexp.MustCompile(`\S*(://|@)\S*`)

// credential matches where git's settings hold credentials: in the login or query of a URL, in LoginFile,
// in the script of a credential helper, and in a header.
var credential = regexp.MustCompile(`(?im)://(.+)@|[?&][\w-]+=([^&\s]+)|(?:password|username)=["']?([^\s;"']+)|extraheader=.*[ :](\S+)$`)

// minCredential keeps user names such as "git" from being hidden wherever they occur.
const minCredential = 6

// hideCredentials removes addresses from a message, and the credentials in the output of git config --list.
// A remote or a helper may quote a credential alone.
func hideCredentials(message, settings string) string {
	for _, match := range credential.FindAllStringSubmatch(settings, -1) {
		found := strings.Join(match[1:], "") // only one group matches
		decoded, _ := url.PathUnescape(found)
		for part := range strings.FieldsFuncSeq(found+":"+decoded, func(c rune) bool { return c == ':' || c == '/' }) {
			if len(part) >= minCredential {
				message = strings.ReplaceAll(message, part, "(secret)")
			}
		}
	}
	return remoteAddress.ReplaceAllString(message, "(remote)")
}

// nulFields splits the output of a git command with -z.
func nulFields(out string) []string {
	return strings.FieldsFunc(out, func(c rune) bool { return c == 0 })
}
