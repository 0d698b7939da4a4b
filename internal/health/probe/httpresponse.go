package probe

import (
	"bufio"
	"compress/flate"
	"compress/gzip"
	"compress/zlib"
	"errors"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// maxInterim limits the 1xx responses before the final one, and so the time spent parsing them.
const maxInterim = 100

var errBadHTTP = errors.New("malformed HTTP")

// statusLine matches a status line's version and code. A few stray bytes may precede it.
var statusLine = regexp.MustCompile(`(?is)^.{0,4}HTTP/(\d[.\d]*) +(\d{3})\D`)

// readResponse reads the head of the final HTTP/1 response. It tolerates what browsers tolerate,
// which package net/http does not. The caller must limit the input.
func readResponse(br *bufio.Reader, method string) (*http.Response, error) {
	for range 1 + maxInterim {
		resp, version, err := readHead(br)
		if err != nil {
			return nil, err
		}
		// RFC 9110 15.2: skip interim responses. 101 is final: no HTTP follows it.
		if resp.StatusCode < 200 && resp.StatusCode != http.StatusSwitchingProtocols {
			continue
		}
		if err := frameBody(resp, br, method, version); err != nil {
			return nil, err
		}
		return resp, nil
	}
	return nil, errBadHTTP
}

// readHead reads one status line and its header. It also returns the HTTP version, such as "1.1".
func readHead(br *bufio.Reader) (resp *http.Response, version string, err error) {
	line, err := br.ReadString('\n')
	if err == nil && strings.TrimSpace(line) == "" { // tolerate one empty line
		line, err = br.ReadString('\n')
	}
	if err != nil {
		return nil, "", err
	}
	m := statusLine.FindStringSubmatch(line)
	if m == nil {
		return nil, "", errBadHTTP
	}
	resp = &http.Response{}
	resp.StatusCode, _ = strconv.Atoi(m[2]) // statusLine matches three digits
	resp.Header, err = readHeader(br)
	return resp, m[1], err
}

// frameBody sets resp.Body to end where the body does (RFC 9112 6.3), and resp.Close if the server will
// close the connection then.
func frameBody(resp *http.Response, br *bufio.Reader, method, version string) error {
	http10 := version <= "1.0"
	options := tokens(resp, "Connection")
	resp.Close = slices.Contains(options, "close") || (http10 && !slices.Contains(options, "keep-alive"))

	lengths := slices.Compact(tokens(resp, "Content-Length")) // the same value may be repeated
	length, lengthErr := strconv.ParseUint(strings.Join(lengths, ","), 10, 63)
	switch {
	case method == http.MethodHead, resp.StatusCode == http.StatusNoContent, resp.StatusCode == http.StatusNotModified:
		resp.Body = http.NoBody
	case !http10 && slices.Contains(tokens(resp, "Transfer-Encoding"), "chunked"):
		resp.Body = io.NopCloser(&framed{br: br, chunked: true})
	case len(lengths) > 1:
		return errBadHTTP
	case lengthErr == nil:
		resp.Body = io.NopCloser(&framed{br: br, left: length})
	default: // without a usable length, the body ends with the connection
		resp.Body = io.NopCloser(br)
		resp.Close = true
	}
	return nil
}

// readHeader reads up to an empty line, and keeps only the fields that a probe uses.
func readHeader(br *bufio.Reader) (http.Header, error) {
	h := http.Header{}
	for {
		line, err := br.ReadString('\n')
		if err != nil || strings.TrimRight(line, "\r\n") == "" {
			return h, err
		}
		name, value, _ := strings.Cut(line, ":")
		switch name = strings.ToLower(strings.TrimRight(name, " \t")); name {
		case "connection", "content-encoding", "content-length", "location", "set-cookie", "transfer-encoding":
			h.Add(name, strings.TrimSpace(value))
		}
	}
}

// tokens returns the elements of a list field, in lower case.
func tokens(resp *http.Response, name string) []string {
	return strings.Fields(strings.ReplaceAll(strings.ToLower(strings.Join(resp.Header.Values(name), ",")), ",", " "))
}

// framed reads a body of known length, or its chunks (RFC 9112 7.1).
type framed struct {
	br      *bufio.Reader
	left    uint64 // bytes left in the body or the chunk
	chunked bool   // another chunk follows
}

func (f *framed) Read(p []byte) (n int, err error) {
	for f.left == 0 && err == nil {
		if !f.chunked {
			return 0, io.EOF
		}
		var line string
		if line, err = f.br.ReadString('\n'); err == nil && strings.TrimSpace(line) != "" {
			size, _, _ := strings.Cut(line, ";")
			f.left, err = strconv.ParseUint(strings.TrimSpace(size), 16, 63)
			f.chunked = f.left > 0
		}
	}
	if err == nil {
		n, err = f.br.Read(p[:min(uint64(len(p)), f.left)])
		f.left -= uint64(n)
	}
	if err == io.EOF && (f.left > 0 || f.chunked) {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

// decompressed returns the body's text. Some servers compress it without being asked.
func decompressed(resp *http.Response) (io.Reader, error) {
	switch strings.ToLower(resp.Header.Get("Content-Encoding")) {
	case "gzip", "x-gzip":
		return gzip.NewReader(resp.Body)
	case "deflate":
		// RFC 9110 8.4.1.2: some servers omit the zlib header, which starts with method 8.
		br := bufio.NewReader(resp.Body)
		if b, err := br.Peek(1); err == nil && b[0]&0xf == 8 {
			return zlib.NewReader(br)
		}
		return flate.NewReader(br), nil
	}
	return resp.Body, nil
}
