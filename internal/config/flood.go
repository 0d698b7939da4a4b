package config

import (
	"encoding/hex"
	"net/netip"
)

// RRLMode is the action taken on responses that exceed the rate limit.
type RRLMode uint8

// Response rate limiting modes.
const (
	RRLOff     RRLMode = iota
	RRLLogOnly         // count and log, but respond in full
	RRLOn              // send a truncated response
)

// RRL holds the "rrl" section, which limits similar UDP responses to one client network.
type RRL struct {
	Mode RRLMode // defaults to RRLOn
	// Rate is the limit for responses of more than 300 octets (responses-per-second: 200), and
	// SmallRate for the others (small-responses-per-second: 2000).
	Rate, SmallRate int
	// Exempt lists the clients that are never limited (exempt: loopback).
	Exempt []netip.Prefix
}

// Cookies holds the "cookies" section (RFC 7873).
type Cookies struct {
	Enabled    bool   // defaults to true
	SecretFile string // optional path to the file that holds Secrets
	// Secrets holds the secrets from SecretFile, 16 octets each.
	Secrets []Secret
}

func defaultRRL() RRL {
	return RRL{RRLOn, 200, 2000, []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::1/128")}}
}

func rrlSection(c *RRL) field {
	return section("rrl",
		choice("mode", &c.Mode, "on, log-only, off", RRLOn, RRLLogOnly, RRLOff),
		integer("responses-per-second", &c.Rate, 1, 100_000),
		integer("small-responses-per-second", &c.SmallRate, 1, 100_000),
		networks("exempt", &c.Exempt, `[192.0.2.0/24, "2001:db8::/32"]`),
	)
}

func cookiesSection(c *Cookies) field {
	secrets := reread(path("secret-file", &c.SecretFile, true))
	secrets.value = &c.Secrets // compare the secrets, not the path, so that a reload detects an edited file
	return section("cookies", boolean("enabled", &c.Enabled), secrets)
}

// readCookieSecrets reads the secret file. It allows at most two secrets, enough for a rollover,
// because every forged cookie costs one hash per secret.
func (r *reader) readCookieSecrets(c *Cookies) {
	const key, remedy = "cookies.secret-file", `generate a secret with "openssl rand -hex 16"`
	data, ok := r.secretFile(key, c.SecretFile, remedy)
	for number, line := range contentLines(data) {
		secret, err := hex.DecodeString(line)
		if err != nil || len(secret) != 16 {
			r.failKey(key, "%s:%d: expected 32 hexadecimal digits; %s", c.SecretFile, number, secretRemedy(r, c.SecretFile, remedy))
		}
		c.Secrets = append(c.Secrets, newSecret(secret))
	}
	if n := len(c.Secrets); ok && (n < 1 || n > 2) {
		r.failKey(key, "%s has %d secrets; expected one, or two during a rollover", c.SecretFile, n)
	}
}
