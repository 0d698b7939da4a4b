//go:build linux

package pull

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"geodns/internal/base/atomicfile"
	"geodns/internal/change/gitdir"
)

// LoginFile, in the git directory, holds git's settings with the login for HTTP. Only its owner can read it. A login in
// the remote's URL would be in .git/config, and in the arguments of git-remote-http, which all users can see.
const LoginFile = "geodns-login"

// Login is what an HTTP git server asks for. A token can be the user or the password.
type Login struct {
	Server         string // such as https://git.example, or "" for another kind of URL
	User, Password string
}

// Given reports whether there is anything to log in with.
func (l Login) Given() bool { return l.User != "" || l.Password != "" }

// httpURL matches the scheme, login, host and rest of a URL. Package url refuses some passwords that git accepts.
var httpURL = regexp.MustCompile(`(?is)^(https?://)(?:([^/?#]*)@)?([^/?#]*)(.*)$`)

// SplitLogin takes the login out of an HTTP URL. It leaves other URLs as they are.
func SplitLogin(address string) (string, Login) {
	parts := httpURL.FindStringSubmatch(address)
	if parts == nil {
		return address, Login{}
	}
	server := parts[1] + parts[3]
	user, password, _ := strings.Cut(parts[2], ":")
	return server + parts[4], Login{server, unescapeLogin(user), unescapeLogin(password)}
}

func unescapeLogin(text string) string {
	if decoded, err := url.PathUnescape(text); err == nil {
		return decoded
	}
	return text
}

// passwordHelper is a credential helper that has no secret in its arguments. git's own helper, store, would erase the
// token after a single refusal.
const passwordHelper = `!f() { if test "$1" = get; then printf password= && git config geodns.password; fi; }; f`

// formatSettings returns the contents of LoginFile.
func (l Login) formatSettings() string {
	text := "[credential " + quoteSetting(l.Server) + "]\n"
	text += "\tusername = " + quoteSetting(l.User) + "\n"
	if l.Password != "" {
		text += "\thelper =\n" // this turns off root's own helpers, which may otherwise have the user's password
	}
	text += "\thelper = " + quoteSetting(passwordHelper) + "\n"
	return text + "[geodns]\n\tpassword = " + quoteSetting(l.Password) + "\n"
}

func quoteSetting(text string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`).Replace(text) + `"`
}

// ReadOrigin returns the remote's URL, and apart from it any login that the URL has.
func (c Checkout) ReadOrigin(ctx context.Context) (string, Login) {
	origin, _ := c.Git(ctx, nil, "config", "remote.origin.url")
	return SplitLogin(origin)
}

// HasLogin reports whether SaveLogin has saved this login. A user without a password keeps the saved password.
func (c Checkout) HasLogin(ctx context.Context, l Login) bool {
	if l.Password == "" {
		l.Password, _ = c.Git(ctx, nil, "config", "geodns.password")
	}
	saved, _ := os.ReadFile(filepath.Join(c.GitDir, LoginFile))
	return string(saved) == l.formatSettings()
}

// SaveLogin makes git use a login, if one is given, in place of any in the remote's URL.
func (c Checkout) SaveLogin(ctx context.Context, l Login) error {
	if !l.Given() {
		return nil
	}
	// In this order, git still has a login after an interruption. It ignores an included file that is missing.
	if _, err := c.Git(ctx, nil, "config", "--replace-all", "include.path", LoginFile, "^"+LoginFile+"$"); err != nil {
		return err
	}
	if err := atomicfile.Secret(filepath.Join(c.GitDir, LoginFile), atomicfile.Bytes([]byte(l.formatSettings()))); err != nil {
		return fmt.Errorf("cannot save the login for the git server: %w", err)
	}
	origin, exposed := c.ReadOrigin(ctx)
	if !exposed.Given() {
		return nil
	}
	_, err := c.Git(ctx, nil, "config", "remote.origin.url", origin)
	return err
}

// CanLoginPush reports whether the git server lets the saved login begin a push. It turns off root's own helpers,
// because git makes them erase a password that is refused.
func (c Checkout) CanLoginPush(ctx context.Context) bool {
	_, err := c.Git(ctx, nil, "-c", "credential.helper=", "-c", "credential.helper="+passwordHelper,
		"push", "--dry-run", "--no-verify", "origin", "HEAD:refs/heads/geodns-join-test")
	return err == nil
}

// ExposedLoginWarning follows the removal of a login from the remote's URL.
const ExposedLoginWarning = "the login in the repository's URL was readable by all local users, and is now hidden; " +
	"if it has a token, replace that token as in docs/secrets.md#pull-with-a-token"

// hideLogin saves a login that release 1.3.0, or git remote set-url, has left in the URL of a joined checkout.
// A failure is only a warning, because the pull works with the URL as it is.
func (j *Job) hideLogin(ctx context.Context) {
	if !gitdir.MadeByJoin(j.dir) {
		return
	}
	c := Checkout{Top: j.top, GitDir: j.dir, Timeout: j.timeout}
	_, exposed := c.ReadOrigin(ctx)
	if !exposed.Given() {
		return
	}
	if err := c.tryLogin(ctx, exposed); err != nil {
		j.Note(fmt.Sprintf("warning: cannot hide the login in the repository's URL from local users (%v); "+
			"if it has a token, follow docs/secrets.md#pull-with-a-token", err))
		return
	}
	j.Note("warning: " + ExposedLoginWarning)
}

// tryLogin saves a login only if git works with it. Root's own settings, such as core.askPass, may need the user in the URL.
func (c Checkout) tryLogin(ctx context.Context, l Login) error {
	restoreSettings, err := PrepareRestore(filepath.Join(c.GitDir, "config"))
	if err != nil {
		return err
	}
	restoreLogin, err := PrepareRestore(filepath.Join(c.GitDir, LoginFile))
	if err != nil {
		return err
	}
	if err = c.SaveLogin(ctx, l); err == nil {
		_, err = c.Git(ctx, nil, "ls-remote", "origin", "HEAD")
	}
	if err != nil {
		return errors.Join(err, restoreSettings(), restoreLogin())
	}
	return nil
}

// PrepareRestore returns a function that returns a file to its present state, which may be that it is missing.
func PrepareRestore(file string) (restore func() error, err error) {
	info, err := os.Lstat(file)
	if err != nil {
		return func() error { return os.RemoveAll(file) }, nil
	}
	if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is a link or a special file, which geodns does not replace; update it by hand", file)
	}
	old, err := os.ReadFile(file)
	return func() error { return atomicfile.Replace(file, info, atomicfile.Bytes(old)) }, err
}
