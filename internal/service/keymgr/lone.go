package keymgr

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/base/bulkinput"
	"geodns/internal/base/humanize"
	"geodns/internal/control"
)

// This file reads private keys that come without a DNSKEY record: Knot's PEM files, PowerDNS's exports,
// and a .private file whose .key file is missing.

var errNoPrivateKey = errors.New("it is not a private key in PEM or in BIND's format; copy it again")

// parseLone returns the keys that a private key can stand for, since it tells neither their flags nor,
// in PEM, RSA's hash. The likeliest comes first.
func parseLone(zone, text string) (list []*pair, err error) {
	var raw []byte
	var algorithms []uint8
	var private crypto.Signer
	if block, _ := pem.Decode([]byte(text)); block == nil {
		raw, algorithms, err = publicOfBIND(text) // after an error, there are no algorithms
	} else if parsed, bad := parsePEM(block); bad != nil {
		err = errors.New("it is not an unencrypted private key for RSA, P-256, P-384 or Ed25519; convert it with openssl pkey")
	} else {
		private, _ = parsed.(crypto.Signer)
		raw, algorithms, err = publicOfSigner(private)
	}
	for _, algorithm := range algorithms {
		for _, flags := range []uint16{dns.ZONE | dns.SEP, dns.ZONE} {
			p := &pair{public: public{flags, algorithm, base64.StdEncoding.EncodeToString(raw)}, zone: zone, private: private}
			p.times = timing{created: time.Unix(0, 0)}
			if private == nil { // BIND's format can only be parsed together with a DNSKEY record
				if p, err = parsePair(p.record(zone).String(), text); err != nil {
					return nil, err
				}
			}
			list = append(list, p)
		}
	}
	return list, err
}

// parsePEM reads PKCS #8, and the older forms that PowerDNS writes.
func parsePEM(block *pem.Block) (crypto.PrivateKey, error) {
	switch block.Type {
	case "EC PRIVATE KEY":
		return x509.ParseECPrivateKey(block.Bytes)
	case "RSA PRIVATE KEY":
		return x509.ParsePKCS1PrivateKey(block.Bytes)
	}
	return x509.ParsePKCS8PrivateKey(block.Bytes)
}

// publicOfSigner returns the public key field of a DNSKEY record, and the algorithms that it suits.
func publicOfSigner(private crypto.Signer) ([]byte, []uint8, error) {
	switch k := private.(type) {
	case ed25519.PrivateKey:
		return k[ed25519.SeedSize:], []uint8{dns.ED25519}, nil
	case *rsa.PrivateKey:
		return rsaPublic(big.NewInt(int64(k.E)).Bytes(), k.N.Bytes()), []uint8{dns.RSASHA256, dns.RSASHA512}, nil
	case *ecdsa.PrivateKey:
		algorithm := map[elliptic.Curve]uint8{elliptic.P256(): dns.ECDSAP256SHA256, elliptic.P384(): dns.ECDSAP384SHA384}[k.Curve]
		if point, err := k.PublicKey.Bytes(); err == nil && algorithm != 0 {
			return point[1:], []uint8{algorithm}, nil
		}
	}
	return nil, nil,
		errors.New("its algorithm is not supported; roll the zone to algorithm 8, 10, 13, 14 or 15 on its current signer first")
}

// rsaPublic follows RFC 3110 2.
func rsaPublic(exponent, modulus []byte) []byte {
	return slices.Concat([]byte{byte(len(exponent))}, exponent, modulus)
}

// publicOfBIND is like publicOfSigner for the text of a .private file.
func publicOfBIND(text string) ([]byte, []uint8, error) {
	fields, _ := privateFields(text)
	octets := func(name string) []byte {
		b, _ := base64.StdEncoding.DecodeString(fields[name])
		return b
	}
	number, _, _ := strings.Cut(fields["algorithm"], " ")
	algorithm, err := strconv.ParseUint(number, 10, 8)
	if err != nil {
		return nil, nil, errNoPrivateKey
	}
	secret := octets("privatekey")
	switch uint8(algorithm) {
	case dns.RSASHA256, dns.RSASHA512:
		return rsaPublic(octets("publicexponent"), octets("modulus")), []uint8{uint8(algorithm)}, nil
	case dns.ED25519:
		if len(secret) == ed25519.SeedSize {
			return publicOfSigner(ed25519.NewKeyFromSeed(secret))
		}
	case dns.ECDSAP256SHA256, dns.ECDSAP384SHA384:
		curve := elliptic.P256()
		if uint8(algorithm) == dns.ECDSAP384SHA384 {
			curve = elliptic.P384()
		}
		padding := make([]byte, max(0, curve.Params().BitSize/8-len(secret))) // the file may omit leading zeros
		if k, err := ecdsa.ParseRawPrivateKey(curve, append(padding, secret...)); err == nil {
			return publicOfSigner(k)
		}
	default:
		return nil, nil, checkAlgorithm(uint8(algorithm))
	}
	return nil, nil, errNoPrivateKey
}

// identify returns the keys in files that are a zone's, by its published keys and its DS records. The
// others are left out, since Knot keeps the keys of all zones in one directory.
func identify(zone string, files []control.KeyFile, published []public, ds []*dns.DS) (found []*pair, err error) {
	var unread []error
	for _, f := range files {
		list, err := parseLone(zone, bulkinput.Decode(f.Text))
		if err != nil {
			unread = append(unread, fmt.Errorf("%s: %w", humanize.Text(f.Name), err))
			continue
		}
		i := slices.IndexFunc(list, func(p *pair) bool { return slices.Contains(published, p.public) || p.namedByAny(zone, ds) })
		switch {
		case i >= 0:
			found = append(found, list[i])
		case len(published) == 0 && len(files) == 1:
			found = append(found, list[0]) // the only key of a zone must be its key-signing key
		}
	}
	switch {
	case len(found) > 0 || len(files) == 0:
		return found, nil
	case len(unread) == len(files):
		return nil, unread[0]
	case len(published) == 0:
		err = errors.New("no DNSKEY or DS record shows the roles of several keys; import only the key-signing key, " +
			"check dnssec.resolver, or first serve the zone as a secondary or from its signed file")
	default:
		err = fmt.Errorf("none of the files holds the private key for DNSKEY %s; check --zone and the files", tagsText(published))
	}
	if len(unread) > 0 { // it may be the key, or just a stray file
		err = fmt.Errorf("%w; skipped %w", err, unread[0])
	}
	return nil, err
}
