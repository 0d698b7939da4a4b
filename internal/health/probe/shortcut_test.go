package probe

import (
	"compress/gzip"
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"testing"
	"time"
)

func TestProbesSkipKnownRedirects(t *testing.T) {
	for path, want := range map[string]string{
		"/moved/":                        "[2 1 2]",
		"/moved/broken":                  "[2 2 2]",
		"/to?https://shop.example:PORT/": "[2 2 2]", // the name's own request is never skipped
	} {
		n := serveRedirects(t, time.Hour)
		to := sharedTarget(t, n.plain, "type=http; host=www; timeout=1m; path="+path)
		task := &Task{}
		task.SkipsRedirects.Store(true)
		ctx := context.WithValue(t.Context(), flightKey{}, &flight{task: task, untimed: t.Context()})
		var requests []int
		for i := range 3 {
			if known := task.shortcut.Load(); known != nil && i == 2 {
				known.until = time.Now()
			}
			Probe(ctx, to)
			n.mu.Lock()
			requests = append(requests, len(n.requests))
			n.requests = nil
			n.mu.Unlock()
		}
		if got := fmt.Sprint(requests); got != want {
			t.Errorf("%s: two probes, and one a minute later, send %s requests, want %s", path, got, want)
		}
	}
}

func TestProbeKeepsCookiesAndAcceptsCompression(t *testing.T) {
	shop := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Cookie") != "own=1; session=2" {
			http.SetCookie(w, &http.Cookie{Name: "session", Value: "2"})
			http.Redirect(w, r, "/", http.StatusFound)
		} else if r.Header.Get("Accept-Encoding") == "gzip" {
			w.Header().Set("Content-Encoding", "gzip")
			body := gzip.NewWriter(w)
			fmt.Fprint(body, "compressed")
			body.Close()
		}
	})
	at := serveHTTP(t, netip.MustParseAddr("127.0.0.1"), shop, nil)
	wantOK(t, ask(t, sharedTarget(t, at, "type=http; host=www; header=Cookie: own=1; body=compressed"), plenty), "after a redirect")
}
