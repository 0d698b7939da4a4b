// Package rekey owns geodns fleet rotate, which replaces the fleet's key from the clone in the current directory.
//
// Servers send with their first key, and accept all of their keys. So two servers understand each other as long as
// they are at most one Step apart.
//
// Invariant: all state is in the key files of the clone and of the servers, so a run can be repeated after any failure.
package rekey

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"geodns/internal/base/fleetkey"
	"geodns/internal/base/sealed"
	"geodns/internal/config"
	"geodns/internal/tools/gitsecrets"
	"geodns/internal/tools/seal"
)

// Step is how far a key file has come.
type Step int

// The steps, in their order.
const (
	NotBegun Step = iota
	Accept        // the new key is the last one
	Use           // the new key is the first one
	Retire        // the new key is the only one
)

// Result describes the clone after a step.
type Result struct {
	Step      Step
	DeployKey string   // of the new key
	Without   []string // the servers that do not get the new key
	seal.Publication
}

// arrangeKeys returns the key file at a step of the rotation that k is in.
func arrangeKeys(k seal.Keyring, step Step) seal.Keyring {
	old := slices.DeleteFunc(slices.Clone(k.Keys), func(key []byte) bool { return bytes.Equal(key, k.New) })
	switch step {
	case NotBegun:
		return seal.Keyring{Keys: old}
	case Accept:
		k.Keys = slices.Insert(old, len(old), k.New)
	case Use:
		k.Keys = slices.Insert(old, 0, k.New)
	case Retire:
		return seal.Keyring{Keys: [][]byte{k.New}}
	}
	return k
}

// findStep returns the step of the rotation of k at which a key file is.
func findStep(k, file seal.Keyring) (Step, bool) {
	for step := NotBegun; step <= Retire; step++ {
		if arrangeKeys(k, step).Equal(file) {
			return step, true
		}
	}
	return NotBegun, false
}

// readClone returns the clone's keys, and whether only the key file still has the old ones. It refuses keys that the
// repository contradicts, because sealing for them could let a retired key in again.
func readClone() (k seal.Keyring, retired bool, err error) {
	if k, err = seal.ReadKeyring(); err != nil {
		return k, false, err
	}
	listed, err := sealed.ReadRecipients(fleetkey.RecipientsFile)
	switch {
	case errors.Is(err, fs.ErrNotExist): // an older fleet
		return k, false, nil
	case err != nil, k.HasRetiredKeys(listed):
		return k, err == nil, err
	case listed.Equal(sealed.RecipientsOf(k.Keys)), listed.Equal(sealed.RecipientsOf(arrangeKeys(k, NotBegun).Keys)):
		return k, false, nil
	}
	return k, false, errors.New("fleet.key does not match fleet.recipients, so a colleague may have replaced the key, or begun to; " +
		"run git pull, and copy the current key from a server; if your key is the current one, run geodns fleet public")
}

// TakeStep changes only the clone. Taking the first or second step again changes nothing.
func TakeStep(step Step) (Result, error) {
	k, retired, err := readClone()
	if err != nil {
		return Result{}, err
	}
	at, _ := findStep(k, k)
	switch {
	case retired:
		step = Retire
	case at == NotBegun && step != Accept:
		return Result{}, errors.New("no rotation is in progress; to begin one, use --step 1")
	case step != at && step != at+1:
		return Result{}, fmt.Errorf("fleet.key is at step %d; once all servers have that file, use --step %d", at, at+1)
	}
	return moveClone(k, step)
}

// moveClone brings the key file, the recipients and the sealed files to a step.
func moveClone(k seal.Keyring, step Step) (r Result, err error) {
	if k.New == nil {
		if k, err = addKey(k); err != nil {
			return r, err
		}
	}
	next := arrangeKeys(k, step)
	r = Result{Step: step, DeployKey: fleetkey.DeployLine(k.New), Without: k.Without}
	recipients := next.Keys
	if step == Use {
		recipients = arrangeKeys(k, Accept).Keys // another order would need another commit
	}
	// A key is saved before anything is sealed for it, and dropped only after nothing needs it.
	if step != Retire {
		if err := next.Write(); err != nil {
			return r, err
		}
	}
	if r.Publication, err = seal.PublishFor(recipients, k.Keys); err == nil && step == Retire {
		err = next.Write()
	}
	return r, err
}

// addKey begins a rotation, once git is known to ignore the key file.
func addKey(k seal.Keyring) (seal.Keyring, error) {
	if len(k.Keys) == config.MaxFleetKeys {
		return k, fmt.Errorf("fleet.key has %d keys, which is the limit; remove the last one, here and on all servers", len(k.Keys))
	}
	if gitsecrets.Contains(".") {
		// Unlike the patterns of gitsecrets.Protect, these reach the clones of colleagues.
		restore, err := gitsecrets.AddPatterns(".gitignore", append(gitsecrets.CopyPatterns(), fleetkey.KeyFile))
		if err != nil {
			return k, fmt.Errorf("cannot update .gitignore: %w", err)
		}
		if ignored, _ := gitsecrets.Git(".", "check-ignore", fleetkey.KeyFile); ignored == "" {
			return k, errors.Join(errors.New("git does not ignore fleet.key, and would publish the new key; "+
				"run git rm --cached fleet.key, or remove the exception for it from .gitignore"), restore())
		}
	}
	k.New = make([]byte, config.FleetKeySize)
	_, _ = rand.Read(k.New) // it never fails
	k.Keys = append(k.Keys, k.New)
	return k, nil
}
