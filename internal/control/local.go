package control

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

const (
	pathTestNotifications = "/v1/notifications/test"
	pathStore             = "/v1/store"
)

// LocalCommands are the commands that the API's handlers do not get, whatever a token allows.
type LocalCommands interface {
	// TestNotifications sends a test message to each receiver.
	TestNotifications(context.Context, NotificationTest) ([]Delivery, error)
	// CopyStore writes a consistent copy of the store, which must be at path, to the writer that open returns.
	CopyStore(path string, open func(size int64) io.Writer) error
}

// NotificationTest holds the options of a test message.
type NotificationTest struct {
	Critical bool `json:"critical,omitempty"`
}

// Delivery is the outcome of a test message.
type Delivery struct {
	Receiver string `json:"receiver"`
	Error    string `json:"error"` // empty if the message was accepted or skipped
	// Skipped is set if the message is below the receiver's level.
	Skipped bool `json:"skipped,omitempty"`
}

func (h *Handlers) testNotifications(w http.ResponseWriter, r *http.Request) {
	var o NotificationTest
	if h.command(w, r, &o, `{"critical": true}, or empty`) {
		h.logCommand(r, "notifications test")
		list, err := h.Local.TestNotifications(r.Context(), o)
		respond(w, list, err)
	}
}

// TestNotifications makes the server send a test message to each receiver.
func (c *Client) TestNotifications(ctx context.Context, o NotificationTest) (list []Delivery, err error) {
	return list, c.do(ctx, http.MethodPost, pathTestNotifications, o, &list)
}

func (h *Handlers) copyStore(w http.ResponseWriter, r *http.Request) {
	h.logCommand(r, "backup")
	allowSlowResponse(w)
	err := h.Local.CopyStore(r.URL.Query().Get("path"), func(size int64) io.Writer {
		w.Header().Set("Content-Length", strconv.FormatInt(size, 10)) // so that a partial copy does not look complete
		return impatient{w}
	})
	if w.Header().Get("Content-Length") == "" {
		respond(w, nil, err)
	}
}

// impatient gives up on a client that stops reading, because an open copy can hold up updates.
type impatient struct{ w http.ResponseWriter }

func (x impatient) Write(b []byte) (int, error) {
	_ = http.NewResponseController(x.w).SetWriteDeadline(time.Now().Add(readTimeout))
	return x.w.Write(b)
}

// CopyStore passes a consistent copy of the store at path to read.
func (c *Client) CopyStore(ctx context.Context, path string, read func(size int64, contents io.Reader) error) error {
	return c.roundTrip(ctx, http.MethodGet, pathStore+"?path="+url.QueryEscape(path), nil,
		func(res *http.Response) error { return read(res.ContentLength, res.Body) })
}
