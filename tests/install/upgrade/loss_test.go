package upgrade

import (
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
)

// busyAddress returns an address on which the new process cannot open its HTTP endpoint.
func busyAddress(t *testing.T) string {
	l, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l.Addr().String()
}

// A failed upgrade must not apply the new configuration to the store.
func TestFailedUpgradeKeepsUpdates(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.must(s.add("udp", "dynamic"))
	s.must(os.Mkdir(s.Path("zones2"), 0o755))
	s.Write("zones2/a.example.zone", zoneText+"edited 60 A 127.0.0.2\n")
	s.configure("zones: zones", "zones: zones2", "zone: {", "# {", s.http, busyAddress(t))
	s.failUpgrade("geodns reload")
	s.must(s.expect("udp", "dynamic", "127.0.0.9"))

	s.configure("zone: {", "# {")
	_, err := s.Run("reload")
	s.must(err)
	s.upgrade()
}

// The primary is dead, and promoting its secondary by an upgrade fails. The copy must stay in service.
func TestFailedPromotionKeepsCopy(t *testing.T) {
	t.Parallel()
	primary := start(t)
	s := startSecondary(t, primary)
	s.must(syscall.Kill(primary.pid, syscall.SIGKILL))
	s.Write("zones/a.example.zone", zoneText)
	s.configure(s.http, busyAddress(t))
	s.failUpgrade("geodns reload")
	s.must(s.expect("udp", "www", "127.1.0.1"))
}

// Regression: health and steering state that could not be stored was lost by an upgrade.
func TestUnstoredHealthRefuses(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp4", ":0")
	if err != nil {
		t.Fatal(err)
	}
	s := startProbing(t, l, "type=tcp; every=1s; fall=1", "")
	s.must(s.add("udp", "stored")) // the zone is in the store from here on
	s.limitFileSize(8192)
	_ = l.Close()
	s.awaitLog("verdicts-store-failed")
	s.failUpgrade("could be lost")
}

// Regression: with refresh timers that could not be stored, the new process let a fresh copy expire.
func TestUnstoredTimersRefuse(t *testing.T) {
	t.Parallel()
	primary := start(t, func(s *server) {
		s.Write("zones/a.example.zone", strings.Replace(zoneText, "1 60 60 600 60", "1 2 2 600 60", 1))
	})
	s := startSecondary(t, primary)
	s.upgrade() // stores everything
	refreshed := func() string {
		z, err := s.client().Zone(t.Context(), "a.example")
		s.must(err)
		return z.Copy.Confirmed.String()
	}
	s.limitFileSize(8192)
	before := refreshed()
	s.await("a refresh", func() bool { return refreshed() != before })
	s.failUpgrade("could be lost")
}

func startSecondary(t *testing.T, primary *server) *server {
	s := start(t, func(s *server) {
		s.must(os.Remove(s.Path("zones/a.example.zone")))
		s.configure("zone: {", fmt.Sprintf("secondary: [{zone: a.example, primaries: [%q], key: key.}]\n# {", primary.addr))
	})
	s.await("the transfer", func() bool { return s.expect("udp", "www", "127.1.0.1") == nil })
	return s
}
