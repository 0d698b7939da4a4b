package primary

import (
	"context"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/config"
	"geodns/internal/dns/wire"
	"geodns/internal/transfer/converge"
	"geodns/internal/transfer/fetch"
)

var memberAddr, outsideAddr = netip.MustParseAddrPort("192.0.2.2:53"), netip.MustParseAddrPort("192.0.2.9:53")

// surroundings is a member and an outside secondary. The member's reports are a minute old, and have no higher term.
type surroundings struct {
	Members
	mu      sync.Mutex
	serials map[netip.AddrPort]uint32
}

func (*surroundings) Unchallenged(after time.Time) bool { return time.Since(after) > time.Minute }

func (*surroundings) Watched(wire.Domain) []converge.Peer {
	return []converge.Peer{{Addr: memberAddr}, {Addr: outsideAddr}}
}

func (s *surroundings) Poll(_ context.Context, p converge.Peer, _ wire.Domain) (fetch.SOAResult, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return fetch.SOAResult{Serial: s.serials[p.Addr]}, nil
}

type serials struct{ member, outside uint32 }

func (s *surroundings) setSerials(to serials) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.serials = map[netip.AddrPort]uint32{memberAddr: to.member, outsideAddr: to.outside}
}

// startPrimary returns a primary that serves one zone with serial 10, and watches it on both servers.
func (s *surroundings) startPrimary(t *testing.T) (pr *Primary, apex wire.Domain) {
	cfg := config.Default()
	cfg.Fleet.Servers = []config.Member{{Name: "ns2", Address: memberAddr}}
	cfg.Transfer.Notify = s.Watched("")
	pr = newPrimary(t, cfg, t.TempDir())
	pr.Members = s
	pr.watcher = converge.New(converge.Options{Peers: s})
	file := filepath.Join(t.TempDir(), "a.test.zone")
	if err := os.WriteFile(file, []byte("@ 60 SOA a b 10 1 1 1 1\n@ 60 NS ns.example.\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	z := zonedir.ReadFile(file).Zone
	pr.Publisher.Publish([]publish.Change{{Apex: z.Domain(), Zone: z}})
	go pr.watcher.Run(t.Context())
	pr.watcher.Published(z.Domain(), z.Serial())
	return pr, z.Domain()
}

// Regression: a thawed primary believed the reports that had waited in its socket, and passed its successor's serial.
func TestSuccessorsSerialIsNotPassed(t *testing.T) {
	const behind, near, far = 9, 15, 10 + publish.TakeoverLead
	const soon, late = 20 * time.Second, time.Hour
	for _, c := range []struct {
		name        string
		first, then serials
		after       time.Duration
		passes      bool
	}{
		{"a member has jumped", serials{behind, behind}, serials{far, behind}, late, false},
		{"both have jumped", serials{behind, behind}, serials{far, far + 1}, late, false},
		{"an outside secondary has just jumped", serials{behind, behind}, serials{behind, far}, soon, false},
		{"the same, and a member was first seen ahead", serials{far, behind}, serials{far, far}, soon, false},
		{"an outside secondary jumped long ago", serials{behind, behind}, serials{near, far}, late, true},
		{"an outside secondary has another provider's serial", serials{behind, far}, serials{behind, far}, soon, true},
		{"a new member has that serial too", serials{far, far}, serials{far, far}, soon, true},
		{"both are a little ahead", serials{behind, behind}, serials{near, near}, soon, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &surroundings{}
				s.setSerials(c.first)
				pr, apex := s.startPrimary(t)
				time.Sleep(time.Second)
				s.setSerials(c.then)
				time.Sleep(c.after)
				want := max(c.then.member, c.then.outside)
				if serial, passes := pr.NewerSerial(apex); passes != c.passes || (passes && serial != want) {
					t.Errorf("NewerSerial() = %d, %t, want %d, %t", serial, passes, want, c.passes)
				}
			})
		})
	}
}
