package probe

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"
)

// secondRequest probes /dir/page?old at a node whose first reply is a redirect with some header lines. It returns the
// head of the next request, or "" if the probe sent none.
func secondRequest(t *testing.T, header string) string {
	t.Helper()
	heads := make(chan string, 2)
	at := serve(t, loopback4, func(c net.Conn) {
		var head strings.Builder
		for lines := bufio.NewScanner(c); lines.Scan() && lines.Text() != ""; {
			head.WriteString(lines.Text() + "\n")
		}
		heads <- head.String()
		reply := "200 OK"
		if len(heads) == 1 {
			_, port, _ := net.SplitHostPort(c.LocalAddr().String())
			reply = "302 Found\r\n" + strings.ReplaceAll(header, "PORT", port)
		}
		io.WriteString(c, "HTTP/1.1 "+reply+"\r\n\r\n")
	})
	res := ask(t, sharedTarget(t, at, "type=http; host=www; path=/dir/page?old"), plenty)
	if !res.OK || res.Unfollowed != (len(heads) == 1) {
		t.Errorf("%q: got OK %t and unfollowed %t after %d requests (%s)", header, res.OK, res.Unfollowed, len(heads), res.Reason)
	}
	if <-heads; len(heads) == 0 {
		return ""
	}
	return <-heads
}

// Regression: a Location that package net/url refuses counted as leading away, so the page was not tested.
func TestOddLocations(t *testing.T) {
	for location, want := range map[string]string{
		"/sale/50%":                       "/sale/50%",
		"/a%zz/%2F?b=100%#c%":             "/a%zz/%2F?b=100%",
		"/a b?c d":                        "/a%20b?c%20d",
		"/café?q=é":                       "/caf%C3%A9?q=%C3%A9",
		"/caf\xe9":                        "/caf%E9",
		`/a[1]?b={"c"}`:                   "/a[1]?b={%22c%22}",
		`..\up\a?b\c`:                     `/up/a?b\c`,
		"../../../a/./b/..":               "/a/",
		"10:30":                           "/dir/10:30",
		"?new":                            "/dir/page?new",
		"?":                               "/dir/page?",
		"#top":                            "/dir/page?old",
		"http:next":                       "/dir/next",
		"//www.example:PORT":              "/",
		"//www.example:PORT?a":            "/?a",
		"HTTP:///WWW.example:PORT//a":     "//a",
		"http://a b@c@www.example:PORT/a": "/a",
		`http://www.example:PORT\@x.test`: "/@x.test",
		"/a\tb\x00\x7f":                   "/ab%00%7F",
		"/a HTTP/1.1\rSecret: x":          "/a%20HTTP/1.1Secret:%20x",

		"//x.test:PORT/":                  "",
		`/\x.test:PORT/`:                  "",
		"///127.0.0.2:PORT/":              "",
		"https:x.test":                    "",
		"http://www.example:PORT@x.test/": "",
		"http://x.test#@www.example:PORT": "",
		"http://www.example%0d%0a:PORT/":  "",
		"http://":                         "",
		"mailto:a@www.example":            "",
	} {
		line, _, _ := strings.Cut(secondRequest(t, "Location: "+location), "\n")
		if got := strings.TrimSuffix(strings.TrimPrefix(line, "GET "), " HTTP/1.1"); got != want {
			t.Errorf("Location %q: got a request for %q, want %q", location, got, want)
		}
	}
}

// Regression: cookies that package net/http refuses were not sent back, so such a site redirected for ever.
func TestOddCookies(t *testing.T) {
	for set, want := range map[string]string{
		`prefs={"lang":"en"}; Path=/`:          `prefs={"lang":"en"}`,
		"a=b c,d":                              "a=b c,d",
		`a="b"`:                                `a="b"`,
		`a="b\c`:                               `a="b\c`,
		"größe=é\xff":                          "größe=é\xff",
		"cart[1] x = b=c ;Path=/dir/caf%C3%A9": "cart[1] x=b=c",
		"a=":                                   "a=",
		"=b":                                   "b",
		"b":                                    "b",
		"a=1\r\nSet-Cookie: b=2":               "a=1; b=2",
		"a=1\r\nSet-Cookie: a=2":               "a=2",
		`a=1; Domain= .WWW.example; Odd="; ;`:  "a=1",

		"=":                                     "",
		"a=1\rSecret: x":                        "",
		"a=\x00":                                "",
		"a=" + strings.Repeat("x", maxCookie):   "",
		"a={}; Secure":                          "",
		"a={}; Path=/other":                     "",
		"a={}; Domain=shop.example":             "",
		"a={}\r\nSet-Cookie: a=gone; Max-Age=0": "",
	} {
		head := secondRequest(t, "Location: /dir/caf%C3%A9/\r\nSet-Cookie: "+set)
		_, rest, _ := strings.Cut(head, "\nCookie: ")
		if got, _, _ := strings.Cut(rest, "\n"); got != want || strings.Contains(head, "Secret") {
			t.Errorf("Set-Cookie %q: got the request %q, want the cookies %q", set, head, want)
		}
	}
}

func TestOddRedirectOverHTTP2(t *testing.T) {
	const path, cookie = "//a/b?c=100%", `prefs={"lang":"é"}`
	at := serveHTTP(t, loopback4, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.RequestURI != path || r.Header.Get("Cookie") != cookie {
			w.Header().Set("Set-Cookie", cookie)
			w.Header().Set("Location", "https://"+r.Host+path)
			w.WriteHeader(http.StatusFound)
		}
	}), newAuthority(t).config(t, time.Hour))
	wantOK(t, ask(t, sharedTarget(t, at, "type=https; host=www; http2=yes"), plenty), "HTTP/2 200 OK")
}
