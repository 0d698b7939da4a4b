// Package dnssectest makes keys for tests, and validates zones with an independent implementation.
package dnssectest

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/sha256"

	"geodns/internal/dns/dnssec"
)

// Key returns a key of algorithm dnssec.ECDSAP256 or dnssec.Ed25519 that depends only on seed.
func Key(algorithm, seed byte) dnssec.Key {
	secret, head := sha256.Sum256([]byte{seed}), []byte{1, 1, 3, algorithm}
	if algorithm == dnssec.Ed25519 {
		k := ed25519.NewKeyFromSeed(secret[:])
		return dnssec.Key{DNSKEY: append(head, k[ed25519.SeedSize:]...), Signer: k}
	}
	k, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), secret[:])
	if err != nil {
		panic(err)
	}
	point, _ := k.PublicKey.Bytes()
	return dnssec.Key{DNSKEY: append(head, point[1:]...), Signer: k}
}

// Keys returns the keys of a zone that Key(algorithm, seed) signs alone.
func Keys(algorithm, seed byte) *dnssec.Keys {
	k := Key(algorithm, seed)
	return &dnssec.Keys{DNSKEY: [][]byte{k.DNSKEY}, TTL: 3600, Entry: []dnssec.Key{k}, Data: k}
}
