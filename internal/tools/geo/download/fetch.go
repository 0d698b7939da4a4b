package download

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"strings"

	"geodns/internal/tools/geo/remote"
)

var errUnchanged = errors.New("unchanged")

// fetch returns the verified and unpacked content, or errUnchanged.
func (j *Job) fetch(ctx context.Context, c *remote.Client, last receipt) (content []byte, next receipt, err error) {
	var want string
	if j.Checksum != "" {
		if want, err = j.checksum(ctx, c); err != nil {
			return nil, next, fmt.Errorf("cannot fetch the checksum: %w", err)
		}
		if want == last.Download {
			return nil, next, errUnchanged
		}
		last = receipt{}
	}
	for _, address := range j.URLs {
		content, next, err = get(ctx, c, address, last, j.Limit)
		if s, _ := errors.AsType[remote.Status](err); s.Code != http.StatusNotFound {
			break
		}
	}
	if err != nil {
		return nil, next, err
	}
	if want != "" && want != next.Download {
		return nil, next, errors.New("the download does not match its published SHA-256; try again later")
	}
	if content, err = unpack(content, j.Limit); err != nil {
		return nil, next, fmt.Errorf("cannot unpack the download: %w; check the URL", err)
	}
	next.Content = sum(content)
	return content, next, nil
}

func (j *Job) checksum(ctx context.Context, c *remote.Client) (string, error) {
	text, _, err := get(ctx, c, j.Checksum, receipt{}, 1<<20)
	if err != nil {
		return "", err
	}
	found := regexp.MustCompile(`\b[0-9a-f]{64}\b`).FindAllString(strings.ToLower(string(text)), 2)
	if len(found) != 1 {
		return "", errors.New("the reply does not contain exactly one SHA-256 checksum; check the URL")
	}
	return found[0], nil
}

// get downloads a URL. The request is conditional if last has an ETag or modification time for that
// URL.
func get(ctx context.Context, c *remote.Client, address string, last receipt, limit int64) ([]byte, receipt, error) {
	u, err := url.Parse(address)
	if err != nil {
		return nil, receipt{}, errors.New("invalid URL")
	}
	next := receipt{URL: sum([]byte(u.Redacted()))}
	header := http.Header{}
	switch {
	case last.URL != next.URL:
	case last.ETag != "":
		header.Set("If-None-Match", last.ETag)
	case last.Modified != "":
		header.Set("If-Modified-Since", last.Modified)
	}
	reply, err := c.Get(ctx, u, header)
	if err != nil {
		return nil, next, err
	}
	defer reply.Body.Close()
	switch status := remote.StatusOf(reply); {
	case status.Code == http.StatusNotModified && len(header) > 0:
		return nil, next, errUnchanged
	case status.Code != http.StatusOK:
		return nil, next, fmt.Errorf("%w; %s", status, remedy(status, u))
	}
	data, err := remote.ReadAll(reply.Body, limit)
	if err != nil {
		return nil, next, remote.Failure(reply.Request.URL.Host, err)
	}
	next.Download = sum(data)
	next.ETag = reply.Header.Get("ETag")
	next.Modified = reply.Header.Get("Last-Modified")
	return data, next, nil
}

// remedy returns the advice for a status in the reply to a configured URL.
func remedy(status remote.Status, asked *url.URL) string {
	switch status.Code {
	case http.StatusUnauthorized, http.StatusForbidden:
		if asked.User == nil {
			return "check the URL and any token in it, or ask the publisher for access"
		}
		return "check the account ID and licence key"
	case http.StatusPaymentRequired:
		return "renew the subscription, or choose another edition"
	case http.StatusProxyAuthRequired, http.StatusNetworkAuthenticationRequired:
		return "check the login at your proxy, as set in HTTPS_PROXY or HTTP_PROXY"
	case http.StatusUnavailableForLegalReasons:
		return "the publisher may not serve your account or this server's country, so choose another edition or vendor"
	}
	if status.IsPermanent() {
		return "check the edition or the URL"
	}
	return "try again later"
}

// unpack decompresses gzip data and extracts the .mmdb file from a tar archive. Formats are
// detected by their magic numbers.
func unpack(data []byte, limit int64) ([]byte, error) {
	if bytes.HasPrefix(data, []byte("\x1f\x8b")) {
		var err error
		if data, err = gunzip(data, limit); err != nil {
			return nil, err
		}
	}
	if !bytes.HasPrefix(data[min(len(data), 257):], []byte("ustar")) {
		return data, nil
	}
	for archive := tar.NewReader(bytes.NewReader(data)); ; {
		switch h, err := archive.Next(); {
		case err == io.EOF:
			return nil, errors.New("the archive has no .mmdb file")
		case err != nil:
			return nil, err
		case h.Typeflag == tar.TypeReg && path.Ext(h.Name) == ".mmdb" && path.Base(h.Name)[0] != '.':
			if h.Size > int64(len(data)) {
				return nil, io.ErrUnexpectedEOF
			}
			// The file moves to the front of the archive's memory, over what has been read already.
			_, err := io.ReadFull(archive, data[:h.Size])
			return data[:h.Size], err
		}
	}
}

// gunzip unpacks data twice, first only for its size. A growing buffer would need twice the memory of a database.
func gunzip(data []byte, limit int64) ([]byte, error) {
	z, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	size, err := io.Copy(io.Discard, io.LimitReader(z, limit+1))
	if err = cmp.Or(remote.CheckSize(size, limit), err); err != nil {
		return nil, err
	}
	_ = z.Reset(bytes.NewReader(data)) // the header has been read once already
	content := make([]byte, size)
	_, err = io.ReadFull(z, content)
	return content, err
}
