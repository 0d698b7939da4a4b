package config

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/goccy/go-yaml/ast"
)

// API holds the "api" section, which accepts some commands over the network.
type API struct {
	// Listen lists the TCP addresses (listen: []).
	Listen []netip.AddrPort
	// Tokens has unique names and hashes (tokens: {}).
	Tokens []Token
}

// Token is a client of the API, and what it may do.
type Token struct {
	Name   string
	SHA256 [sha256.Size]byte // of the token's text
	// Drain lists the labels and addresses that it may drain, in canonical form. "*" stands for all.
	Drain []string
	// DrainFor is the longest drain, or 0 for no limit.
	DrainFor time.Duration
	// Force allows --force, and cancelling the drains of others.
	Failback, Force, Status bool
	// From lists the networks that it may be used from; nil allows all.
	From []netip.Prefix
}

// MayDrain reports whether the token may drain a site or node, given by its label or address.
func (t *Token) MayDrain(name string) bool {
	return slices.Contains(t.Drain, "*") || slices.Contains(t.Drain, placeName(name))
}

// placeName returns the canonical form of a label or address.
func placeName(name string) string {
	if a, err := netip.ParseAddr(name); err == nil {
		return a.Unmap().String()
	}
	return strings.ToLower(name)
}

// NewToken returns a random token and its hash for the configuration. The prefix lets scanners find it.
func NewToken() (text, hash string) {
	text = "geodns_" + strings.ToLower(rand.Text()+rand.Text())
	return text, fmt.Sprintf("%x", sha256.Sum256([]byte(text)))
}

// CheckTokenName returns an error if a token can't have this name.
func CheckTokenName(name string) error {
	if ok, _ := regexp.MatchString(`^[A-Za-z][A-Za-z0-9_.-]{0,39}$`, name); !ok {
		return fmt.Errorf("%s is not a valid name for a token; "+
			"use a letter and up to 39 more letters, digits, dots, hyphens or underscores", quote(name))
	}
	return nil
}

func apiSection(a *API) field {
	tokens := byName(aMapping(tokenFields(&Token{}), "sha256"))
	return section("api",
		listen("api.listen", &a.Listen, `["192.0.2.53:8443"]`),
		field{name: "tokens", value: &a.Tokens, shape: tokens, read: func(r *reader, key string, n ast.Node) {
			names := firstSeen{}
			for _, kv := range r.pairs(key, n, "must be a mapping such as {deploy: {sha256: .., drain: [fra1]}}, not "+kindOf(n)) {
				t := Token{Name: kv.Key.GetToken().Value}
				if err := CheckTokenName(t.Name); err != nil {
					r.fail(key, kv.Key, "%v", err)
				} else if !names.duplicate(r, key, kv.Key, t.Name) && readToken(r, key+"."+t.Name, kv.Value, &t, a.Tokens) {
					a.Tokens = append(a.Tokens, t)
				}
			}
		}},
	)
}

// readToken reads the settings of a token. others are those before it.
func readToken(r *reader, key string, n ast.Node, t *Token, others []Token) (ok bool) {
	before := len(r.errs)
	r.places[key] = placeOf(n)
	r.mapping(key, n, tokenFields(t))
	switch same := slices.IndexFunc(others, func(o Token) bool { return o.SHA256 == t.SHA256 }); {
	case len(r.errs) > before:
	case t.SHA256 == [sha256.Size]byte{}:
		r.fail(key, n, `"sha256" is missing; run geodns api token %s`, t.Name)
	case same >= 0:
		r.fail(key, n, "has the same sha256 as %s; run geodns api token %s", others[same].Name, t.Name)
	case hasKey(n, "from") && t.From == nil:
		r.fail(key, n, `"from" is empty; list a network, or remove the key to allow all`)
	case t.Drain == nil && !t.Failback && !t.Status:
		r.warnKey(key, "may do nothing; add drain, failback or status")
	case t.Drain == nil && t.DrainFor > 0:
		r.warnKey(key+".drain-for", "has no effect without drain")
	case t.Drain == nil && !t.Failback && t.Force:
		r.warnKey(key+".force", "has no effect without drain or failback")
	}
	return len(r.errs) == before
}

func tokenFields(t *Token) []field {
	return []field{
		tokenHash("sha256", t),
		listOf("drain", &t.Drain, `[fra1, 192.0.2.10] or ["*"]`, parsed(drainedName)),
		duration("drain-for", &t.DrainFor, time.Second, 365*24*time.Hour),
		boolean("failback", &t.Failback),
		boolean("force", &t.Force),
		boolean("status", &t.Status),
		networks("from", &t.From, `[10.0.0.0/8, "fd00::/8"]`),
	}
}

// tokenHash returns the field for a token's hash. Errors don't quote the value, which may be the token.
func tokenHash(name string, t *Token) field {
	form := matching(`[0-9A-Fa-f]{64}`, "the 64 hexadecimal digits from geodns api token").or("number")
	return field{name: name, shape: form, read: func(r *reader, key string, n ast.Node) {
		sum, err := hex.DecodeString(n.GetToken().Value)
		switch {
		case err != nil || len(sum) != sha256.Size:
			r.fail(key, n, "must be the token's SHA-256 in 64 hexadecimal digits, not the token; run geodns api token %s", t.Name)
		case [sha256.Size]byte(sum) == sha256.Sum256(nil):
			r.fail(key, n, "is the SHA-256 of an empty token; run geodns api token %s", t.Name)
		default:
			copy(t.SHA256[:], sum)
		}
	}}
}

func drainedName(name string) (string, error) {
	_, err := netip.ParseAddr(name)
	if err != nil && name != "*" && (name == "" || strings.ContainsAny(name, "*?./, ")) {
		return "", fmt.Errorf(`%s is not the label of a site or node, an address, or "*"; list each one, as in [fra1, fra2]`, quote(name))
	}
	return placeName(name), nil
}

// checkAPI reports settings that would send tokens in the clear, or that have no effect.
func checkAPI(r *reader, c *Config) {
	listens, hasCertificate := len(c.API.Listen) > 0, c.TLS.Certificate != "" || c.TLS.Key != ""
	c.TLS.ForAPI = listens && hasCertificate
	switch {
	case c.TLS.ForAPI && (c.TLS.Certificate == "" || c.TLS.Key == ""):
		r.failKey("api.listen", "requires a certificate and a key; set tls.certificate and tls.key")
	case !hasCertificate && slices.ContainsFunc(c.API.Listen, func(at netip.AddrPort) bool { return !at.Addr().IsLoopback() }):
		r.failKey("api.listen", "plain HTTP is allowed only on loopback; set tls.certificate and tls.key")
	case listens && len(c.API.Tokens) == 0 && !r.failed["api.tokens"]:
		r.warnKey("api.listen", "every request is refused, because api.tokens is empty; run geodns api token NAME")
	case !listens && len(c.API.Tokens) > 0:
		r.warnKey("api.tokens", "has no effect without api.listen")
	}
	for _, at := range c.API.Listen {
		if at.Port() != 0 && (at == c.HTTP || slices.Contains(c.Listen, at) || slices.Contains(c.TLS.Listen, at)) {
			r.failKey("api.listen", "%s is also in listen, tls.listen or http; use another port", at)
		}
	}
}
