package probe

import (
	"encoding/hex"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"strings"

	"golang.org/x/net/http/httpguts"
)

// Browsers send back almost any cookie as it came, but package net/http drops or changes many, such as those with JSON.
// So the jar holds names and values in hexadecimal, and only decides which cookies a request gets.

// maxCookie is the most bytes that browsers accept in the name and value of a cookie.
const maxCookie = 4096

// spacedEquals matches the spaces that browsers, but not package net/http, allow around the "=" of an attribute.
var spacedEquals = regexp.MustCompile(`[ \t]*=[ \t]*`)

// keepCookies stores a redirect's cookies for the rest of this probe. Some sites redirect until they get theirs back.
func (r *attempt) keepCookies(resp *http.Response) {
	for _, line := range resp.Header.Values("Set-Cookie") {
		cookie := encodeCookie(line)
		if cookie == nil {
			continue
		}
		if r.cookies == nil {
			r.cookies, _ = cookiejar.New(nil) // it never fails
		}
		r.cookies.SetCookies(r.cookieURL(), []*http.Cookie{cookie})
	}
}

// encodeCookie returns the jar's form of a Set-Cookie field, whose value is all that is sent back. It returns nil if
// browsers ignore the cookie, as they do one with a control character.
func encodeCookie(line string) *http.Cookie {
	pair, attributes := splitBefore(line, ";")
	name, value, named := strings.Cut(pair, "=")
	if !named {
		name, value = "", pair
	}
	name, value = strings.Trim(name, " \t"), strings.Trim(value, " \t")
	if size := len(name) + len(value); size == 0 || size > maxCookie || !httpguts.ValidHeaderFieldValue(pair) {
		return nil
	}
	sent := value
	if name != "" {
		sent = name + "=" + value
	}
	attributes = spacedEquals.ReplaceAllString(attributes, "=")
	// The "x" keeps the jar's name from being empty.
	cookie, _ := http.ParseSetCookie("x" + hex.EncodeToString([]byte(name)) + "=" + hex.EncodeToString([]byte(sent)) + attributes)
	return cookie
}

// addCookies adds the cookies for the current request to those that the check has.
func (r *attempt) addCookies(h http.Header) {
	if r.cookies == nil {
		return
	}
	pairs := h.Values("Cookie")
	for _, cookie := range r.cookies.Cookies(r.cookieURL()) {
		sent, _ := hex.DecodeString(cookie.Value) // encodeCookie wrote it
		pairs = append(pairs, string(sent))
	}
	if len(pairs) > 0 {
		h.Set("Cookie", strings.Join(pairs, "; "))
	}
}

// cookieURL returns the current request's URL for the jar. Browsers match a cookie's path without decoding it.
func (r *attempt) cookieURL() *url.URL {
	a := r.address()
	return &url.URL{Scheme: a.scheme, Host: a.authority, Path: a.path}
}
