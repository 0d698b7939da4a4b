package natidentity

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"geodns/internal/config"
)

// fleetWith returns three members with a key file.
func fleetWith(t testing.TB, keys string) *config.Fleet {
	t.Helper()
	dir := t.TempDir()
	text := "zones: .\nstore: db\nfleet:\n  key-file: k\n  servers:\n"
	for i := 1; i <= 3; i++ {
		text += fmt.Sprintf("    - {name: ns%d, address: 127.0.0.%[1]d, site: s%[1]d}\n", i)
	}
	file := filepath.Join(dir, "geodns.yaml")
	if err := errors.Join(os.WriteFile(file, []byte(text), 0o600), os.WriteFile(filepath.Join(dir, "k"), []byte(keys), 0o600)); err != nil {
		t.Fatal(err)
	}
	c, err := config.Load(file)
	if err != nil {
		t.Fatal(err)
	}
	return &c.Fleet
}

// sent records where packets go.
type sent map[netip.AddrPort][]byte

func (s sent) send(packet []byte, to netip.AddrPort) (int, error) {
	s[to] = packet
	return len(packet), nil
}

func TestCallIsRepeatedOnce(t *testing.T) {
	old, next := config.NewFleetKey(), config.NewFleetKey()
	asker, other := fleetWith(t, old+"\n"+next), fleetWith(t, next+"\n"+old) // during a rotation
	calls, repeats, again := sent{}, sent{}, sent{}
	callAll(asker, call{token: token{7}, kind: original}, calls.send)
	packet := calls[asker.Servers[1].Fleet]
	if !Repeat(other, packet, repeats.send) {
		t.Fatal("a call is rejected, want it repeated")
	}
	for _, m := range asker.Servers {
		if c, ok := open(asker, repeats[m.Fleet]); !ok || c.name != m.Name || c.token != (token{7}) {
			t.Errorf("%s gets %+v, want its name and the token", m.Name, c)
		}
		Repeat(other, repeats[m.Fleet], again.send)
	}
	if Repeat(fleetWith(t, config.NewFleetKey()), packet, again.send) || len(again) > 0 {
		t.Errorf("a repeated call or a call of another fleet causes %d packets, want none", len(again))
	}
}

// Different releases must read each other's calls.
func TestFormat(t *testing.T) {
	f := fleetWith(t, "MDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDE=")
	const want = "52d36f9e65f883a5d5ae7f0f6b619c788ae283f812749b7ff6f0ac5ba470a7c28807000000000000000000000000000000016e7331"
	if got := fmt.Sprintf("%x", call{token: token{7}, kind: repeated, name: "ns1"}.seal(f.Keys[0])); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestAskGivesUp(t *testing.T) {
	f := fleetWith(t, config.NewFleetKey())
	f.Listen = netip.MustParseAddrPort("127.0.0.1:0") // no entry leads there
	for i := range f.Servers {
		f.Servers[i].Fleet = netip.MustParseAddrPort("127.0.0.1:0")
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if name, err := Ask(ctx, f); !errors.Is(err, ErrNoAnswer) {
		t.Errorf("got %q and %v, want %v", name, err, ErrNoAnswer)
	}
}

func FuzzOpen(f *testing.F) {
	fleet := fleetWith(f, config.NewFleetKey())
	valid := call{name: "ns1"}.seal(fleet.Keys[0])
	f.Add(valid)
	f.Add(valid[:nameAt])
	f.Add([]byte{marker})
	f.Fuzz(func(t *testing.T, packet []byte) {
		if c, ok := open(fleet, packet); ok && string(packet) != string(valid) {
			t.Errorf("a changed packet is read as %+v, want it rejected", c)
		}
	})
}
