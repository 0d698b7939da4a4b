package keymgr

import "geodns/internal/control"

// Roll is geodns dnssec roll without flags.
func (k *KeyKeeper) Roll(name string) (control.Signing, error) { return k.RollAlgorithm(name, "") }

// Confirm is geodns dnssec confirm without flags.
func (k *KeyKeeper) Confirm(name string) (control.Signing, error) { return k.ConfirmKeys(name, false) }
