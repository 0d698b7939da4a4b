package seal

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"geodns/internal/base/fleetkey"
	"geodns/internal/base/lists"
	"geodns/internal/base/sealed"
	"geodns/internal/tools/gitsecrets"
)

// Publication is the result of Publish.
type Publication struct {
	DeployKeys []string // in the order of the key file
	// Retired is set if a key has left the recipients.
	Retired bool
	// Sealed lists all sealed files, and Resealed those that were written again.
	Sealed, Resealed []string
	// Unopened has an error for each file that none of the keys opens.
	Unopened []error
	Warnings []string
}

// Publish makes the recipients and the sealed files in and below the current directory follow the key file there.
func Publish() (Publication, error) {
	k, err := ReadKeyring()
	if err != nil {
		return Publication{}, err
	}
	before, _ := sealed.ReadRecipients(fleetkey.RecipientsFile) // this command repairs a lost or damaged file
	after := sealed.RecipientsOf(k.Keys)
	if after.Excludes(before) { // each step of a rotation keeps a key
		return Publication{}, fmt.Errorf("%s has none of the keys in %s, so it may be outdated; "+
			"copy the current key from a server; for a new fleet, delete %[2]s", fleetkey.KeyFile, fleetkey.RecipientsFile)
	}
	if k.HasRetiredKeys(before) {
		return Publication{}, errors.New("fleet.key still has a key that has been replaced; run geodns fleet rotate, which removes it")
	}
	p, err := PublishFor(k.Keys, k.Keys)
	p.Retired = !after.Includes(before)
	return p, err
}

// PublishFor is like Publish for any keys. It opens the sealed files with openers.
func PublishFor(keys, openers [][]byte) (Publication, error) {
	p := Publication{DeployKeys: lists.Map(keys, fleetkey.DeployLine)}
	gitsecrets.Protect(".") // the copies of a key can only be found while it is among the recipients
	err := filepath.WalkDir(".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && path != "." && isForeign(path):
			return fs.SkipDir
		case entry.Type().IsRegular() && strings.HasSuffix(path, sealed.Suffix):
			return p.reseal(path, keys, openers)
		}
		return nil
	})
	if err != nil {
		return Publication{}, err
	}
	// This comes last, so that a run after a failure still sees which key has left.
	err = replace(fleetkey.RecipientsFile, []byte(fleetkey.Recipients(keys...)))
	p.Warnings = gitsecrets.Protect(".")
	return p, err
}

// isForeign reports whether a directory belongs to git, or to another fleet.
func isForeign(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, fleetkey.RecipientsFile))
	return err == nil || filepath.Base(dir) == ".git"
}

// reseal seals a file for exactly these keys. It leaves alone a file that is, because each sealing gives other bytes.
func (p *Publication) reseal(path string, keys, openers [][]byte) error {
	file, err := os.ReadFile(path)
	if err != nil || !sealed.Is(file) {
		return err
	}
	p.Sealed = append(p.Sealed, path)
	to := sealed.RecipientsOf(keys)
	secret, err := sealed.Open(file, openers)
	switch {
	case errors.Is(err, sealed.ErrForeign):
		p.Unopened = append(p.Unopened, fmt.Errorf("%s is sealed for a key that is not in %s; "+
			"add that key and run this again, or seal the plain file with geodns seal", path, fleetkey.KeyFile))
	case err != nil:
		p.Unopened = append(p.Unopened, fmt.Errorf("%s %w", path, err))
	case !to.Match(file):
		p.Resealed = append(p.Resealed, path)
		return write(path, secret, to)
	}
	return nil
}
