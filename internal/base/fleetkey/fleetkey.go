// Package fleetkey derives the key pairs that a fleet's key stands for, so that a server needs only that one secret.
//
// Each use has its own label, and different releases must derive the same pairs.
package fleetkey

import (
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/sha256"
	"strings"

	"golang.org/x/crypto/ssh"
)

// KeyFile holds the fleet's keys in a clone.
const KeyFile = "fleet.key"

// RecipientsFile lies beside geodns.yaml in git. It has one Recipient on each line, as age -R expects.
const RecipientsFile = "fleet.recipients"

// Deploy returns the SSH key with which the servers read the git repository.
func Deploy(fleetKey []byte) ed25519.PrivateKey { return derive(fleetKey, "geodns deploy key") }

// Sealing returns the key that opens sealed files.
func Sealing(fleetKey []byte) ed25519.PrivateKey { return derive(fleetKey, "geodns sealed files") }

// Etcd returns the key of the built-in etcd's CA.
func Etcd(fleetKey []byte) ed25519.PrivateKey { return derive(fleetKey, "geodns etcd CA") }

// DeployLine returns the public half of Deploy, as git servers expect it.
func DeployLine(fleetKey []byte) string { return publicLine(Deploy(fleetKey), "geodns-deploy") }

// Recipient returns the public half of Sealing.
func Recipient(fleetKey []byte) string { return publicLine(Sealing(fleetKey), "geodns-seal") }

// Recipients returns the contents of RecipientsFile.
func Recipients(fleetKeys ...[]byte) string {
	text := "# geodns seal encrypts files for these keys. They are not the deploy key. geodns fleet public writes this file.\n"
	for _, key := range fleetKeys {
		text += Recipient(key) + "\n"
	}
	return text
}

func derive(fleetKey []byte, label string) ed25519.PrivateKey {
	seed, _ := hkdf.Key(sha256.New, fleetKey, nil, label, ed25519.SeedSize) // the length is valid
	return ed25519.NewKeyFromSeed(seed)
}

func publicLine(key ed25519.PrivateKey, comment string) string {
	public, _ := ssh.NewPublicKey(key.Public()) // it knows Ed25519
	return strings.TrimSpace(string(ssh.MarshalAuthorizedKey(public))) + " " + comment
}
