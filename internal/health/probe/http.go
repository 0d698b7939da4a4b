package probe

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"geodns/internal/dns/steertxt"
)

const (
	// maxHeader is the maximum size of the status line and headers, in bytes.
	maxHeader = 256 << 10
	// maxBody is how many bytes of the response body are searched.
	maxBody = 256 << 10

	// UserAgent identifies probes to the nodes.
	UserAgent = "geodns-probe"
)

// HTTP requests the check's path. Each request opens a connection, as a new client would.
func (r *attempt) HTTP() (string, error) { return r.requestPage() }

// exchange sends one request, and judges the response.
func (r *attempt) exchange() (string, error) {
	if r.c.HTTP2 {
		return r.http2()
	}
	c, err := r.dial(budgetHTTP)
	if err != nil {
		return "", err
	}
	var nc net.Conn = c
	if r.c.Type == steertxt.CheckHTTPS {
		if nc, err = r.secure(c, "http/1.1"); err != nil {
			return "", err
		}
	}
	if _, err := nc.Write(r.request()); err != nil {
		return "", r.failed("sending the request", err)
	}
	r.sentPath.Store(true)
	in := &limited{r: nc, max: maxHeader, left: maxHeader}
	r.listenFor("waiting for the response")
	resp, err := readResponse(bufio.NewReaderSize(in, 4096), r.c.Method)
	if err != nil {
		return "", r.failed("waiting for the response", err)
	}
	// Raise the limit to cover both searching the body and discarding the remainder.
	in.max, in.left = 3*maxBody, 3*maxBody
	if err := r.checkResponse(resp); err != nil {
		return "", err
	}
	r.discardBody(resp)
	return r.passed(resp), nil
}

// passed returns the reason for a response that passes.
func (r *attempt) passed(resp *http.Response) string {
	if r.res.Unfollowed && r.c.Follows {
		return statusOf(resp) + " leads away from the node, and was not followed"
	}
	return statusOf(resp)
}

// request builds the HTTP/1.1 request (RFC 9112 3).
func (r *attempt) request() []byte {
	b := bytes.NewBufferString(r.c.Method + " " + r.c.Path + " HTTP/1.1\r\nHost: " + r.authority() + "\r\n")
	_ = r.header().Write(b) // a buffer cannot fail
	if !r.hold {
		b.WriteString("Connection: close\r\n")
	}
	return append(b.Bytes(), "\r\n"...)
}

// authority returns the Host header (RFC 9110 7.2). It omits the scheme's default port.
func (r *attempt) authority() string {
	host := r.c.Host
	if host == "" {
		host = r.t.Addr.WithZone("").String()
		if r.t.Addr.Is6() {
			host = "[" + host + "]"
		}
	}
	if r.c.Port == defaultPorts[r.c.Type] {
		return host
	}
	return host + ":" + strconv.Itoa(int(r.c.Port))
}

// statusOf returns the status with its standard text instead of the node's; see attempt.sentPath.
func statusOf(resp *http.Response) string {
	return strings.TrimSpace(strconv.Itoa(resp.StatusCode) + " " + http.StatusText(resp.StatusCode))
}

// accepts reports whether status= lists a code.
func (r *attempt) accepts(code int) bool {
	return slices.ContainsFunc(r.c.Status, func(s steertxt.StatusRange) bool { return s.Low <= code && code <= s.High })
}

// checkResponse compares the response with the tags status= and body=. It returns a *redirect if the
// probe must go on.
func (r *attempt) checkResponse(resp *http.Response) error {
	r.res.Status = resp.StatusCode
	if isRedirect(resp) && r.c.Follows {
		if next := r.redirected(resp.Header.Get("Location")); next != nil {
			r.keepCookies(resp)
			return &redirect{next: next, skippable: r.maySkip(resp, next)}
		}
		r.res.Unfollowed = true
		return r.judgeUnfollowed(resp)
	}
	r.res.Unfollowed = isRedirect(resp) && !r.c.ExpectsRedirect()
	if !r.accepts(resp.StatusCode) {
		if to := resp.Header.Get("Location"); to != "" && resp.StatusCode/100 == 3 {
			if strings.HasPrefix(to, "https:") && r.c.Type == steertxt.CheckHTTP {
				return fmt.Errorf("status %s (to HTTPS): redirects are not followed", statusOf(resp))
			}
			return fmt.Errorf("status %s: redirects are not followed", statusOf(resp))
		}
		return fmt.Errorf("status %s", statusOf(resp))
	}
	if r.c.Body == "" {
		return nil
	}
	r.listenFor("reading the body")
	body, err := decompressed(resp)
	if err != nil {
		return r.failed("reading the body", err)
	}
	found, err := contains(io.LimitReader(body, maxBody), r.c.Body)
	switch {
	case err != nil:
		return r.failed("reading the body", err)
	case !found:
		return fmt.Errorf("status %s, but the body does not contain the text in body=", statusOf(resp))
	}
	return nil
}

// discardBody reads the rest of the response on a persistent connection, so that it is not mistaken
// for unsolicited data later.
func (r *attempt) discardBody(resp *http.Response) {
	if !r.hold {
		return
	}
	r.recordRTT()
	if resp.Close {
		r.noHoldReason = "the server closes the connection after each response"
		return
	}
	if n, err := io.Copy(io.Discard, io.LimitReader(resp.Body, maxBody+1)); err != nil || n > maxBody {
		r.noHoldReason = "the response body is too large"
	}
}

// contains searches a stream for want and stops at the first match.
func contains(body io.Reader, want string) (bool, error) {
	buf := make([]byte, 8192)
	kept := 0
	for {
		n, err := body.Read(buf[kept:])
		n += kept
		if bytes.Contains(buf[:n], []byte(want)) {
			return true, nil
		}
		if err == io.EOF {
			return false, nil
		}
		if err != nil {
			return false, err
		}
		// A match may span two reads.
		kept = copy(buf, buf[max(0, n-len(want)+1):n])
	}
}

// limited is a reader that fails at its limit, so that truncation isn't mistaken for EOF.
type limited struct {
	r         io.Reader
	max, left int64
}

func (l *limited) Read(p []byte) (int, error) {
	if l.left <= 0 {
		return 0, sizeLimitError(l.max)
	}
	n, err := l.r.Read(p[:min(int64(len(p)), l.left)])
	l.left -= int64(n)
	return n, err
}
