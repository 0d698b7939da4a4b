package probe

import (
	"crypto/x509"
	"net/http"
	"slices"
	"strings"

	"geodns/internal/base/problem"
	"geodns/internal/base/trust"
	"geodns/internal/dns/steertxt"
)

// roots returns the CAs to trust, or nil for the system's.
func (t *Target) roots() *x509.CertPool {
	if e := t.Entry; e != nil && e.Roots != nil {
		return e.Roots
	}
	return t.Roots
}

// trusted returns the CAs that verify a certificate. The first call may read the system's.
func (t *Target) trusted() *x509.CertPool {
	if own := t.roots(); own != nil {
		return own
	}
	return trust.Roots()
}

// unknownCARemedy says how to make the check trust another CA.
func (t *Target) unknownCARemedy() string {
	if t.roots() != nil {
		return problem.AnyWorkflow.Apply("add the CA to the entry's ca-file")
	}
	return trust.Remedy
}

// permitted returns an error if the configuration does not provide or allow what the check would
// send.
func (t *Target) permitted() error {
	c := t.Check
	// At an internal port, any line may be a command.
	if c.Send != "" && t.Guard != nil && t.Guard.TreatsAsInternal(t.Addr) && !slices.Contains(t.Sendable, c.Send) {
		return unconfigured("send= is not allowed for an address that is internal or in probe-allow: add %q to probe-send in geodns.yaml", c.Send)
	}
	if c.Use == "" || c.Type.NeedsEntry() {
		return nil
	}
	e, err := t.entry()
	if err != nil {
		return err
	}
	secrets := len(e.Headers) > 0 && c.Type.Knows("header")
	usesCA := e.Roots != nil && c.TLS != steertxt.TLSNone
	isLogin := e.User != ""
	switch {
	case isLogin || (!secrets && !usesCA):
		return unconfigured("entry %q in geodns.yaml has no ca-file or headers that this check can use: "+
			"correct the entry or the check's use= tag", c.Use)
	case secrets && !e.holds(t.Addr):
		return t.outsideNetworks("sending its headers to")
	}
	return nil
}

// header returns the request's headers, except Host and Connection. The entry's replace the
// record's, which replace the defaults.
func (r *attempt) header() http.Header {
	h := http.Header{"User-Agent": {UserAgent}, "Accept": {"*/*"}}
	if r.c.AsksForPage() {
		h.Set("Accept-Encoding", "gzip")
	}
	lines := r.c.Headers
	if r.t.Entry != nil && !r.withholdsSecrets {
		lines = slices.Concat(lines, r.t.Entry.Headers)
	}
	for _, line := range lines {
		name, value, _ := strings.Cut(line, ": ")
		h.Set(name, value)
	}
	r.addCookies(h)
	return h
}
