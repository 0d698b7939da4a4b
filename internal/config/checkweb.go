package config

import (
	"crypto/x509"
	"errors"
	"strings"
	"unicode"

	"github.com/goccy/go-yaml/ast"

	"geodns/internal/dns/steertxt"
)

// Roots returns the CAs in the entry's ca-file, or nil if it has none.
func (c *Check) Roots() *x509.CertPool { return roots(c.CA) }

func roots(pem string) *x509.CertPool {
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM([]byte(pem)) {
		return nil
	}
	return pool
}

// readCA returns the contents of a ca-file.
func readCA(r *reader, key, file string) (pem string) {
	const remedy = "specify a PEM file with the certificate of your CA"
	data, ok := publicFile(r, key, file, remedy)
	if pem = string(data); ok && roots(pem) == nil {
		r.failKey(key, "%s: no certificate found; %s", file, remedy)
	}
	r.warnSkippedCertificates(key, file)
	return pem
}

// headers returns the field for an entry's secret request headers.
func headers(name string, e *checkEntry) field {
	return field{name: name, value: &e.Headers, shape: byName(aString()), read: func(r *reader, key string, n ast.Node) {
		m, ok := n.(*ast.MappingNode)
		if !ok || len(m.Values) == 0 {
			r.fail(key, n, `must be a mapping such as {Authorization: "Bearer TOKEN"}`)
			return
		}
		for _, kv := range m.Values {
			name, named := kv.Key.(*ast.StringNode)
			value, text := kv.Value.(*ast.StringNode)
			if !named || !text {
				r.fail(key, kv.Key, "a header needs a name and a quoted value (not shown, it may be a secret)")
			} else if wrong := e.addHeader(name.Value + ": " + value.Value); wrong != "" {
				r.fail(key, kv.Key, "this header %s", wrong)
			}
		}
	}}
}

// addHeader adds a line to the entry's headers, or returns what is wrong with it.
func (e *checkEntry) addHeader(line string) (wrong string) {
	h, wrong, remedy := steertxt.ParseHeader(line)
	switch {
	case len(h) > maxText || len(e.Headers) == steertxt.MaxHeaders:
		return "exceeds a limit; use at most 16 headers of 4096 bytes each"
	case wrong != "":
		return wrong + "; " + remedy
	}
	e.Headers = append(e.Headers, newSecret([]byte(h)))
	return ""
}

// readHeaders reads a file with one header a line.
func (e *checkEntry) readHeaders(r *reader) {
	key := join(e.prefix, "headers-file")
	data, ok := r.secretFile(key, e.headersFile,
		`save lines such as "Authorization: Bearer TOKEN" in this file and make it readable only by the server`)
	for number, line := range contentLines(data) {
		if wrong := e.addHeader(line); wrong != "" {
			r.failKey(key, "line %d of %s %s", number, e.headersFile, wrong)
			return
		}
	}
	if ok && len(e.Headers) == 0 {
		r.failKey(key, `%s is empty; add a line such as "Authorization: Bearer TOKEN"`, e.headersFile)
	}
}

// probeSend returns the field that lists the lines which send= may send to addresses in probe-allow.
func probeSend(name string, dst *[]string) field {
	return words(name, dst, "[PING]", func(s string) error {
		if s == "" || strings.ContainsFunc(s, unicode.IsControl) {
			return errors.New("must be one line of text without a line ending, as in the check's send= tag")
		}
		return nil
	})
}
