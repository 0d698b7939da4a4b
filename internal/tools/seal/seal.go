// Package seal owns the key file, the recipients and the sealed files in a clone: geodns seal, unseal and fleet public.
//
// Invariant: it writes no plain secret to disk, apart from the key file.
package seal

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"

	"geodns/internal/base/atomicfile"
	"geodns/internal/base/child"
	"geodns/internal/base/fleetkey"
	"geodns/internal/base/osfile"
	"geodns/internal/base/sealed"
	"geodns/internal/tools/gitsecrets"
)

// maxSecret keeps a sealed file below the size that a server reads.
const maxSecret = 32 << 10

// File seals a file, and returns the path of the result.
func File(path string) (written string, warnings []string, err error) {
	secret, err := readSecret(path)
	if err != nil {
		return "", nil, err
	}
	top := findAbove(path, fleetkey.RecipientsFile)
	if top == "" {
		return "", nil, fmt.Errorf("found no %s in the directory of %s or above it; "+
			"move the file into your clone, or run geodns fleet public there. "+
			"Without a fleet, do not seal the file, and name it in geodns.yaml as it is", fleetkey.RecipientsFile, path)
	}
	to, err := sealed.ReadRecipients(filepath.Join(top, fleetkey.RecipientsFile))
	if err != nil {
		return "", nil, err
	}
	if filepath.Base(path) == fleetkey.KeyFile || to.HaveKeyIn(string(secret)) {
		return "", nil, fmt.Errorf("%s holds the fleet's key, which opens sealed files; "+
			"keep it out of git, and install it with geodns join", path)
	}
	written = path + sealed.Suffix
	if err := write(written, secret, to); err != nil {
		return "", nil, err
	}
	warnings = gitsecrets.Protect(top)
	if ignored, known := gitIgnores(path); known && !ignored {
		warnings = append(warnings, "git does not ignore the plain file "+path+"; delete it, or add it to .gitignore")
	}
	if ignored, _ := gitIgnores(written); ignored {
		warnings = append(warnings, "git ignores "+written+", so the servers will not get it; add !*.age to the end of .gitignore")
	}
	return written, warnings, nil
}

func readSecret(path string) ([]byte, error) {
	// Stat first, because opening a pipe would block.
	switch info, err := os.Stat(path); {
	case err != nil:
		return nil, fmt.Errorf("cannot read %s: %w", path, osfile.WithoutPath(err))
	case !info.Mode().IsRegular():
		return nil, fmt.Errorf("%s is not a regular file; specify the file that contains the secret", path)
	case info.Size() == 0:
		return nil, fmt.Errorf("%s is empty; save the secret in it first", path)
	case info.Size() > maxSecret:
		return nil, fmt.Errorf("%s exceeds the limit of %d bytes; specify a file that contains only the secret", path, maxSecret)
	}
	secret, err := os.ReadFile(path)
	if sealed.Is(secret) {
		return nil, fmt.Errorf("%s is sealed already; specify the plain file, or run geodns fleet public to seal it for new keys", path)
	}
	return secret, err
}

// findAbove returns the nearest directory above a path that has a file of this name, or "".
func findAbove(path, name string) string {
	at, err := filepath.Abs(path)
	for err == nil && at != filepath.Dir(at) {
		at = filepath.Dir(at)
		if _, err := os.Stat(filepath.Join(at, name)); !errors.Is(err, fs.ErrNotExist) {
			return at
		}
	}
	return ""
}

func write(path string, secret []byte, to sealed.Recipients) error {
	file, err := sealed.Seal(secret, to)
	if err != nil {
		return fmt.Errorf("cannot encrypt %s: %w", path, err)
	}
	return replace(path, file)
}

func replace(path string, contents []byte) error {
	if err := atomicfile.Replace(path, nil, atomicfile.Bytes(contents)); err != nil {
		return fmt.Errorf("cannot write %s: %w", path, osfile.WithoutPath(err))
	}
	return nil
}

// gitIgnores reports whether git ignores a file. It never ignores a tracked one. known is false without git or a clone.
func gitIgnores(path string) (ignored, known bool) {
	const notIgnored = 1 // the exit code
	cmd := exec.Command("git", "check-ignore", "--quiet", "--", "./"+filepath.Base(path))
	cmd.Dir = filepath.Dir(path)
	err := child.Run(cmd)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return false, exit.ExitCode() == notIgnored
	}
	return err == nil, err == nil
}
