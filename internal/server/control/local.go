package control

import (
	"context"
	"net/http"
)

const pathTestNotifications = "/v1/notifications/test"

// LocalCommands are the commands that the API's handlers do not get, whatever a token allows.
type LocalCommands interface {
	// TestNotifications sends a test message to each receiver.
	TestNotifications(context.Context) ([]Delivery, error)
}

// Delivery is the outcome of a test message.
type Delivery struct {
	Receiver string `json:"receiver"`
	Error    string `json:"error"` // empty if the message was accepted
}

func (h *Handlers) testNotifications(w http.ResponseWriter, r *http.Request) {
	if h.command(w, r, &struct{}{}, "{}, or empty") {
		h.logCommand(r, "notifications test")
		list, err := h.Local.TestNotifications(r.Context())
		respond(w, list, err)
	}
}

// TestNotifications makes the server send a test message to each receiver.
func (c *Client) TestNotifications(ctx context.Context) (list []Delivery, err error) {
	return list, c.do(ctx, http.MethodPost, pathTestNotifications, struct{}{}, &list)
}
