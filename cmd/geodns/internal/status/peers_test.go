package status

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/control"
)

var peersNow = time.Unix(1_800_000_000, 0).UTC()

// watched returns a status report with one secondary in each state.
func watched(t *testing.T) (p control.Peers) {
	t.Helper()
	data, err := os.ReadFile("testdata/peers.json")
	if err == nil {
		err = json.Unmarshal(data, &p)
	}
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestPeersText(t *testing.T) {
	p := watched(t)
	var out bytes.Buffer
	peersText(term.NewPrinter(&out), &p, peersNow)
	want := `SECONDARY     ZONES  IN SYNC  BEHIND  LAG    LAST TOOK        P50   P99   STATE
192.0.2.1:53  3      1        2       1m30s  0.3s, 1h0m ago   0.1s  2m0s  behind
192.0.2.2:53  3      3        0       -      -                -     -     unresponsive for 2m0s
192.0.2.3:53  3      2        0       -      -                -     -     1 ahead
192.0.2.4:53  3      3        0       -      0.1s, 1m0s ago   0.0s  0.0s  in sync
192.0.2.5:53  1      0        0       -      -                -     -     1 not known yet

192.0.2.1:53:
! a.example.: secondary has serial 4294967295, ours is 5; behind for 1m30s
! b.example.: missing for 3s; it answers ?SERVFAIL
and 2 more zones; --all lists them

192.0.2.2:53:
! no answer from 192.0.2.2:53

192.0.2.3:53:
! a.example.: secondary has serial 9, ours is 5; ahead for 1m0s. The secondary will not transfer the zone until our serial is higher. Unless it was promoted to primary, save its version with dig AXFR +ednsopt=65300, copy what you need into the zone file, then raise the serial here to 10 or more, or force a full transfer on the secondary

192.0.2.5:53:
! a.example.: serial unknown

12 copies are monitored; each is polled at least every 5m0s
`
	if got := strings.Join(strings.Fields(out.String()), " "); got != strings.Join(strings.Fields(want), " ") {
		t.Errorf("peersText prints\n%s\nwant\n%s", &out, want)
	}
	out.Reset()
	peersText(term.NewPrinter(&out), &control.Peers{}, peersNow)
	if !strings.Contains(out.String(), "no secondaries are configured in transfer.notify") {
		t.Errorf("without secondaries, the output is %q; want a hint at transfer.notify", &out)
	}
}

// A secondary that is behind or unresponsive for more than a minute fails the command.
func TestPeersLate(t *testing.T) {
	for _, tt := range []struct {
		peer control.Peer
		want bool
	}{
		{control.Peer{Behind: 1, LagSeconds: 59}, false},
		{control.Peer{Behind: 1, LagSeconds: 61}, true},
		{control.Peer{Silent: peersNow.Add(-59 * time.Second)}, false},
		{control.Peer{Silent: peersNow.Add(-61 * time.Second)}, true},
		{control.Peer{Ahead: 1, Unknown: 1, Error: "x"}, false},
		{control.Peer{Ahead: 1, List: []control.PeerZone{{State: control.PeerAhead, Since: peersNow.Add(-59 * time.Second)}}}, false},
		{control.Peer{Ahead: 1, List: []control.PeerZone{{State: control.PeerAhead, Since: peersNow.Add(-61 * time.Second)}}}, true},
	} {
		if got := peersLate(&control.Peers{Peers: []control.Peer{{}, tt.peer}}, peersNow); got != tt.want {
			t.Errorf("peersLate(%+v) = %v, want %v", tt.peer, got, tt.want)
		}
	}
}

// fakePeers is a fake server that implements only Peers.
type fakePeers struct {
	control.Commands
	peers func(all bool) control.Peers
}

func (p fakePeers) Peers(all bool) control.Peers { return p.peers(all) }

// The command queries the running server and reports problems through its exit code.
func TestPeersCommand(t *testing.T) {
	path := filepath.Join(t.TempDir(), "s")
	state := watched(t)
	state.Peers = state.Peers[3:] // whether the others are late depends on the date
	var asked []bool
	s, err := control.Listen(path, control.Handlers{
		Commands: fakePeers{peers: func(all bool) control.Peers { asked = append(asked, all); return state }},
		Log:      slog.New(slog.DiscardHandler),
	}, nil)
	if err != nil {
		t.Fatal(err)
	}
	s.Serve()
	defer func() { _ = s.Shutdown(t.Context()) }()
	do := func(code int, args ...string) string {
		t.Helper()
		var out, stderr bytes.Buffer
		if got := geodns(append([]string{"status", "--socket", path}, args...), &out, &stderr); got != code {
			t.Errorf("%v: code %d, want %d: %s", args, got, code, &stderr)
		}
		return out.String() + stderr.String()
	}
	if out := do(cli.ExitOK, "--peers"); !strings.Contains(out, "192.0.2.4:53  3") {
		t.Errorf("status --peers lacks the row of 192.0.2.4:\n%s", out)
	}
	state.Peers = append(state.Peers, watched(t).Peers[0])
	if out := do(cli.ExitFailure, "--peers", "--all"); !strings.Contains(out, "secondary has serial 4294967295, ours is 5") {
		t.Errorf("status --peers --all lacks the serials of the lagging zone:\n%s", out)
	}
	var got control.Peers
	if err := json.Unmarshal([]byte(do(cli.ExitFailure, "--peers", "-o", "json")), &got); err != nil || len(got.Peers) != 3 ||
		*got.Peers[2].List[0].Serial != 1<<32-1 {
		t.Errorf("status --peers -o json: error %v, result %+v; want three secondaries, the last with the highest serial", err, got)
	}
	if want := []bool{false, true, false}; !slices.Equal(asked, want) {
		t.Errorf("all: %v, want %v", asked, want)
	}
	if out := do(cli.ExitUsage, "--peers", "--watch"); !strings.Contains(out, "watch -n 1 geodns status --peers") {
		t.Errorf("--peers --watch prints %q, want a hint at watch(1)", out)
	}
}
