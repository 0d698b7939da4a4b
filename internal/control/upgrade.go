package control

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"geodns/internal/base/handover"
)

const pathUpgrade = "/v1/upgrade"

// UpgradeTimeout is the default for UpgradeRequest.Timeout.
const UpgradeTimeout = time.Minute

// maxUpgradeTimeout lets both steps and a resumption finish before the client gives up.
const maxUpgradeTimeout = reloadTimeout / 3

// UpgradeRequest asks the server to replace itself. It cannot name a binary, because access to the
// control socket must not allow running programs.
type UpgradeRequest struct {
	// Timeout is how many seconds the new process gets to read its files, and again to open the store.
	Timeout float64 `json:"timeout,omitzero"`
	// Force skips the checks that protect unsaved data and supervised services.
	Force bool `json:"force,omitzero"`
}

// UpgradeResult describes a successful upgrade.
type UpgradeResult struct {
	From    string  `json:"from"` // the old version
	To      string  `json:"to"`
	PID     int     `json:"pid"`
	Seconds float64 `json:"seconds"`
	// Held is how many seconds updates and commands were held back.
	Held float64 `json:"held"`
}

// Upgrade replaces the server's process and waits for the result.
func (c *Client) Upgrade(ctx context.Context, o UpgradeRequest) (r UpgradeResult, err error) {
	return r, c.do(ctx, http.MethodPost, pathUpgrade, o, &r)
}

// upgrade hijacks the connection, because the HTTP server stops before the result is known.
func (h *Handlers) upgrade(w http.ResponseWriter, r *http.Request) {
	var o UpgradeRequest
	if !h.command(w, r, &o, `{"timeout": 60, "force": false}, or empty`) {
		return
	}
	if o.Timeout < 0 || o.Timeout > maxUpgradeTimeout.Seconds() {
		fail(w, http.StatusBadRequest, fmt.Sprintf("the timeout must be positive and at most %.0f minutes", maxUpgradeTimeout.Minutes()))
		return
	}
	h.logCommand(r, "upgrade", "force", o.Force)
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		respond(w, nil, err)
		return
	}
	h.Upgrade(o, func(res UpgradeResult, err error) {
		defer conn.Close()
		status, body := http.StatusOK, any(res)
		if err != nil {
			status, body = http.StatusConflict, Refusal{Text: err.Error()}
		}
		text, _ := json.Marshal(body)
		_ = conn.SetWriteDeadline(time.Now().Add(writeTimeout))
		fmt.Fprintf(conn, "HTTP/1.0 %d %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s\n",
			status, http.StatusText(status), len(text)+1, text)
	})
}

// socketName returns the name under which the socket at path is passed to the next process.
func socketName(path string) string { return handover.Name("control", path) }

// Export adds the socket to a list for the next process.
func (s *Server) Export(to *handover.Sockets) {
	if s != nil {
		to.AddListener(socketName(s.socket.path), s.socket.Listener)
	}
}

// Detach stops accepting commands, and waits for those in flight until ctx is done. New ones queue
// in the exported socket. Unlike http.Server.Shutdown, it handles requests that are still arriving.
func (s *Server) Detach(ctx context.Context) {
	if s == nil {
		return
	}
	s.socket.detached.Store(true)
	_ = s.socket.Close()
	s.serving.Wait()
	s.http.SetKeepAlivesEnabled(false)
	for s.open.Load() > 0 && ctx.Err() == nil {
		time.Sleep(time.Millisecond)
	}
	_ = s.http.Close()
}

// Reattach undoes Detach, using the exported socket.
func (s *Server) Reattach(exported *handover.Sockets) error {
	err := s.listen(s.socket.path, exported)
	if err == nil {
		s.Serve()
	}
	return err
}
