//go:build linux

package transfer

import (
	"errors"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/base/limit"
)

// Anybody can send a wrong signature, so all keys together get one line in ten seconds.
func TestRefusedSignaturesShareOneLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		e := New(Options{Log: slog.New(slog.NewTextHandler(&log, nil)), Reached: new(limit.Counts)})
		for want := 1; want <= 2; want++ {
			for _, key := range []string{"k.", "k.", "k.", "other."} {
				e.SignatureRefused(netip.MustParseAddrPort("192.0.2.1:5300"), key, errors.New("BADSIG"))
				time.Sleep(3 * time.Second)
			}
			if got := strings.Count(log.String(), "request refused"); got != want {
				t.Errorf("%d refusals, 3 s apart, gave %d lines, want %d:\n%s", 4*want, got, want, &log)
			}
		}
	})
}
