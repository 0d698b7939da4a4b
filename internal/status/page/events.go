package page

import (
	"fmt"
	"html/template"
	"net/http"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/limit"
)

const (
	maxViewers = 200
	// heartbeat is the maximum interval between server-sent events.
	heartbeat = 2 * time.Second
	// sendTimeout is the write deadline, which disconnects clients that stop reading.
	sendTimeout = 10 * time.Second
)

// events streams server-sent events: each section that changed, then a tick with the data's age.
func (h *Handler) events(w http.ResponseWriter, r *http.Request) {
	defer h.viewers.Add(-1)
	if h.viewers.Add(1) > maxViewers {
		h.src.Reached.Add(limit.PageViewers)
		w.Header().Set("Retry-After", "5")
		http.Error(w, fmt.Sprintf("the status page has reached its limit of %d viewers; try again later", maxViewers),
			http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("X-Accel-Buffering", "no") // disable proxy buffering in nginx
	stream, wall := http.NewResponseController(w), r.FormValue("view") == "wall"
	var sent map[string]template.HTML
	for r.Method == http.MethodGet && h.src.Refusal(r) == "" { // a reload can revoke access
		s, at, ok := h.snapshots.get(r.Context())
		if !ok {
			return
		}
		layout := s.index
		if wall {
			layout = s.wall
		}
		sections := layout.sections()
		_ = stream.SetWriteDeadline(time.Now().Add(sendTimeout))
		for name, html := range sections {
			if html != sent[name] {
				_, _ = fmt.Fprintf(w, "data: %s\n\n", html)
			}
		}
		sent = sections
		_, _ = fmt.Fprintf(w, "event: tick\ndata: %d %s\n\n", time.Since(at).Milliseconds(), h.renderer().revision)
		if stream.Flush() != nil { // also reports earlier write errors
			return
		}
		if !due.Sleep(r.Context(), min(heartbeat, max(refresh-time.Since(at), h.snapshots.budget.wait()))) {
			return
		}
	}
}
