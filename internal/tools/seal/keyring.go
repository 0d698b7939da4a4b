package seal

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"geodns/internal/base/atomicfile"
	"geodns/internal/base/bulkinput"
	"geodns/internal/base/fleetkey"
	"geodns/internal/base/lists"
	"geodns/internal/base/osfile"
	"geodns/internal/base/sealed"
	"geodns/internal/config"
)

// These lines of the key file hold the state of a rotation, so that one write changes both the keys and the state.
// Servers take them for comments.
const (
	newKeyTag  = "#rotation-to:" // followed by the new key's recipient
	withoutTag = "#rotation-without:"
)

// Keyring is the contents of a key file.
type Keyring struct {
	Keys [][]byte
	// New is the key that geodns fleet rotate has added. It is nil unless there are other keys too.
	New []byte
	// Without names the servers that must not get New.
	Without []string
}

// ReadKeyring reads the key file in the current directory.
func ReadKeyring() (Keyring, error) {
	if _, err := os.Stat(fleetkey.KeyFile); errors.Is(err, fs.ErrNotExist) {
		return Keyring{}, errors.New("found no " + fleetkey.KeyFile + " here; run this beside geodns.yaml in your clone, " +
			"and copy the key there from a member of the fleet")
	}
	if _, err := config.ReadFleetKeys(fleetkey.KeyFile); err != nil { // it refuses a pipe or a huge file
		return Keyring{}, err
	}
	data, err := os.ReadFile(fleetkey.KeyFile)
	if err != nil {
		return Keyring{}, err
	}
	return ParseKeyring(fleetkey.KeyFile, data)
}

// ParseKeyring parses a key file, whose name is for errors.
func ParseKeyring(name string, data []byte) (Keyring, error) {
	data = bulkinput.Decode(data)
	secrets, err := config.ParseFleetKeys(name, data)
	k := Keyring{Keys: lists.Map(secrets, config.Secret.Reveal)}
	var recipient, without string
	for line := range strings.Lines(string(data)) {
		switch tag, value, _ := strings.Cut(strings.TrimSpace(line), " "); tag {
		case newKeyTag:
			recipient = value
		case withoutTag:
			without = value
		}
	}
	for _, key := range k.Keys {
		if len(k.Keys) > 1 && fleetkey.Recipient(key) == recipient {
			k.New = key
			k.Without = strings.Fields(without)
		}
	}
	return k, err
}

// Format returns the contents of the key file.
func (k Keyring) Format() (text []byte) {
	for _, key := range k.Keys {
		text = fmt.Appendln(text, base64.StdEncoding.EncodeToString(key))
	}
	if k.New != nil {
		text = fmt.Appendln(text, newKeyTag, fleetkey.Recipient(k.New))
	}
	if len(k.Without) > 0 {
		text = fmt.Appendln(text, withoutTag, strings.Join(k.Without, " "))
	}
	return text
}

// Write replaces the key file in the current directory. The file keeps its owner and group, and a link stays a link.
func (k Keyring) Write() error {
	path, err := filepath.EvalSymlinks(fleetkey.KeyFile)
	info, missing := os.Stat(path)
	if err = cmp.Or(err, missing); err == nil {
		err = atomicfile.Replace(path, info, func(f *os.File) error {
			return cmp.Or(f.Chmod(info.Mode().Perm()&^0o007), atomicfile.Bytes(k.Format())(f))
		})
	}
	if err != nil {
		return fmt.Errorf("cannot write %s: %w", fleetkey.KeyFile, osfile.WithoutPath(err))
	}
	return nil
}

// Equal reports whether two files have the same keys in the same order.
func (k Keyring) Equal(other Keyring) bool { return slices.EqualFunc(k.Keys, other.Keys, slices.Equal) }

// HasRetiredKeys reports whether the file is from the middle of a rotation that the recipients show as finished.
func (k Keyring) HasRetiredKeys(listed sealed.Recipients) bool {
	return k.New != nil && listed.Equal(sealed.RecipientsOf([][]byte{k.New}))
}
