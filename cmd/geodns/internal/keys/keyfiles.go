package keys

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"geodns/internal/base/atomicfile"
	"geodns/internal/base/bulkinput"
	"geodns/internal/base/humanize"
	"geodns/internal/control"
)

// readKeyFiles reads both files of each key that paths refer to, grouped by the zone in their names.
func readKeyFiles(paths []string) (map[string][]control.KeyFile, error) {
	var names []string
	for _, path := range paths {
		entries, notDir := os.ReadDir(path)
		for _, e := range entries {
			if name, ok := control.KeyName(e.Name()); ok && strings.HasPrefix(name, "K") {
				names = append(names, filepath.Join(path, name))
			}
		}
		// dnssec-keygen prints the name without a suffix, and a shell pattern may match other files.
		name, ok := control.KeyName(path)
		if _, err := os.Stat(path); notDir != nil && (ok || err != nil) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	if len(names) == 0 {
		return nil,
			errors.New("no key files found; expected pairs such as Kexample.org.+013+12345.key and Kexample.org.+013+12345.private; " +
				"for a private key alone, add --zone")
	}
	zones := map[string][]control.KeyFile{}
	for _, name := range slices.Compact(names) {
		prefix, _, _ := strings.Cut(strings.ToLower(filepath.Base(name)), "+")
		for _, path := range []string{name + ".key", name + ".private"} {
			f, err := readKeyFile(path)
			if errors.Is(err, fs.ErrNotExist) {
				return nil, fmt.Errorf("%w; a key needs both its .key and its .private file, or else --zone", err)
			} else if err != nil {
				return nil, err
			}
			zones[prefix] = append(zones[prefix], f)
		}
	}
	return zones, nil
}

// readAnyFiles reads the named files, and the keys in the named directories, as one group.
func readAnyFiles(paths []string) (map[string][]control.KeyFile, error) {
	var files []control.KeyFile
	for _, path := range paths {
		entries, notDir := os.ReadDir(path)
		var names []string
		if notDir != nil && !strings.HasSuffix(path, ".state") { // a shell pattern also matches BIND's state file
			names = []string{path}
		}
		for _, e := range entries {
			if _, ok := control.KeyName(e.Name()); ok || strings.HasSuffix(e.Name(), ".pem") {
				names = append(names, filepath.Join(path, e.Name()))
			}
		}
		for _, name := range names {
			f, err := readKeyFile(name)
			if err != nil {
				return nil, err
			}
			files = append(files, f)
		}
	}
	return map[string][]control.KeyFile{"": files}, nil
}

func readKeyFile(path string) (control.KeyFile, error) {
	if info, err := os.Stat(path); err == nil && (!info.Mode().IsRegular() || info.Size() > maxKeyFile) {
		return control.KeyFile{}, fmt.Errorf("%s is not a key file", path)
	}
	text, err := os.ReadFile(path)
	return control.KeyFile{Name: path, Text: string(bulkinput.Decode(text))}, err
}

// writeKeyFiles writes exported keys, and returns the paths of their files.
func writeKeyFiles(dir string, files []control.KeyFile) (paths []string, err error) {
	for _, f := range files {
		path, err := writeKeyFile(dir, f)
		if err != nil {
			return nil, err
		}
		paths = append(paths, path)
		if f.BINDState == "" {
			continue
		}
		// An existing state is kept, since BIND may have taken the key over and advanced it.
		name, _ := control.KeyName(path)
		state := name + ".state"
		if err := atomicfile.CreateAs(state, 0o600, atomicfile.Bytes([]byte(f.BINDState))); err != nil && !errors.Is(err, fs.ErrExist) {
			return nil, err
		}
		paths = append(paths, state)
	}
	return paths, nil
}

// writeKeyFile writes a file from the server, which must not be able to choose its place or replace
// another key.
func writeKeyFile(dir string, f control.KeyFile) (string, error) {
	if _, ok := control.KeyName(f.Name); !ok || f.Name[0] != 'K' || f.Name != humanize.Text(filepath.Base(f.Name)) {
		return "", fmt.Errorf("the server sent the invalid file name %q", f.Name)
	}
	path := filepath.Join(dir, f.Name)
	switch have, err := os.ReadFile(path); {
	case errors.Is(err, fs.ErrNotExist):
		return path, atomicfile.Secret(path, atomicfile.Bytes([]byte(f.Text)))
	case err != nil, string(have) == f.Text:
		return path, err
	}
	return "", fmt.Errorf("%s exists and differs; export to another directory", path)
}
