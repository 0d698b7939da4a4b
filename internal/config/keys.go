package config

import (
	"encoding/base64"
	"errors"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/ast"
)

// Key is a TSIG key (RFC 8945) from the "keys" section.
type Key struct {
	// Name is the key's domain name, in lower case with the trailing dot. Its wire form is at most
	// 96 bytes long.
	Name string
	// Algorithm is hmac-sha1, hmac-sha224, hmac-sha256, hmac-sha384 or hmac-sha512. hmac-md5 is
	// accepted only with allow-md5: true.
	Algorithm string
	// Secret is at least 8 bytes long. Parse leaves it empty if it comes from secret-file, which
	// only Load reads.
	Secret Secret
}

const (
	// maxKeyName leaves room for a question, an OPT and the longest TSIG in 512
	// octets, so that every signed query can be answered (RFC 8945 5.3).
	maxKeyName = 96
	// Secrets shorter than minSecret octets are rejected; those shorter than goodSecret cause a
	// warning.
	minSecret  = 8
	goodSecret = 16
)

const md5Algorithm = "hmac-md5"

// algorithms returns the supported TSIG algorithms, the preferred one first.
func algorithms() []string {
	return []string{"hmac-sha256", "hmac-sha384", "hmac-sha512", "hmac-sha224", "hmac-sha1", md5Algorithm}
}

// keyEntry is a "keys" entry whose secret has not been read or decoded yet.
type keyEntry struct {
	prefix string // key path, such as keys[0]
	at     place

	name, algorithm, secret, secretFile, file string
	allowMD5                                  bool
}

// keys returns the field for the "keys" section. resolveKeys converts its entries to Config.Keys
// once the whole file has been read.
func keys(name string, dst *[]Key) field {
	return field{name: name, value: dst, shape: aList(aMapping(keyFields(&keyEntry{}))), read: func(r *reader, key string, n ast.Node) {
		list, ok := n.(*ast.SequenceNode)
		if !ok {
			// Do not show the value: it may be a secret.
			r.badKeys = true
			r.fail(key, n, "must be a list such as [{name: xfer., algorithm: hmac-sha256, secret-file: xfer.secret}]")
			return
		}
		for i, n := range list.Values {
			e := keyEntry{prefix: item(key, i), at: placeOf(n)}
			if r.keyEntry(&e, n) {
				r.keys = append(r.keys, e)
			} else {
				r.badKeys = true
			}
		}
	}}
}

// keyEntry reads one entry and reports whether it is usable. The key itself is validated later.
func (r *reader) keyEntry(e *keyEntry, n ast.Node) bool {
	m, ok := n.(*ast.MappingNode)
	if !ok {
		r.fail(e.prefix, n, "must be a mapping such as {name: xfer., algorithm: hmac-sha256, secret-file: xfer.secret}")
		return false
	}
	fields := keyFields(e)
	// A missing colon turns a secret into a key, so keys that are too long to be typos are not shown.
	const longest = len("secret-file") + 4
	for _, kv := range m.Values {
		if s, ok := kv.Key.(*ast.StringNode); !ok || len(s.Value) > longest {
			r.fail(e.prefix, kv.Key, "unknown key (not shown, it may be a secret); valid keys for %s: %s", e.prefix, namesOf(fields))
			return false
		}
	}
	return r.mapping(e.prefix, m, fields) && r.valid(e.prefix, n, e.validate())
}

func keyFields(e *keyEntry) []field {
	return []field{
		text("name", &e.name, 1024),
		choice("algorithm", &e.algorithm, strings.Join(algorithms(), ", "), algorithms()...),
		hiddenText("secret", &e.secret, "expected base64, as in a key file"),
		reread(path("secret-file", &e.secretFile, false)),
		reread(path("file", &e.file, false)),
		boolean("allow-md5", &e.allowMD5),
	}
}

// validate returns an error if the entry has missing or conflicting keys.
func (e *keyEntry) validate() error {
	switch {
	case e.file != "" && e.name+e.algorithm+e.secret+e.secretFile != "":
		return errors.New(`"file" already provides the name, algorithm and secret; remove the other settings`)
	case e.file != "":
	case e.name == "":
		return errors.New("\"name\" is missing; use the same key name as the peer, such as \"name: xfer.\"")
	case e.algorithm == "":
		return errors.New("\"algorithm\" is missing; set \"algorithm: hmac-sha256\" unless the peer uses a different one")
	case e.secret == "" && e.secretFile == "":
		return errors.New("secret is missing; set either \"secret\" (base64) or \"secret-file\"")
	case e.secret != "" && e.secretFile != "":
		return errors.New("\"secret\" and \"secret-file\" are both set; remove one of them")
	}
	return nil
}

// hiddenText returns a field for a secret string, which errors never show. remedy is the hint for
// an empty value.
func hiddenText(name string, dst *string, remedy string) field {
	return field{name: name, value: dst, read: func(r *reader, key string, n ast.Node) {
		s, ok := n.(*ast.StringNode)
		switch {
		case !ok:
			r.fail(key, n, "must be a quoted string (value not shown)")
		case s.Value == "":
			r.fail(key, n, "is empty; %s", remedy)
		case strings.ContainsAny(s.Value, "\x00\r\n"):
			r.fail(key, n, "must not contain line breaks or NUL bytes (value not shown)")
		default:
			*dst = s.Value
		}
	}}
}

// keyAt is a key and its position in the file.
type keyAt struct {
	Key
	at place
}

// resolveKeys builds c.Keys from the entries. Unless withFiles is set, keys and secrets stored in
// files are omitted.
func (r *reader) resolveKeys(c *Config, withFiles bool) {
	before := len(r.errs)
	known := !r.badKeys
	var all []keyAt
	for i := range r.keys {
		e := &r.keys[i]
		switch {
		case e.file == "":
			all = r.inlineKey(all, e, withFiles)
		case withFiles && !skipsSecret(r, e.prefix+".file", e.file):
			all = r.keysOfFile(all, e)
		default:
			known = false
		}
	}
	for i, k := range all {
		if j := slices.IndexFunc(all[:i], func(o keyAt) bool { return o.Name == k.Name }); j >= 0 {
			r.failAt(k.at, "keys: duplicate key name %s; first defined at line %d, column %d", k.Name, all[j].at.line, all[j].at.column)
			continue
		}
		c.Keys = append(c.Keys, k.Key)
	}
	// Avoid reporting an invalid key again as an unknown key.
	known = known && len(r.errs) == before
	for _, p := range r.cited {
		switch {
		case slices.ContainsFunc(c.Keys, func(k Key) bool { return k.Name == p.name }):
		case known:
			r.failAt(p.at, "%s: unknown key %s; %s", p.by, p.name, knownKeys(c.Keys))
		case r.noSecrets: // a skipped file may define it
			r.skipped = append(r.skipped, r.errorAt(p.at, "skipped "+p.by+": cannot verify the key name "+p.name))
		}
	}
}

// inlineKey appends the key defined by an entry's name, algorithm and secret settings to all.
func (r *reader) inlineKey(all []keyAt, e *keyEntry, withFiles bool) []keyAt {
	name, err := keyName(e.name)
	if err != nil {
		r.failKey(e.prefix+".name", "%v", err)
		return all
	}
	k := keyAt{Key{Name: name, Algorithm: e.algorithm}, e.at}
	if e.algorithm == md5Algorithm && !e.allowMD5 {
		r.failKey(e.prefix+".algorithm", "%s", md5Refused)
	}
	switch {
	case e.secret != "":
		k.Secret = r.secret(e.prefix+".secret", "", e.secret)
	case withFiles:
		if data, ok := r.secretFile(e.prefix+".secret-file", e.secretFile, missingKeyHint); ok {
			k.Secret = r.secret(e.prefix+".secret-file", e.secretFile, strings.TrimSpace(string(data)))
		}
	}
	return append(all, k)
}

const md5Refused = "hmac-md5 is insecure; use hmac-sha256 on both sides, or add \"allow-md5: true\" if the peer supports nothing else"

// keyName returns the canonical form of a key name. Names that are equal on the wire have the same
// form.
func keyName(s string) (string, error) {
	name, octets, err := canonicalName(s, "xfer.example.")
	if octets > maxKeyName {
		return "", errors.New(quote(s) +
			" is too long: signed responses would not fit in a 512-byte UDP message; use a name of at most 90 characters")
	}
	return name, err
}

// secret decodes a base64 secret. key and file, which may be empty, are used only in error
// messages.
func (r *reader) secret(key, file, s string) Secret {
	remedy := "generate a 32-byte secret with geodns tsig keygen"
	if file != "" {
		remedy = secretRemedy(r, file, remedy)
		file += ": "
	}
	b, err := base64.StdEncoding.DecodeString(s)
	var corrupt base64.CorruptInputError
	switch {
	case errors.As(err, &corrupt):
		r.failKey(key,
			"%snot valid base64: invalid character at position %d (value not shown); copy the whole value from the key file",
			file, int64(corrupt)+1)
	case len(b) < minSecret:
		r.failKey(key, "%ssecret is too short (%d bytes); %s", file, len(b), remedy)
	case len(b) < goodSecret:
		r.warnKey(key, "%ssecret is weak (%d bytes); generate a 32-byte secret with geodns tsig keygen", file, len(b))
	}
	return newSecret(b)
}
