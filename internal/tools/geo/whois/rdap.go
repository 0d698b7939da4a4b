package whois

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/retryafter"
	"geodns/internal/tools/geo/remote"
)

// service is an RDAP bootstrap entry: a list of prefixes and a list of base URLs (RFC 9224 section
// 3).
type service [2][]string

// network holds the relevant fields of an RDAP IP network object (RFC 9083 section 5.4).
type network struct {
	StartAddress, EndAddress, Country, Port43 string
	Links                                     []struct{ Rel, Href string }
	Remarks                                   []struct{ Description []string }
	Entities                                  []struct {
		Roles      []string
		VCardArray [2]json.RawMessage
	}
}

func (c *Client) rdap(ctx context.Context, a netip.Addr) (record, error) {
	base, err := c.serviceFor(ctx, a)
	if err != nil {
		return record{}, err
	}
	var n network
	status, err := c.getJSON(ctx, base.JoinPath("ip", a.String()), &n)
	r := record{source: "rdap " + status.Host}
	if err != nil || status.Code == http.StatusNotFound {
		return r, err
	}
	var ok bool
	if r.bits, ok = bitsAround(a, n.StartAddress+"-"+n.EndAddress); !ok {
		return r, fmt.Errorf("%s: the reply does not cover the queried address", status.Host)
	}
	if r.country, r.geofeed = n.Country, n.geofeed(); r.country == "" {
		// ARIN lists no country for networks, and gives rwhois referrals only over whois.
		r.country = n.holderCountry()
		r.next = parseReferral(n.Port43)
	}
	return r.tidy(a), nil
}

// serviceFor returns the RDAP base URL for a, using the longest matching prefix.
func (c *Client) serviceFor(ctx context.Context, a netip.Addr) (*url.URL, error) {
	services, err := c.bootstrap(ctx, fmt.Sprintf("ipv%d.json", byFamily(a, 4, 6)))
	if err != nil {
		return nil, err
	}
	longest := -1
	urls := []string(nil)
	for _, s := range services {
		for _, text := range s[0] {
			if p, err := netip.ParsePrefix(text); err == nil && p.Contains(a) && p.Bits() > longest {
				longest = p.Bits()
				urls = s[1]
			}
		}
	}
	for _, scheme := range []string{"https", c.Bootstrap.Scheme} {
		for _, text := range urls {
			if u, err := url.Parse(text); err == nil && u.Scheme == scheme {
				return u, nil
			}
		}
	}
	return nil, fmt.Errorf("%s lists no RDAP server for this address", c.Bootstrap.Host)
}

func (c *Client) bootstrap(ctx context.Context, name string) ([]service, error) {
	if list, ok := c.services[name]; ok {
		return list, nil
	}
	var file struct{ Services []service }
	if _, err := c.getJSON(ctx, c.Bootstrap.JoinPath(name), &file); err != nil {
		return nil, err
	}
	if c.services == nil {
		c.services = map[string][]service{}
	}
	c.services[name] = file.Services
	return file.Services, nil
}

// getJSON fetches and decodes a JSON document, following redirects. If the error is nil, the status
// is 200 or 404.
func (c *Client) getJSON(ctx context.Context, first *url.URL, into any) (remote.Status, error) {
	reply, err := remote.Follow(first, func(u *url.URL) (reply *http.Response, err error) {
		send := func(ctx context.Context) (err error) {
			reply, err = c.send(ctx, u, into)
			return err
		}
		if err = c.exchange(ctx, u.Host, send); errors.Is(err, errRateLimit) && reply != nil {
			if wait, ok := retryafter.Pause(reply.Header, time.Now()); ok && wait <= maxWait { // RFC 7480 section 5.5
				c.pause(ctx, wait)
				delete(c.servers, u.Host)
				err = c.exchange(ctx, u.Host, send)
			}
		}
		return reply, err
	})
	if err != nil {
		return remote.Status{}, err
	}
	return remote.StatusOf(reply), nil
}

func (c *Client) send(ctx context.Context, u *url.URL, into any) (*http.Response, error) {
	u.Path = "/" + strings.TrimPrefix(u.Path, "/")
	named := u.Scheme == c.Bootstrap.Scheme && u.Host == c.Bootstrap.Host
	reply, err := c.Remote.Send(ctx, u, http.Header{"Accept": {"application/rdap+json, application/json"}}, named)
	if err != nil {
		return nil, err
	}
	defer reply.Body.Close()
	switch code := reply.StatusCode; {
	case code == http.StatusTooManyRequests:
		if notice, _ := remote.ReadAll(reply.Body, maxReply); banNotice.Match(notice) {
			return nil, fmt.Errorf("%s: %w", u.Host, errBanned)
		}
		return reply, fmt.Errorf("%s: %w", u.Host, errRateLimit)
	case code == http.StatusNotFound, code/100 == 3 && code != http.StatusNotModified:
		return reply, nil
	case code != http.StatusOK:
		return nil, remote.StatusOf(reply)
	}
	data, err := remote.ReadAll(reply.Body, maxReply)
	if err != nil {
		return nil, remote.Failure(u.Host, err)
	}
	// Ignore type mismatches, since the remaining fields are still decoded.
	err = json.Unmarshal(data, into)
	if _, partial := errors.AsType[*json.UnmarshalTypeError](err); err != nil && !partial {
		return nil, fmt.Errorf("%s: the reply is not valid JSON", u.Host)
	}
	return reply, nil
}

func (n *network) geofeed() string {
	var lines []string
	for _, l := range n.Links { // RFC 9877
		lines = append(lines, l.Rel, l.Href)
	}
	for _, r := range n.Remarks {
		lines = append(lines, r.Description...)
	}
	return geofeedIn(strings.Join(lines, " "))
}

// holderCountry returns the country in the registrant's postal address (RFC 7095).
func (n *network) holderCountry() string {
	for _, e := range n.Entities {
		var card [][4]any // name, parameters, type, value
		if !slices.Contains(e.Roles, "registrant") || json.Unmarshal(e.VCardArray[1], &card) != nil {
			continue
		}
		if i := slices.IndexFunc(card, func(p [4]any) bool { return p[0] == "adr" }); i >= 0 {
			parameters, _ := card[i][1].(map[string]any)
			code := cmp.Or(countryOfAddress(parameters["cc"]), countryOfAddress(card[i][3]), countryOfAddress(parameters["label"]))
			if code != "" {
				return code
			}
		}
	}
	return ""
}

// countryOfAddress extracts the country code from the last line or component of a postal address.
func countryOfAddress(address any) string {
	if parts, _ := address.([]any); len(parts) > 0 {
		address = parts[len(parts)-1]
	}
	text, _ := address.(string)
	text = strings.TrimSpace(text)
	return countryCode(text[strings.LastIndexByte(text, '\n')+1:])
}
