package config

import (
	"errors"
	"path/filepath"
	"strings"

	"geodns/internal/base/fleetkey"
	"geodns/internal/base/lists"
	"geodns/internal/base/osfile"
	"geodns/internal/base/sealed"
)

// Unseal returns the secret in a file's contents, which may be sealed or plain. An error follows the file's name.
func (f *Fleet) Unseal(contents []byte) ([]byte, error) {
	switch {
	case !sealed.Is(contents):
		return contents, nil
	case f.KeyFile == "":
		return nil, errors.New("is sealed, but fleet.key-file is not set; set it, or name the plain file on a server without a fleet")
	case len(f.Keys) == 0:
		return nil, errors.New("is sealed, and cannot be opened without the fleet's key; " + fleetKeyRemedy)
	}
	return sealed.Open(contents, lists.Map(f.Keys, Secret.Reveal))
}

func isSealedFile(file string) bool {
	data, _ := readSmallFile(file) // an error is reported where the file is loaded
	return sealed.Is(data)
}

// comesSealed reports whether a file has the name of a sealed one, and lies where git delivers it with the configuration.
func comesSealed(r *reader, file string) bool {
	return osfile.Inside(filepath.Dir(located(r, r.name)), file) && strings.HasSuffix(file, sealed.Suffix)
}

// skipsSealed reports whether a file is sealed and may be skipped, because this machine lacks the fleet's key.
// It reports the errors that show without the key.
func skipsSealed(r *reader, key, file string) bool {
	lacksKey := r.fleet.KeyFile != "" && len(r.fleet.Keys) == 0
	if !r.noSecrets || !lacksKey {
		return false
	}
	data, _ := readSmallFile(file) // an error is reported where the file is loaded
	if !sealed.Is(data) {
		return false
	}
	if to, err := sealed.ReadRecipients(r.resolvePath(fleetkey.RecipientsFile)); err == nil {
		if err := to.Check(data); err != nil {
			r.failKey(key, "%s %v", file, err)
		}
	}
	skip(r, key, "it is sealed, and the fleet's key is not available")
	return true
}

// checkUnreadSecrets checks the secret files that Load leaves to their users.
func checkUnreadSecrets(r *reader, c *Config) {
	if c.TLS.InUse() {
		skipsSealed(r, "tls.key", c.TLS.Key) // package certs reports all else
	}
	// A plain licence key need not be on every server, but a commit must not break a sealed one.
	if file := c.Geo.Update.KeyFile; comesSealed(r, file) || isSealedFile(file) {
		defer tolerate(r, len(r.errs))
		r.secretFile(licenceSetting, file, licenceRemedy)
	}
}

// secretRemedy returns the advice for a secret file that is absent or has no secret. alone is the advice for a
// single server, which would give a member of a fleet another secret than the others have.
func secretRemedy(r *reader, file, alone string) string {
	switch {
	case file == r.fleet.KeyFile:
		return fleetKeyRemedy
	case comesSealed(r, file):
		return "seal the secret with geodns seal in your clone, and commit " + filepath.Base(file)
	case r.fleet.Listed() || r.fleet.Enabled():
		return "copy the file from another member of the fleet, or seal the secret with geodns seal and name the .age file here"
	}
	return alone
}
