//go:build linux

package pull

import (
	"bytes"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/crypto/ssh"

	"geodns/internal/base/atomicfile"
	"geodns/internal/base/bulkinput"
	"geodns/internal/base/fleetkey"
	"geodns/internal/base/lists"
	"geodns/internal/base/osfile"
	"geodns/internal/config"
)

// SSHDir, in the git directory, holds the deploy keys and the git server's host key. Only geodns join creates it, and only
// its owner can enter it. core.sshCommand names the files, so git also works by hand.
const SSHDir = "geodns-ssh"

// ParseFleetKeys returns the keys in the contents of a key file, whose name is for errors.
func ParseFleetKeys(name string, data []byte) ([][]byte, error) {
	keys, err := config.ParseFleetKeys(name, bulkinput.Decode(data))
	return lists.Map(keys, config.Secret.Reveal), err
}

// DeployKeyFiles returns a path in dir for each key that fleet.key can have. ssh skips those that do not exist.
func DeployKeyFiles(dir string) (files []string) {
	for i := range config.MaxFleetKeys {
		files = append(files, filepath.Join(dir, fmt.Sprintf("deploy-key-%d", i+1)))
	}
	return files
}

// WriteDeployKeys makes dir hold the deploy keys of exactly these fleet keys.
func WriteDeployKeys(dir string, fleetKeys [][]byte) error {
	for i, file := range DeployKeyFiles(dir) {
		var err error
		if i < len(fleetKeys) {
			err = writeDeployKey(file, fleetKeys[i])
		} else {
			err = os.RemoveAll(file)
		}
		if err != nil {
			return fmt.Errorf("cannot update the deploy keys: %w", err)
		}
	}
	return nil
}

func writeDeployKey(file string, fleetKey []byte) error {
	key := fleetkey.Deploy(fleetKey)
	public, _ := ssh.NewPublicKey(key.Public()) // it knows Ed25519
	// The format has random bytes, so only the keys can be compared.
	old, _ := os.ReadFile(file)
	if signer, err := ssh.ParsePrivateKey(old); err == nil && bytes.Equal(signer.PublicKey().Marshal(), public.Marshal()) {
		return nil
	}
	block, err := ssh.MarshalPrivateKey(key, "geodns-deploy")
	if err != nil {
		return err
	}
	return atomicfile.Secret(file, atomicfile.Bytes(pem.EncodeToMemory(block)))
}

// joined reports whether geodns join has set up SSH for the checkout.
func (r repository) joined() bool { return osfile.IsDir(filepath.Join(r.dir, SSHDir)) }

// followFleetKey derives the deploy keys again, so that they follow a rotation. If the fleet's keys cannot be read, the
// old deploy keys stay: the next commit may mend the cause, and the reload reports it.
func (j *Job) followFleetKey() error {
	if !j.joined() {
		return nil
	}
	cfg, err := j.settings()
	if err != nil {
		return nil
	}
	data, _ := os.ReadFile(cfg.Fleet.KeyFile)
	keys, err := ParseFleetKeys("fleet.key", data)
	if err != nil {
		return nil
	}
	return WriteDeployKeys(filepath.Join(j.dir, SSHDir), keys)
}
