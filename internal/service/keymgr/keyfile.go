package keymgr

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/base/bulkinput"
	"geodns/internal/base/humanize"
	"geodns/internal/control"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/zonefile"
)

// public holds the RDATA of a DNSKEY record. Equal keys have equal values.
type public struct {
	Flags     uint16 `json:"flags"`
	Algorithm uint8  `json:"algorithm"`
	Key       string `json:"public-key"` // in base64
}

func publicOf(rdata []byte) public {
	return public{uint16(rdata[0])<<8 | uint16(rdata[1]), rdata[3], base64.StdEncoding.EncodeToString(rdata[4:])}
}

func (p public) rdata() []byte {
	key, _ := base64.StdEncoding.DecodeString(p.Key)
	return append([]byte{byte(p.Flags >> 8), byte(p.Flags), 3, p.Algorithm}, key...)
}

func (p public) record(zone string) *dns.DNSKEY {
	return &dns.DNSKEY{
		Hdr: dns.RR_Header{Name: zone, Rrtype: dns.TypeDNSKEY, Class: dns.ClassINET}, Flags: p.Flags,
		Protocol: 3, Algorithm: p.Algorithm, PublicKey: p.Key,
	}
}

func (p public) tag() uint16 { return dnssec.Tag(p.rdata()) }

// entry reports whether the key is meant for the parent's DS (RFC 4034 2.1.1).
func (p public) entry() bool { return p.Flags&dns.SEP != 0 }

func (p public) revoked() bool { return p.Flags&dns.REVOKE != 0 }

// digest returns the RDATA of the key's DS record, with SHA-256.
func (p public) digest(zone string) []byte {
	sum := sha256.Sum256(append([]byte(zonefile.Apex(zone)), p.rdata()...))
	return append([]byte{byte(p.tag() >> 8), byte(p.tag()), p.Algorithm, dns.SHA256}, sum[:]...)
}

// namedBy reports whether a DS record stands for the key. Tag and algorithm decide if the digest
// type is unknown.
func (p public) namedBy(zone string, ds *dns.DS) bool {
	if ds.KeyTag != p.tag() || ds.Algorithm != p.Algorithm {
		return false
	}
	own := p.record(zone).ToDS(ds.DigestType)
	return own == nil || strings.EqualFold(own.Digest, ds.Digest)
}

func (p public) namedByAny(zone string, list []*dns.DS) bool {
	return slices.ContainsFunc(list, func(ds *dns.DS) bool { return p.namedBy(zone, ds) })
}

// collides reports whether two keys share a tag, now or once either is revoked (RFC 5011 2.1).
// Validators may give up after the first key with a matching tag.
func (p public) collides(q public) bool {
	tags := func(p public) []uint16 {
		return []uint16{p.tag(), public{p.Flags ^ dns.REVOKE, p.Algorithm, p.Key}.tag()}
	}
	return slices.ContainsFunc(tags(p), func(tag uint16) bool { return slices.Contains(tags(q), tag) })
}

// fileName returns the name of the key's files as BIND chooses it, without .key or .private.
func (p public) fileName(zone string) string {
	return fmt.Sprintf("%s+%03d+%05d", filePrefix(zonefile.Apex(zone)), p.Algorithm, p.tag())
}

// pair is a key with its private half.
type pair struct {
	public
	zone    string
	private crypto.Signer // may be nil if the key has ended
	times   timing
	ttl     time.Duration // of the DNSKEY record in its file
}

// timing holds BIND's timing fields. A missing one is zero.
type timing struct{ created, activate, inactive, delete time.Time }

func past(at, now time.Time) bool { return !at.IsZero() && !at.After(now) }

// ended reports whether the key must not sign any more.
func (p *pair) ended(now time.Time) bool {
	return p.revoked() || past(p.times.delete, now) || past(p.times.inactive, now)
}

func checkAlgorithm(a uint8) error {
	if bits[a] != 0 {
		return nil
	}
	return fmt.Errorf("algorithm %s is not supported; roll the zone to algorithm 8, 10, 13, 14 or 15 on its current signer first",
		algorithmName(a))
}

// bits holds the size of new keys for each supported algorithm.
var bits = map[uint8]int{dns.RSASHA256: 2048, dns.RSASHA512: 2048, dns.ECDSAP256SHA256: 256, dns.ECDSAP384SHA384: 384, dns.ED25519: 256}

func algorithmName(a uint8) string {
	if name, ok := dns.AlgorithmToString[a]; ok {
		return strings.ToLower(name)
	}
	return fmt.Sprint(a)
}

// generate returns a new combined signing key whose tag differs from those of all others.
func generate(zone string, algorithm uint8, others []key) (*pair, error) {
	for {
		rr := public{Flags: dns.ZONE | dns.SEP, Algorithm: algorithm}.record(zone)
		private, err := rr.Generate(bits[algorithm])
		if err != nil {
			return nil, fmt.Errorf("cannot generate a key: %w", err)
		}
		p := public{rr.Flags, algorithm, rr.PublicKey}
		// Some tools take tag 0 for a missing tag.
		if p.tag() != 0 && !slices.ContainsFunc(others, func(k key) bool { return k.collides(p) }) {
			return &pair{public: p, zone: zone, private: private.(crypto.Signer), times: timing{created: time.Now()}}, nil
		}
	}
}

const timeLayout = "20060102150405"

// files returns the key's .private and .key file.
func (p *pair) files() []control.KeyFile {
	rr := p.record(p.zone)
	name := p.fileName(p.zone)
	kind := "zone"
	if p.entry() {
		kind = "key"
	}
	created := p.times.created.UTC().Format(timeLayout)
	return []control.KeyFile{
		{
			Name: name + ".private", Text: rr.PrivateKeyString(p.private) +
				fmt.Sprintf("Created: %s\nPublish: %[1]s\nActivate: %[1]s\n", created),
		},
		{
			Name: name + ".key", Text: fmt.Sprintf("; This is a %s-signing key, keyid %d, for %s\n%[3]s IN DNSKEY %d 3 %d %s\n",
				kind, p.tag(), p.zone, p.Flags, p.Algorithm, p.Key),
		},
	}
}

// parsePairs reads the keys in files, and ignores other files. Its errors never quote a file.
func parsePairs(files []control.KeyFile) (list []*pair, err error) {
	texts := map[string]string{}
	for _, f := range files {
		texts[f.Name] = bulkinput.Decode(f.Text)
	}
	for _, f := range files {
		name, ok := control.KeyName(f.Name)
		if !ok {
			continue
		}
		for _, suffix := range []string{".key", ".private"} {
			if _, ok := texts[name+suffix]; !ok {
				return nil, fmt.Errorf("%s%s is missing; a key needs both its .key and its .private file", humanize.Text(name), suffix)
			}
		}
		if strings.HasSuffix(f.Name, ".key") {
			p, err := parsePair(texts[name+".key"], texts[name+".private"])
			if err != nil {
				return nil, fmt.Errorf("%s: %w", humanize.Text(name), err)
			}
			if !slices.ContainsFunc(list, func(q *pair) bool { return q.public == p.public && q.zone == p.zone }) {
				list = append(list, p)
			}
		}
	}
	return list, nil
}

func parsePair(publicText, privateText string) (*pair, error) {
	parser := dns.NewZoneParser(strings.NewReader(publicText), ".", "")
	parser.SetDefaultTTL(0)
	first, _ := parser.Next()
	rr, ok := first.(*dns.DNSKEY)
	if !ok {
		return nil, errors.New("the .key file has no valid DNSKEY record; copy it again")
	}
	half, zone, err := publicIn(rr)
	if err != nil {
		return nil, errors.New("the .key file has no valid zone key; copy it again")
	}
	fields, times := privateFields(privateText)
	p := &pair{public: half, zone: zone, times: times, ttl: seconds(min(rr.Hdr.Ttl, maxFormerTTL))}
	if p.private, err = privateHalf(rr, p.public, fields); err != nil && !p.ended(time.Now()) {
		return nil, err // a key that has ended will not sign, so its faults do not matter
	}
	return p, nil
}

func privateHalf(rr *dns.DNSKEY, p public, fields map[string]string) (crypto.Signer, error) {
	if err := checkAlgorithm(rr.Algorithm); err != nil {
		return nil, err
	} else if _, ok := fields["label"]; ok {
		return nil, errors.New("the private key is in an HSM, which is not supported; roll the zone to a key in a file first")
	}
	var lines []string
	for name, value := range fields {
		if value != "" {
			lines = append(lines, name+": "+value)
		}
	}
	private, err := rr.NewPrivateKey(strings.Join(lines, "\n"))
	if err != nil {
		return nil, errors.New("the .private file is not a private key in BIND's format; copy it again")
	}
	half := signer(private)
	if half == nil || (&dnssec.Key{DNSKEY: p.rdata(), Signer: half}).Check() != nil {
		return nil, errors.New("the private key does not belong to the DNSKEY in the .key file; copy both files again")
	}
	return half, nil
}

// publicIn returns the zone key in a record, and the zone's name.
func publicIn(rr *dns.DNSKEY) (public, string, error) {
	raw, err := base64.StdEncoding.DecodeString(rr.PublicKey)
	zone, nameErr := zoneName(rr.Hdr.Name)
	isZoneKey := len(raw) > 0 && rr.Protocol == 3 && rr.Flags&dns.ZONE != 0
	if err != nil || nameErr != nil || !isZoneKey {
		return public{}, "", errors.New("not a zone key")
	}
	return public{rr.Flags, rr.Algorithm, base64.StdEncoding.EncodeToString(raw)}, zone, nil
}

// privateFields returns the fields of a .private file by lower-case name, the timing fields apart.
func privateFields(text string) (fields map[string]string, times timing) {
	fields, times = map[string]string{}, timing{created: time.Unix(0, 0)}
	known := map[string]*time.Time{
		"created": &times.created, "activate": &times.activate, "inactive": &times.inactive, "delete": &times.delete,
	}
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(line, ":")
		name, value = strings.ToLower(strings.TrimSpace(name)), strings.TrimSpace(value)
		if at, err := time.Parse(timeLayout, value); err != nil {
			fields[name] = value
		} else if known[name] != nil {
			*known[name] = at
		}
	}
	return fields, times
}

// signer returns private with a public half that really belongs to it, or nil. The library copies
// that half from the DNSKEY without checking it.
func signer(private crypto.PrivateKey) crypto.Signer {
	switch k := private.(type) {
	case ed25519.PrivateKey:
		if len(k) == ed25519.PrivateKeySize {
			return k
		}
	case *ecdsa.PrivateKey:
		if k.Curve == nil {
			return nil
		}
		if scalar, err := k.Bytes(); err == nil {
			if derived, err := ecdsa.ParseRawPrivateKey(k.Curve, scalar); err == nil {
				return derived
			}
		}
	case *rsa.PrivateKey:
		if k.D != nil && !slices.Contains(k.Primes, nil) && k.Validate() == nil {
			k.Precompute()
			return k
		}
	}
	return nil
}
