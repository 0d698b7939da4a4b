package starter

import (
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"regexp"
	"strconv"
	"strings"

	"geodns/internal/base/atomicfile"
	"geodns/internal/config"
)

const (
	// TSIGAlgorithm is the algorithm of a new TSIG key.
	TSIGAlgorithm = "hmac-sha256"
	// tsigSecretSize is the size of the hash, the shortest secret that RFC 8945 8 recommends.
	tsigSecretSize = 32
	// maxTSIGName keeps a name within the length that the configuration accepts.
	maxTSIGName = 90
)

// TSIGName returns a key's name in lower case and with the final dot. It accepts only characters that need no
// escape in a key file, in geodns.yaml or in a shell.
func TSIGName(text string) (string, error) {
	name := strings.ToLower(strings.TrimSuffix(text, "."))
	if len(name) > maxTSIGName || !regexp.MustCompile(`^([a-z0-9_-]{1,63}\.)+$`).MatchString(name+".") {
		return "", fmt.Errorf("%q is not a valid key name: expected a domain name such as acme.example (at most %d characters)",
			text, maxTSIGName)
	}
	return name + ".", nil
}

// WriteTSIGKey creates a file with a new key, as a key statement of BIND. name must come from TSIGName.
// If forService is set, the packaged service can read the file too.
func WriteTSIGKey(path, name string, forService bool) error {
	secret := make([]byte, tsigSecretSize)
	_, _ = rand.Read(secret) // it never fails
	statement := fmt.Sprintf("key \"%s\" {\n\talgorithm %s;\n\tsecret \"%s\";\n};\n",
		name, TSIGAlgorithm, base64.StdEncoding.EncodeToString(secret))

	err := atomicfile.CreateAs(path, 0o600, secretFile(statement, forService))
	var temporary *fs.PathError
	switch {
	case err == nil:
		return nil
	case errors.Is(err, fs.ErrExist):
		return fmt.Errorf("%s already exists, and may hold a key that is in use; choose another file name", path)
	case errors.As(err, &temporary):
		err = temporary.Err // the temporary file's name means nothing to the user
	}
	return fmt.Errorf("cannot write %s: %w; choose a directory that exists and that you can write to", path, err)
}

// newFleetKey returns a new key as its file has it, and as the servers use it.
func newFleetKey() (text string, key []byte) {
	text = config.NewFleetKey()
	key, _ = base64.StdEncoding.DecodeString(text) // it is valid
	return text, key
}

// secretFile returns a function that fills a file with a secret.
func secretFile(text string, forService bool) func(*os.File) error {
	return func(f *os.File) error {
		if forService {
			if err := shareWithService(f); err != nil {
				return err
			}
		}
		_, err := f.WriteString(text)
		return err
	}
}

// shareWithService lets the group of the packaged service read a file.
func shareWithService(f *os.File) error {
	group, err := user.LookupGroup("geodns")
	if err != nil {
		return nil // the package is not installed
	}
	id, _ := strconv.Atoi(group.Gid) // a number wherever root exists
	return errors.Join(f.Chown(-1, id), f.Chmod(0o640))
}
