package setup

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"geodns/internal/base/release"
)

func TestUpgradeAsksNoOldServer(t *testing.T) {
	for running, refused := range map[string]bool{"1.7.0": true, release.Oldest: false} {
		socket := filepath.Join(t.TempDir(), "s")
		l, err := net.Listen("unix", socket)
		if err != nil {
			t.Fatal(err)
		}
		var asked atomic.Bool
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPost {
				asked.Store(true)
			}
			fmt.Fprintf(w, `{"version": %q}`, running)
		})}
		go func() { _ = server.Serve(l) }()
		cmd := NewUpgrade("2.0.0")
		cmd.SetArgs([]string{"--socket", socket})
		cmd.SetOut(io.Discard)
		cmd.SetErr(io.Discard)
		err = cmd.Execute()
		_ = server.Close()
		advises := err != nil && strings.Contains(err.Error(), "to "+release.Oldest+" first")
		if advises != refused || asked.Load() == refused {
			t.Errorf("upgrade from %s = %v, and the server was asked: %t; want a refusal: %t", running, err, asked.Load(), refused)
		}
	}
}
