// Package whois owns registry look-ups over RDAP, whois and rwhois, and the file that stores the
// results. The server only reads that file.
//
// Invariant: replies are untrusted. They are limited in size, time and referrals, cannot lead to an
// address that the guard refuses, and apply only to a small network around the queried address.
// Requests are sent one at a time, with pauses.
package whois

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/tools/geo/remote"
)

// Default starting points for look-ups (RFC 9224 section 5, RFC 3912).
const (
	DefaultBootstrap = "https://data.iana.org/rdap/"
	DefaultServer    = "whois.iana.org"
)

const (
	maxReply     = 1 << 20
	maxReferrals = 5
	maxFailures  = 3           // consecutive failures before a server is skipped
	maxWait      = time.Minute // the longest Retry-After that is honoured
)

var (
	errRateLimit = errors.New("rate limit reached; try again later, with a longer --interval")
	errBanned    = errors.New("the registry has banned this address, so retrying will not help; ask the registry to lift the ban")
)

// banNotice matches what RIPE and APNIC reply to a banned client, as text or as JSON.
var banNotice = regexp.MustCompile(`(?i)permanently(\s|%|\\n)+denied`)

// isLimit reports whether a registry wants no more queries from this client.
func isLimit(err error) bool { return errors.Is(err, errRateLimit) || errors.Is(err, errBanned) }

// Client queries Internet registries. It is not safe for concurrent use and must not be reused
// across runs.
type Client struct {
	Remote *remote.Client
	// Bootstrap is the base URL for ipv4.json and ipv6.json. If it is nil, RDAP is disabled.
	Bootstrap *url.URL
	// Server is the first whois server to query if RDAP fails. It may be empty.
	Server string
	// Interval is the pause between requests, and Timeout is the time limit for each.
	Interval, Timeout time.Duration

	requests int
	services map[string][]service // keyed by bootstrap file name
	servers  map[string]health
	sleep    func(context.Context, time.Duration) // if nil, the real clock is used
}

type health struct {
	failures int
	last     error
}

// lookup returns the most specific registration for a. The country is empty if no registry lists
// one.
func (c *Client) lookup(ctx context.Context, a netip.Addr) (record, error) {
	if c.Bootstrap == nil {
		return c.follow(ctx, a, referral{address: c.Server, named: true})
	}
	found, err := c.rdap(ctx, a)
	switch {
	case err != nil && (c.Server == "" || isLimit(err)): // Falling back to whois would evade the rate limit.
		return record{}, err
	case err != nil:
		found, second := c.follow(ctx, a, referral{address: c.Server, named: true})
		if second != nil {
			return record{}, fmt.Errorf("RDAP: %w; whois: %w", err, second)
		}
		return found, nil
	case found.next.address == "":
		return found, nil
	}
	return found.refine(c.follow(ctx, a, found.next))
}

// exchange runs one request with rate limiting and a timeout. It skips servers that keep failing.
func (c *Client) exchange(ctx context.Context, server string, do func(context.Context) error) error {
	if c.servers == nil {
		c.servers = map[string]health{}
	}
	h := c.servers[server]
	if h.failures >= maxFailures {
		return h.last
	}
	if c.requests++; c.requests > 1 {
		c.pause(ctx, c.Interval)
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	switch h.last = do(ctx); {
	case h.last == nil:
		h.failures = 0
	case isLimit(h.last):
		h.failures = maxFailures
	default:
		h.failures++
	}
	c.servers[server] = h
	return h.last
}

func (c *Client) pause(ctx context.Context, d time.Duration) {
	if c.sleep != nil {
		c.sleep(ctx, d)
		return
	}
	due.Sleep(ctx, d)
}
