// Package sealed owns the format of sealed files: age files for the keys that package fleetkey derives.
//
// Invariant: no error quotes a file's contents.
package sealed

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"strings"

	"filippo.io/age"
	"filippo.io/age/agessh"
	"filippo.io/age/armor"

	"geodns/internal/base/bulkinput"
	"geodns/internal/base/fleetkey"
)

// Suffix ends the name of a file that geodns seal has written.
const Suffix = ".age"

// binaryStart begins a file that age has written without --armor.
const binaryStart = "age-encryption.org/"

// These errors follow the name of a file.
var (
	ErrDamaged = errors.New("is sealed, but damaged; restore it from git, or seal the secret again with geodns seal")
	ErrForeign = errors.New("is sealed for another fleet, or for a key that has been replaced; " +
		"compare fleet.key in your clone with that of the servers, " +
		"then run geodns fleet public, and seal the secret again with geodns seal")
)

// Is reports whether a file is sealed, even if it is damaged, as by a merge conflict.
func Is(file []byte) bool {
	text := bulkinput.Decode(string(file))
	return isBinary(file) || strings.Contains(text, armor.Header) || strings.Contains(text, armor.Footer)
}

func isBinary(file []byte) bool { return bytes.HasPrefix(file, []byte(binaryStart)) }

// Seal encrypts a secret. The result is text, so it survives a change of line endings.
func Seal(secret []byte, to Recipients) ([]byte, error) {
	var file bytes.Buffer
	text := armor.NewWriter(&file)
	w, err := age.Encrypt(text, to.keys...)
	if err != nil {
		return nil, err
	}
	_, err = w.Write(secret)
	err = cmp.Or(err, w.Close(), text.Close())
	return file.Bytes(), err
}

// Open decrypts a file with any of a fleet's keys. It fails with ErrForeign or ErrDamaged.
func Open(file []byte, fleetKeys [][]byte) ([]byte, error) {
	var identities []age.Identity
	for _, key := range fleetKeys {
		identity, _ := agessh.NewEd25519Identity(fleetkey.Sealing(key)) // the key is valid
		identities = append(identities, identity)
	}
	// age cannot tell a damaged key in the header from a foreign one.
	if err := RecipientsOf(fleetKeys).Check(file); err != nil {
		return nil, err
	}
	r, err := age.Decrypt(withoutArmor(file), identities...)
	if err != nil {
		return nil, ErrDamaged
	}
	secret, err := io.ReadAll(r)
	if err != nil {
		return nil, ErrDamaged
	}
	return secret, nil
}

// withoutArmor returns the binary form of a file. It forgives what editors do to text, which age does not.
func withoutArmor(file []byte) io.Reader {
	if isBinary(file) {
		return bytes.NewReader(file)
	}
	var text strings.Builder
	for line := range strings.Lines(bulkinput.Decode(string(file))) {
		if line = strings.TrimSpace(line); line != "" {
			text.WriteString(line + "\n")
		}
	}
	return armor.NewReader(strings.NewReader(text.String()))
}
