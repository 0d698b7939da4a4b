package seal

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"geodns/internal/base/fleetkey"
	"geodns/internal/base/lists"
	"geodns/internal/base/osfile"
	"geodns/internal/base/sealed"
	"geodns/internal/config"
)

// Unseal returns the secret in a sealed file. If keyFile is "", it uses the nearest fleet.key.
func Unseal(path, keyFile string) ([]byte, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file; specify a file that geodns seal has written", path)
	}
	file, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", path, osfile.WithoutPath(err))
	}
	if !sealed.Is(file) {
		return nil, fmt.Errorf("%s is not sealed; specify a file that geodns seal has written, whose name ends with %s", path, sealed.Suffix)
	}
	if keyFile == "" {
		dir := findAbove(path, fleetkey.KeyFile)
		if dir == "" {
			return nil, fmt.Errorf("found no %s in the directory of %s or above it; specify the fleet's key with --key-file", fleetkey.KeyFile, path)
		}
		keyFile = filepath.Join(dir, fleetkey.KeyFile)
	}
	keys, err := config.ReadFleetKeys(keyFile)
	if err != nil {
		return nil, err
	}
	secret, err := sealed.Open(file, lists.Map(keys, config.Secret.Reveal))
	if errors.Is(err, sealed.ErrForeign) {
		return nil, fmt.Errorf("%s is sealed for a key that is not in %s; run git pull, and copy the current key from a server", path, keyFile)
	} else if err != nil {
		return nil, fmt.Errorf("%s %w", path, err)
	}
	return secret, nil
}
