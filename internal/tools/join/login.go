//go:build linux

package join

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"strings"
	"unicode"

	"geodns/internal/tools/pull"
)

// takeLogin finds the login for an HTTP git server, and removes it from the URL.
func (j *Job) takeLogin() error {
	j.URL, j.login = pull.SplitLogin(j.URL)
	user, password, hasUser := strings.Cut(j.Token, ":")
	switch {
	case j.Token == "":
	case j.login.Server == "":
		return errors.New("--token-file has no effect, because the URL does not use HTTPS; remove the flag, or use the HTTPS URL")
	case hasUser:
		j.login.User = user
		j.login.Password = password
	default:
		j.login.User = cmp.Or(j.login.User, "git") // some git servers need a name, although they ignore it
		j.login.Password = j.Token
	}
	if strings.ContainsFunc(j.login.User+j.login.Password, unicode.IsControl) {
		return errors.New("the token has a control character; copy it again from the git server")
	}
	return nil
}

// renewLogin tries and stores a new login, or the one that the checkout still has in its URL.
func (j *Job) renewLogin(ctx context.Context) error {
	c := j.checkout()
	_, exposed := c.ReadOrigin(ctx)
	if exposed.Given() {
		j.note("Warning: " + pull.ExposedLoginWarning + ".")
		if !j.login.Given() {
			j.login = exposed
		}
	} else if !j.login.Given() || c.HasLogin(ctx, j.login) {
		return nil
	}
	for _, name := range []string{"config", pull.LoginFile} {
		if err := j.restoreOnFailure(filepath.Join(c.GitDir, name)); err != nil {
			return err
		}
	}
	if err := c.SaveLogin(ctx, j.login); err != nil {
		return err
	}
	if err := (&remote{checkout: c}).listWithoutSSH(ctx); err != nil {
		return err
	}
	j.reportLogin(ctx, c)
	return nil
}

// reportLogin notes that a login was saved, and whether it can push. That is only a warning, because some git servers
// refuse a push only after they have received it.
func (j *Job) reportLogin(ctx context.Context, c pull.Checkout) {
	if !j.login.Given() {
		return
	}
	j.note("Saved the login for the git server. Only root can read it.")
	if c.CanLoginPush(ctx) {
		j.note("Warning: this login seems able to push, so one name server could take over all others. Use a read-only token.")
	}
}
