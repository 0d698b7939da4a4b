package whois

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"geodns/internal/tools/geo/remote"
)

// referral identifies a whois (RFC 3912) or rwhois (RFC 2167) server to query.
type referral struct {
	address string // HOST or HOST:PORT; empty if there is no referral
	rwhois  bool
	named   bool // configured by the operator
}

func parseReferral(text string) referral {
	if !strings.Contains(text, "://") {
		text = "whois://" + text
	}
	u, err := url.Parse(text)
	if err != nil {
		return referral{}
	}
	knownScheme := u.Scheme == "whois" || u.Scheme == "rwhois"
	if !knownScheme || u.Hostname() == "" || len(u.Host) > 260 {
		return referral{}
	}
	return referral{address: strings.ToLower(u.Host), rwhois: u.Scheme == "rwhois"}
}

// endpoint returns the protocol name and the server's HOST:PORT.
func (r referral) endpoint() (protocol, address string) {
	protocol = "whois"
	port := "43"
	if r.rwhois {
		protocol = "rwhois"
		port = "4321"
	}
	u := url.URL{Host: r.address}
	return protocol, net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port))
}

// follow queries a server and follows its referrals. seen lists the servers already queried.
func (c *Client) follow(ctx context.Context, a netip.Addr, to referral, seen ...string) (found record, err error) {
	protocol, address := to.endpoint()
	if slices.Contains(seen, address) || len(seen) > maxReferrals {
		return record{}, fmt.Errorf("%s: too many referrals, or a referral loop", to.address)
	}
	err = c.exchange(ctx, address, func(ctx context.Context) error {
		text, err := c.query(ctx, a, to)
		if err != nil {
			return remote.Failure(to.address, err)
		}
		if found, err = parseText(a, text); err != nil {
			return fmt.Errorf("%s: %w", to.address, err)
		}
		return nil
	})
	found.source = protocol + " " + to.address
	if err != nil || found.next.address == "" {
		return found, err
	}
	if !found.next.rwhois && !to.rwhois {
		found.country, found.subdivision, found.city = "", "", "" // A referral record gives a registry's office address.
	}
	return found.refine(c.follow(ctx, a, found.next, append(seen, address)...))
}

func (c *Client) query(ctx context.Context, a netip.Addr, to referral) (string, error) {
	_, address := to.endpoint()
	conn, err := c.Remote.Dial(ctx, address, to.named)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })()
	in := bufio.NewReader(io.LimitReader(conn, maxReply+1))
	if to.rwhois { // An rwhois server sends a banner first.
		if banner, err := in.ReadString('\n'); !strings.HasPrefix(strings.ToLower(banner), "%rwhois") {
			return banner, err
		}
	}
	if _, err := fmt.Fprintf(conn, "%s%s\r\n", flagsFor(address), a); err != nil {
		return "", err
	}
	if to.rwhois {
		return readRwhois(in)
	}
	text, err := remote.ReadAll(in, maxReply)
	return string(text), err
}

// flagsFor returns the query flags for a server. They request full records from ARIN, and omit
// personal data at registries that apply strict quotas to it.
func flagsFor(address string) string {
	switch address {
	case "whois.arin.net:43":
		return "n + "
	case "whois.ripe.net:43", "whois.apnic.net:43", "whois.afrinic.net:43":
		return "-r "
	}
	return ""
}

// readRwhois reads until the final status line, because the server may keep the connection open.
func readRwhois(in *bufio.Reader) (string, error) {
	var text strings.Builder
	for {
		line, err := in.ReadString('\n')
		text.WriteString(line)
		if strings.HasPrefix(line, "%ok") || strings.HasPrefix(line, "%error") {
			return text.String(), nil
		}
		if err != nil {
			return "", err
		}
	}
}

// parseText parses a reply and returns the most specific network that contains a.
func parseText(a netip.Addr, text string) (record, error) {
	var best record
	var next referral
	var area string // the authority area of an rwhois referral
	found := false
	nextBits := 0
	for _, o := range objects(text) {
		bits, holds := bitsAround(a, o["range"])
		if to := parseReferral(o["refer"]); to.address != "" && (holds || o["range"] == "") {
			next, nextBits = to, bits
			_, area, _ = strings.Cut(strings.ToLower(o["refer"]), "auth-area=")
		}
		if holds && bits >= best.bits && (o["country"] != "" || best.country == "") {
			best = record{bits: bits, country: o["country"], subdivision: o["state"], city: o["city"]}
			found = true
		}
	}
	// A punt referral (RFC 2167) leads up towards the root, which knows less than this server.
	bits, holds := bitsAround(a, area)
	leadsUp := !holds || bits == 0 || bits < best.bits
	punt := area != "" && strings.Contains(text, "%referral ") && leadsUp
	if punt {
		next = referral{}
		nextBits = 0
	}
	best.next = next
	best.geofeed = geofeedIn(text)
	switch {
	case found || punt || next.address != "":
	case banNotice.MatchString(text):
		return record{}, errBanned
	case regexp.MustCompile(`(?i)%error:201|rate limit|limit exceeded|too many|access denied`).MatchString(text):
		return record{}, errRateLimit
	case !regexp.MustCompile(`(?i)%error 230|no match|no entries found|unallocated|returned 0 objects`).MatchString(text):
		return record{}, errors.New("the reply does not cover the queried address")
	}
	best = best.tidy(a)
	best.bits = max(best.bits, nextBits) // Limit the next server's result to the referred network.
	return best, nil
}

// objects splits a reply into networks. Paragraphs without a range, such as the holder's address,
// are merged into the preceding network.
func objects(text string) (list []map[string]string) {
	for paragraph := range strings.SplitSeq(strings.ReplaceAll(text, "\r", ""), "\n\n") {
		p := attributes(paragraph)
		if len(list) == 0 || p["range"] != "" {
			list = append(list, p)
			continue
		}
		o := list[len(list)-1]
		o["refer"] = cmp.Or(o["refer"], p["refer"])
		if o["country"] == "" {
			o["country"], o["state"], o["city"] = p["country"], p["state"], p["city"]
		}
	}
	return list
}

// attributes returns the first value of each attribute, normalising names across whois dialects.
func attributes(paragraph string) map[string]string {
	found := map[string]string{}
	for line := range strings.Lines(paragraph) {
		line = strings.Replace(strings.TrimPrefix(line, "network:"), "%referral ", "refer:", 1)
		key, value, _ := strings.Cut(line, ":")
		switch key, _, _ = strings.Cut(strings.ToLower(key), ";"); key {
		case "inetnum", "inet6num", "netrange", "ip-network", "ip-network-block":
			key = "range"
		case "country", "country-code":
			key = "country"
		case "state", "stateprov":
			key = "state"
		case "refer", "referralserver":
			key = "refer"
		case "city":
		default:
			continue
		}
		found[key] = cmp.Or(found[key], strings.TrimSpace(value))
	}
	return found
}
