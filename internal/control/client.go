package control

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"syscall"
	"time"
)

const (
	dialTimeout = 5 * time.Second
	// maxResponse limits the response size. A list of 100,000 zones is about 30 MB.
	maxResponse = 1 << 30
)

// Client sends commands to a server over its control socket.
type Client struct {
	// Timeout is the request timeout, or 0 for none.
	Timeout time.Duration

	path string
	http http.Client
	// answered is nil unless requests may be passed to the primary.
	answered func(primary string, refused bool)
}

// NewClient returns a client for the socket at path. It does not connect until a request is made.
func NewClient(path string) *Client {
	dialer := net.Dialer{Timeout: dialTimeout}
	return &Client{path: path, http: http.Client{CheckRedirect: noRedirect, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return dialer.DialContext(ctx, "unix", path)
		},
	}}}
}

// noRedirect follows no redirect. A compromised server could replace its socket with a link, and redirect root's request.
func noRedirect(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

func (c *Client) do(ctx context.Context, method, path string, body, into any) error {
	return c.exchange(ctx, method, path, body, func(in io.Reader) error {
		if err := json.NewDecoder(in).Decode(into); err != nil {
			return fmt.Errorf("cannot parse the response from %s (the server may be running a different version): %w", c.path, err)
		}
		return nil
	})
}

// exchange sends a request and calls read with the response body.
func (c *Client) exchange(ctx context.Context, method, path string, body any, read func(io.Reader) error) error {
	return c.roundTrip(ctx, method, path, body, func(res *http.Response) error { return read(io.LimitReader(res.Body, maxResponse)) })
}

// roundTrip is like exchange, for a response of any size.
func (c *Client) roundTrip(ctx context.Context, method, path string, body any, read func(*http.Response) error) error {
	if c.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.Timeout)
		defer cancel()
	}
	var in io.Reader
	if body != nil {
		data, err := json.Marshal(body)
		if err != nil {
			return err
		}
		in = bytes.NewReader(data)
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://geodns"+path, in)
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	if c.answered != nil {
		req.Header.Set(relayHeader, "primary")
	}
	res, err := c.http.Do(req)
	if err != nil {
		return c.explain(err)
	}
	defer res.Body.Close()
	if primary := res.Header.Get(relayHeader); primary != "" && c.answered != nil {
		c.answered(primary, res.StatusCode != http.StatusOK)
	}
	if res.StatusCode != http.StatusOK {
		f := &Refusal{Status: res.StatusCode}
		if err := json.NewDecoder(io.LimitReader(res.Body, maxResponse)).Decode(f); err != nil || f.Text == "" {
			return fmt.Errorf("the program listening on %s is not geodns: it returned %s", c.path, res.Status)
		}
		return c.refusalOrRelayError(f)
	}
	return read(res)
}

// StoppedError means that no server listens on the control socket.
type StoppedError struct{ error }

// explain adds a remedy to a connection error.
func (c *Client) explain(err error) error {
	var unanswered unansweredError
	switch {
	case errors.As(err, &unanswered):
		return unanswered
	case errors.Is(err, fs.ErrNotExist):
		return StoppedError{fmt.Errorf("cannot find the control socket %s; start the server with geodns serve (packages: "+
			"systemctl start geodns), or specify --socket or --config; to reach a running demo, see geodns demo --help", c.path)}
	case errors.Is(err, syscall.ECONNREFUSED):
		return StoppedError{
			fmt.Errorf("the server that opened the control socket %s is no longer running; restart it with geodns serve", c.path),
		}
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("permission denied for the control socket %s; run as its owner, a member of its group, or root", c.path)
	}
	return fmt.Errorf("cannot reach the server over the control socket %s: %w", c.path, cause(err))
}

// cause unwraps a network error so that the caller's message does not repeat its details.
func cause(err error) error {
	if u, ok := errors.AsType[*url.Error](err); ok {
		err = u.Err
	}
	if op, ok := errors.AsType[*net.OpError](err); ok {
		err = op.Err
	}
	if call, ok := errors.AsType[*os.SyscallError](err); ok {
		err = call.Err
	}
	return err
}
