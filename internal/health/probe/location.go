package probe

import (
	"fmt"
	"net/url"
	"regexp"
	"strings"
)

// webAddress is an HTTP or HTTPS URL, with its parts as they are sent. url.URL cannot hold a path such as /100%.
type webAddress struct {
	scheme, authority string
	path              string
	query             string // with its "?"
}

// address returns the URL of the current request.
func (r *attempt) address() webAddress {
	path, query := splitBefore(r.c.Path, "?")
	return webAddress{string(r.c.Type), r.authority(), path, query}
}

var (
	schemePrefix = regexp.MustCompile(`^[a-zA-Z][a-zA-Z0-9+.-]*:`)
	lineBreaks   = strings.NewReplacer("\t", "", "\r", "", "\n", "")
)

// resolve returns where a Location leads a browser (WHATWG URL, "URL parsing"). ok is false for other schemes.
// The path and query have only visible ASCII, so they cannot break out of the request line.
func (a webAddress) resolve(location string) (to webAddress, ok bool) {
	location, _ = splitBefore(lineBreaks.Replace(location), "#")
	rest, query := splitBefore(location, "?")
	rest = strings.ReplaceAll(rest, `\`, "/")
	to = a
	if prefix := schemePrefix.FindString(rest); prefix != "" {
		to.scheme = strings.ToLower(strings.TrimSuffix(prefix, ":"))
		rest = rest[len(prefix):]
	}
	if to.scheme != "http" && to.scheme != "https" {
		return to, false
	}
	if to.scheme != a.scheme || strings.HasPrefix(rest, "//") {
		to.authority, rest = splitBefore(strings.TrimLeft(rest, "/"), "/")
		to.authority = to.authority[strings.LastIndexByte(to.authority, '@')+1:]
		rest = "/" + strings.TrimPrefix(rest, "/")
	}
	if rest != "" || query != "" {
		to.query = escape(query, `"<>`)
	}
	// Both paths count as decoded text here, so their escapes stay as they are.
	to.path = (&url.URL{Path: a.path}).ResolveReference(&url.URL{Path: escape(rest, "\"<>`{}^")}).Path
	return to, true
}

// splitBefore splits s before the first separator. The second part is empty if there is none.
func splitBefore(s, separator string) (before, rest string) {
	before, _, _ = strings.Cut(s, separator)
	return before, s[len(before):]
}

// escape percent-encodes the bytes that are not visible ASCII, and those in also.
func escape(s, also string) string {
	var b strings.Builder
	for _, c := range []byte(s) {
		if c <= ' ' || c > '~' || strings.IndexByte(also, c) >= 0 {
			fmt.Fprintf(&b, "%%%02X", c)
		} else {
			b.WriteByte(c)
		}
	}
	return b.String()
}
