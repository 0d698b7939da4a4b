package probe

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"geodns/internal/dns/idn"
	"geodns/internal/dns/steertxt"
)

// A probe follows a redirect only to the address that it is probing, so no node can lead it past the guard.

// maxRedirects is how many redirects a probe follows.
const maxRedirects = 5

// redirect ends a request whose response leads to another one at the same node.
type redirect struct {
	next      *steertxt.Check
	skippable bool // see maySkip
}

func (*redirect) Error() string { return "redirect" }

// followRedirects sends the check's request, and then those that the node's redirects ask for.
func (r *attempt) followRedirects() (string, error) {
	learning := r.shortcut == nil
	for {
		reason, err := r.exchange()
		to, redirected := errors.AsType[*redirect](err)
		switch {
		case redirected && r.hops == maxRedirects:
			return "", fmt.Errorf("more than %d redirects in a row", maxRedirects)
		case redirected:
			if !r.wasRedirected {
				// A redirect to HTTPS doubles the round trips, which must not fail a distant node.
				defer r.restartTimeout()()
			}
			r.goTo(to.next)
			r.hops++
			if learning = learning && to.skippable; learning {
				r.shortcut = r.newShortcut()
			}
		case !r.wasRedirected:
			return reason, err
		case err != nil:
			return "", r.withRedirect(err)
		default:
			return reason + ", " + r.afterRedirect(), nil
		}
	}
}

// withRedirect adds to an error where a redirect has led, if one has.
func (r *attempt) withRedirect(err error) error {
	if !r.wasRedirected {
		return err
	}
	return fmt.Errorf("%w, %s%s", err, r.afterRedirect(), r.withheldHint())
}

// afterRedirect says where the last request went. It does not quote the node: see attempt.sentPath.
func (r *attempt) afterRedirect() string {
	where := strings.ToUpper(string(r.c.Type))
	if r.c.Port != defaultPorts[r.c.Type] {
		where += " on port " + strconv.Itoa(int(r.c.Port))
	}
	if !strings.EqualFold(r.c.Host, r.t.Check.Host) && r.c.Host != "" {
		where = "another of our names, over " + where
	}
	return "after a redirect to " + where
}

// withheldHint explains a refusal that may be due to the missing secret headers.
func (r *attempt) withheldHint() string {
	refused := r.res.Status == http.StatusUnauthorized || r.res.Status == http.StatusForbidden
	if !refused || !r.withholdsSecrets || r.t.Entry == nil || len(r.t.Entry.Headers) == 0 {
		return ""
	}
	return "; secret headers do not follow a redirect, so probe that place directly"
}

var defaultPorts = map[steertxt.CheckType]uint16{steertxt.CheckHTTP: 80, steertxt.CheckHTTPS: 443}

// restartTimeout gives a scheduled probe its whole timeout again. Call cancel when the probe ends.
func (r *attempt) restartTimeout() (cancel func()) {
	f := flightOf(r.ctx)
	if f == nil {
		return func() {}
	}
	r.ctx, cancel = context.WithTimeout(f.untimed, r.c.Timeout)
	return cancel
}

// goTo closes the connection, and prepares the attempt for the next request.
func (r *attempt) goTo(next *steertxt.Check) {
	r.mu.Lock()
	old := r.conn
	r.conn = nil
	r.cause = nil
	r.res.Status = 0
	r.mu.Unlock()
	if old != nil {
		old.end()
	}
	first := r.t.Check
	samePlace := next.Type == first.Type && next.Port == first.Port && strings.EqualFold(next.Host, first.Host)
	r.withholdsSecrets = r.withholdsSecrets || !samePlace
	r.wasRedirected = true
	r.c = next
}

// isRedirect reports whether a browser would go on to another URL (RFC 9110 15.4).
func isRedirect(resp *http.Response) bool {
	codes := []int{
		http.StatusMovedPermanently, http.StatusFound, http.StatusSeeOther, http.StatusTemporaryRedirect, http.StatusPermanentRedirect,
	}
	return slices.Contains(codes, resp.StatusCode) && resp.Header.Get("Location") != ""
}

// redirected returns the request that a redirect asks for, or nil if that request would not go to this node.
func (r *attempt) redirected(location string) *steertxt.Check {
	to, ok := r.address().resolve(location)
	if !ok {
		return nil
	}
	server, err := url.Parse("//" + to.authority)
	if err != nil {
		return nil
	}
	next := *r.c
	next.Type = steertxt.CheckType(to.scheme)
	next.Path = to.path + to.query
	next.HTTP2 = r.c.HTTP2 && next.Type == steertxt.CheckHTTPS
	next.Port = defaultPorts[next.Type]
	if server.Port() != "" {
		n, err := strconv.ParseUint(server.Port(), 10, 16)
		if err != nil || n == 0 {
			return nil
		}
		next.Port = uint16(n)
	}
	host, atNode := r.hostAtNode(server.Hostname())
	if !atNode {
		return nil
	}
	keepsServerName := strings.EqualFold(host, r.c.Host) && r.c.SNI != ""
	if !keepsServerName {
		next.SNI = host
	}
	next.Host = host
	return &next
}

// hostAtNode reports whether the host of a URL leads to this node, and returns it as a value for Check.Host.
func (r *attempt) hostAtNode(host string) (string, bool) {
	if a, err := netip.ParseAddr(host); err == nil {
		return "", a.Unmap() == r.t.Addr.WithZone("")
	}
	host = strings.ToLower(idn.ToASCII(strings.TrimSuffix(host, "."))) // as browsers send it
	if host == "" {
		return "", false
	}
	staysOnHost := strings.EqualFold(host, r.c.Host) || strings.EqualFold(host, r.t.Check.Host)
	return host, staysOnHost || (r.t.Serves != nil && r.t.Serves(host))
}

// judgeUnfollowed judges a redirect that leads away from the node. Such a redirect shows that the web
// server works, which is enough unless the check asks for a certain response.
func (r *attempt) judgeUnfollowed(resp *http.Response) error {
	switch {
	case r.c.Body != "":
		return fmt.Errorf("status %s leads away from the node, so the text in body= cannot be found", statusOf(resp))
	case !r.accepts(resp.StatusCode) && !r.c.HasDefaultStatus():
		return fmt.Errorf("status %s leads away from the node, and is not in status=", statusOf(resp))
	}
	return nil
}
