package sealed

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"filippo.io/age"
	"filippo.io/age/agessh"

	"geodns/internal/base/bulkinput"
	"geodns/internal/base/fleetkey"
)

// Recipients holds the public keys that files are sealed for.
type Recipients struct {
	keys []age.Recipient
	tags []string // the short hashes by which a sealed file names these keys
}

// RecipientsOf returns the recipients that a fleet's keys stand for.
func RecipientsOf(fleetKeys [][]byte) Recipients {
	var to Recipients
	for _, key := range fleetKeys {
		_ = to.add(fleetkey.Recipient(key)) // the line is valid
	}
	return to
}

// ReadRecipients reads a fleetkey.RecipientsFile.
func ReadRecipients(path string) (Recipients, error) {
	const remedy = "restore the file from git, or write it again with geodns fleet public"
	data, err := os.ReadFile(path)
	if err != nil {
		return Recipients{}, err
	}
	var to Recipients
	for i, line := range strings.Split(bulkinput.Decode(string(data)), "\n") {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		if to.add(line) != nil {
			return Recipients{}, fmt.Errorf("%s:%d: expected a public key that begins with ssh-ed25519; %s", path, i+1, remedy)
		}
	}
	if len(to.keys) == 0 {
		return Recipients{}, fmt.Errorf("%s has no key; %s", path, remedy)
	}
	return to, nil
}

func (to *Recipients) add(line string) error {
	//lint:ignore SA1019 the format of sealed files has ssh-ed25519 keys, and every release must open them
	key, err := agessh.ParseRecipient(line)
	if err != nil {
		return err
	}
	// agessh shows a key's tag only in the header that it writes.
	const fileKeySize = 16
	header, err := key.Wrap(make([]byte, fileKeySize))
	if err != nil {
		return err
	}
	to.keys = append(to.keys, key)
	to.tags = append(to.tags, tagsIn(header)...)
	return nil
}

// Includes reports whether all of others are among the recipients.
func (to Recipients) Includes(others Recipients) bool {
	return !slices.ContainsFunc(others.tags, func(tag string) bool { return !to.has(tag) })
}

// Excludes reports whether there are others, and none of them is among the recipients.
func (to Recipients) Excludes(others Recipients) bool {
	return len(others.tags) > 0 && !slices.ContainsFunc(others.tags, to.has)
}

func (to Recipients) has(tag string) bool { return slices.Contains(to.tags, tag) }

// Check returns ErrForeign or ErrDamaged if it is evident, without a secret, that no recipient can open a file.
func (to Recipients) Check(file []byte) error {
	tags, err := tagsOf(file)
	if err == nil && !slices.ContainsFunc(tags, to.has) {
		return ErrForeign
	}
	return err
}

// Match reports whether a file is sealed for all the recipients, and for no others.
func (to Recipients) Match(file []byte) bool {
	tags, _ := tagsOf(file) // a damaged file has none
	return to.Equal(Recipients{tags: tags})
}

// Equal reports whether others are the same recipients, in any order.
func (to Recipients) Equal(others Recipients) bool { return to.Includes(others) && others.Includes(to) }

// HaveKeyIn reports whether a text has the fleet key of a recipient. The form does not tell, since a TSIG secret looks the same.
func (to Recipients) HaveKeyIn(text string) bool {
	const (
		base64Digits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"
		digits       = 43 // of a key in base64, before its "="
		maxPrefix    = 2  // such as the "+" of a diff, or the "n" of "\n"
	)
	text = strings.ReplaceAll(text, "\x00", "") // as in UTF-16
	for before := range strings.SplitSeq(text, "=") {
		// A much longer word is a signature or a public key. A zone can have millions, and each derivation is slow.
		length := len(before) - len(strings.TrimRight(before, base64Digits))
		if length < digits || length > digits+maxPrefix {
			continue
		}
		key, err := base64.RawStdEncoding.DecodeString(before[len(before)-digits:])
		if err == nil && to.Includes(RecipientsOf([][]byte{key})) {
			return true
		}
	}
	return false
}

func tagsOf(file []byte) ([]string, error) {
	binary, err := io.ReadAll(withoutArmor(file))
	if err != nil {
		return nil, ErrDamaged
	}
	var seen headerReader
	if _, err := age.Decrypt(bytes.NewReader(binary), &seen); !errors.Is(err, age.ErrIncorrectIdentity) {
		return nil, ErrDamaged
	}
	return tagsIn(seen.header), nil
}

func tagsIn(header []*age.Stanza) (tags []string) {
	for _, stanza := range header {
		if len(stanza.Args) > 0 {
			tags = append(tags, stanza.Args[0])
		}
	}
	return tags
}

// headerReader is an identity that opens nothing. age shows a file's header only to identities.
type headerReader struct{ header []*age.Stanza }

func (h *headerReader) Unwrap(header []*age.Stanza) ([]byte, error) {
	h.header = header
	return nil, age.ErrIncorrectIdentity
}
