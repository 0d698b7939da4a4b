package fleet

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"

	"geodns/internal/base/handover"
	"geodns/internal/config"
	"geodns/internal/health"
	"geodns/tests/harness/suite"
)

// simulate runs a test in fake time, in which sleeping is exact and costs nothing.
func simulate(t *testing.T, test func(*testing.T, *network)) {
	synctest.Test(t, func(t *testing.T) { test(t, newNetwork(t)) })
}

type fixedSummary Summary

func (s fixedSummary) FleetSummary() Summary { return Summary(s) }

func TestVerdictsAreCountedBySite(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		ns := n.fleet("aabbbc")
		ns[1].wantServers(7, 5, 0, "at rest")
		before := 0
		ns[1].with(func() { before = ns[1].counted })
		for _, i := range []int{2, 3, 4} {
			ns[i].set(true, 7)
		}
		time.Sleep(2 * reportGap)
		want := health.Tally{Here: health.Count{Down: 1}, Sites: health.Count{Up: 1, Down: 1}, Servers: health.Count{Up: 2, Down: 3}}
		if got := ns[1].voter.tally(7); got != want {
			t.Errorf("tally %+v, want %+v", got, want)
		}
		if got := fmt.Sprint(ns[1].Fleet.Ballots(7)); got != "[{ns2 a down} {ns3 b down} {ns4 b down} {ns5 b up} {ns6 c up}]" {
			t.Errorf("Ballots(7) = %s, want ns2 to ns4 down, then ns5 and ns6 up, each with its site", got)
		}
		time.Sleep(time.Minute)
		ns[1].with(func() {
			if got := ns[1].counted - before; got > 3 {
				t.Errorf("three changes caused %d recounts", got)
			}
		})

		ns[1].Reconfigure(ns[1].o.Config, "c")
		time.Sleep(2 * time.Second)
		got, other := ns[1].voter.tally(7), ns[6].voter.tally(7)
		want = got
		want.Before = 5 // the neighbour's name sorts last
		if got.Here != (health.Count{Up: 1}) || other != want {
			t.Errorf("after moving to site c: %+v there and %+v at its neighbour", got, other)
		}
	})
}

func TestNewSiteArrivesWithoutGossip(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		ns := n.fleet("ab")
		ns[1].locked(func() { ns[1].o.Site = "b" })
		time.Sleep(2 * reportEvery)
		if site, here := ns[2].server("ns1").Site, ns[2].voter.tally(7).Here; site != "b" || here != (health.Count{Up: 1}) {
			t.Errorf("after ns1 moved to its site, ns2 lists it at %q and counts %+v there, want b and one vote for up", site, here)
		}
	})
}

func TestPartitionHeals(t *testing.T) {
	suite.Slow(t)
	for _, length := range []time.Duration{time.Minute, 10 * time.Minute, 2 * time.Hour} {
		t.Run(length.String(), func(t *testing.T) {
			suite.Extra.Case(t, length < time.Hour)
			simulate(t, func(t *testing.T, n *network) {
				ns := n.fleet("abc")
				n.drop(func(from, to int) bool { return from == 3 || to == 3 })
				time.Sleep(heardFor - reportEvery - time.Millisecond)
				ns[3].wantServers(1, 2, 0, "after a lost report")
				time.Sleep(reportEvery + 2*time.Millisecond)
				ns[3].wantServers(1, 0, 0, "cut off")
				ns[1].wantServers(1, 1, 0, "without ns3")
				time.Sleep(length)
				n.drop(func(int, int) bool { return false })
				time.Sleep(reportEvery + reportGap)
				ns[3].wantServers(1, 2, 0, "healed")
				ns[2].wantServers(1, 2, 0, "healed")
				time.Sleep(6 * joinEvery)
				if got := ns[3].engine.NumMembers(); got != 3 || ns[1].logged("fleet-peer-silent") != 1 {
					t.Errorf("the engine has %d members; log:\n%s", got, &ns[1].log)
				}
			})
		})
	}
}

func TestTallyShowsOneWayPartition(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		ns := n.fleet("abc")
		ns[2].set(true, 7)
		for _, cut := range []bool{false, true, false} {
			n.drop(func(from, _ int) bool { return cut && from == 1 })
			time.Sleep(heardFor + 2*reportEvery)
			ns[1].wantServers(7, 1, 1, "while ns1 hears the others")
			if down, up := ns[1].voter.tally(7), ns[1].voter.tally(8); down.OneWay != cut || up.OneWay {
				t.Errorf("cut: %t; tallies %+v and %+v, want OneWay only for the target that is down, and only while cut", cut, down, up)
			}
		}
	})
}

func TestStatusShowsWhoHearsWhom(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		ns := n.fleet("abc")
		summary := Summary{Queries: 5, Zones: 6, Serials: 1 << 63, Geography: "built in", Isolated: true, Down: 2}
		ns[2].Summarize(fixedSummary(summary))
		n.drop(func(from, to int) bool { return from == 1 && to == 2 })
		time.Sleep(5 * time.Second)
		got := ns[1].server("ns2")
		want := Server{Name: "ns2", Site: "b", Release: "v1", Address: hostAddress(2), Heard: true, LastHeard: got.LastHeard, Summary: summary}
		if !reflect.DeepEqual(got, want) || !ns[2].server("ns1").Relayed || !ns[1].server("ns3").HearsUs {
			t.Errorf("got  %+v\nwant %+v", got, want)
		}

		cfg := ns[1].o.Config
		cfg.Join = []string{hostAddress(1).String(), hostAddress(3).String(), hostAddress(9).String()}
		ns[1].Reconfigure(cfg, "a")
		ns[3].Close()
		time.Sleep(2 * joinEvery)
		if s := ns[1].Status(); !slices.Equal(s.Unreached, cfg.Join[2:]) || len(s.Servers) != 3 {
			t.Errorf("status = %+v, want 3 servers, and %q unreached", s, cfg.Join[2:])
		}
		time.Sleep(time.Minute) // until the engines have dropped it
		for _, h := range ns[1:3] {
			h.locked(func() { h.named["ns3"].found, h.named["ns3"].LastHeard = time.Now().Add(-forgetAfter), time.Time{} })
		}
		time.Sleep(2 * joinEvery)
		if ns[1].server("ns3").Name == "" || ns[2].server("ns3").Name != "" {
			t.Error("after a day, only a server that lists ns3 in join must remember it")
		}
		cfg.Join = nil
		if ns[1].Reconfigure(cfg, "a"); ns[1].server("ns3").Name != "" {
			t.Error("a silent server that is removed from join is still listed")
		}
	})
}

func TestRostersDifferAndChange(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		ns := n.fleet("abc")
		var scattered []health.TargetID
		for _, i := range rand.New(rand.NewPCG(1, 1)).Perm(10_000)[:5000] {
			scattered = append(scattered, health.TargetID(i+51))
		}
		ns[2].with(func() { ns[2].voter.roster = targetIDs(50, 10_050) })
		ns[2].set(true, scattered...)
		for range 50 {
			time.Sleep(50 * time.Millisecond)
			if c := ns[1].voter.tally(60).Servers; c.Up+c.Down != 2 {
				t.Fatalf("a target in both rosters lost a vote: %+v", c)
			}
		}
		ns[1].wantServers(1, 1, 0, "removed from one roster")
		for _, id := range scattered {
			if ns[3].voter.tally(id).Servers.Down != 1 {
				t.Fatalf("tally of target %d = %+v, want one server that reports it down", id, ns[3].voter.tally(id))
			}
		}
		ns[2].with(func() { ns[2].voter.roster = nil })
		time.Sleep(rosterGap / 2)
		ns[1].with(func() {
			if ns[1].downs != 5000 {
				t.Errorf("%d verdicts are down, want the roster unchanged", ns[1].downs)
			}
		})
		time.Sleep(rosterGap)
		ns[1].wantServers(scattered[0], 0, 0, "with an empty roster")
	})
}

func TestRestartHasVotesAtOnce(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		ns := n.fleet("abc")
		ns[3].Close()
		again := n.open(3, "c")
		again.set(true, 1)
		again.start(nil).wantServers(1, 2, 0, "when Start returns")
		time.Sleep(2 * time.Second)
		ns[2].wantServers(1, 1, 1, "after the restart")

		began := time.Now()
		n.open(4, "d", func(o *Options) { o.Config.Join = []string{hostAddress(9).String()} }).start(nil)
		if took := time.Since(began); took > startWait+reportGap {
			t.Errorf("without peers, Start took %v", took)
		}
	})
}

func TestUpgradeLosesNoVote(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		ns := n.fleet("abc")
		ns[2].set(true, 1)
		ns[2].Share("t", map[string][]byte{"\xff": {1}})
		time.Sleep(time.Second)
		var sockets handover.Sockets
		defer sockets.Close()
		text, _ := json.Marshal(ns[1].Pause(&sockets))
		// The first successor fails, and the second one starts from the same state.
		for _, release := range []string{"broken", "v2"} {
			time.Sleep(upgradeLasts / 3)
			ns[1].wantServers(1, 1, 1, "paused")
			ns[3].wantServers(1, 1, 1, "while ns1 is paused")
			var saved Saved
			if err := json.Unmarshal(text, &saved); err != nil {
				t.Fatal(err)
			}
			next, began := n.open(1, "a", func(o *Options) { o.Release = release }), time.Now()
			if next.start(&saved); time.Since(began) > 0 || len(next.Shared("t")["\xff"]) != 1 {
				t.Errorf("Start after an upgrade took %v, with the shared values %v; want no wait, and the earlier value", time.Since(began), next.Shared("t"))
			}
			for range 40 {
				next.wantServers(1, 1, 1, "in the new process")
				ns[3].wantServers(1, 1, 1, "after the upgrade of ns1")
				time.Sleep(100 * time.Millisecond)
			}
			if got := ns[3].server("ns1"); got.Release != release || time.Since(got.LastHeard) > reportEvery {
				t.Errorf("%+v, want release %s", got, release)
			}
			next.Pause(&sockets)
		}
	})
}

func TestRenamedServerIsListedOnce(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		ns := n.fleet("ab")
		var sockets handover.Sockets
		defer sockets.Close()
		saved := ns[2].Pause(&sockets)
		n.open(2, "b", func(o *Options) { o.Name = "new" }).start(saved)
		time.Sleep(upgradeLasts + 2*joinEvery)
		if ns[1].wantServers(1, 1, 0, "renamed"); len(ns[1].Status().Servers) != 2 {
			t.Errorf("status after a rename = %+v, want 2 servers", ns[1].Status())
		}
	})
}

func TestKeysRotateWithoutSilence(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		ns := n.fleet("abc")
		for _, letters := range []string{"ab", "ba", "b"} {
			for _, h := range ns[1:] {
				h.Reconfigure(config.Fleet{Keys: testKeys(t, letters)}, h.o.Site)
				time.Sleep(2 * heardFor)
			}
		}
		ns[1].Reconfigure(config.Fleet{}, "") // the section was removed, which takes a restart
		time.Sleep(2 * heardFor)
		for _, h := range ns[1:] {
			if h.wantServers(1, 2, 0, "rotated"); h.logged("fleet-peer-silent")+h.logged("fleet-wrong-key") > 0 {
				t.Error(&h.log)
			}
		}

		old := n.open(4, "d").start(nil)
		time.Sleep(50 * time.Second)
		for _, h := range []*host{ns[1], old} {
			if p := h.Status().Problems; h.logged("fleet-wrong-key") != 1 || len(p) != 1 || !strings.Contains(p[0].Remedy, "fleet.key-file") {
				t.Errorf("ns%d with the old key: %q\n%s", h.number, p, &h.log)
			} else if _, err := netip.ParseAddrPort(p[0].Peer); err != nil {
				t.Errorf("ns%d reports the wrong key from %q, want the sender's address and port", h.number, p[0].Peer)
			}
		}
		ns[1].wantServers(1, 2, 0, "with a stranger")
		old.wantServers(1, 0, 0, "with the old key")
	})
}

func TestDuplicateNameVotesOnce(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		ns := n.fleet("abc")
		twin := n.open(4, "d", func(o *Options) { o.Name = "ns2" })
		twin.set(true, 1)
		twin.start(nil)
		time.Sleep(50 * time.Second)
		ns[1].wantServers(1, 2, 0, "with a duplicate")
		if got := ns[1].server("ns2"); got.Address != hostAddress(2) || got.Duplicate != hostAddress(4) || twin.server("ns2").Duplicate != hostAddress(2) ||
			ns[1].logged("fleet-duplicate-name") != 1 || twin.logged("fleet-duplicate-name") != 1 {
			t.Errorf("ns1 lists ns2 as %+v, want the first address with the twin's as a duplicate, and one warning in each log:\n%s\n%s", got, &ns[1].log, &twin.log)
		}
		ns[2].Close() // it was a move to a new address
		time.Sleep(2 * time.Minute)
		ns[1].wantServers(1, 1, 1, "after the move")
		if s := ns[1].Status(); len(s.Problems) > 0 || ns[1].server("ns2").Duplicate.IsValid() {
			t.Errorf("status after the move = %+v, want no duplicate and no problem", s)
		}
	})
}

// future is the delegate of a release that no longer speaks this format.
type future struct{ delegate }

func (future) NodeMeta(int) []byte { return []byte{format + 2} }

func TestUnreadablePeerAbstains(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		ns, h := n.fleet("ab"), n.open(3, "c")
		c := memberlist.DefaultLANConfig()
		c.Name, c.Transport, c.Keyring, c.Delegate, c.LogOutput = "ns3", h.transport, h.keyring, future{delegate{h.Fleet}}, h
		var err error
		if h.engine, err = memberlist.Create(c); err != nil {
			t.Fatal(err)
		}
		h.transport.start()
		if err := h.join(hostAddress(1)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(30 * time.Second)
		if ns[1].wantServers(1, 1, 0, "with a later release"); !ns[1].server("ns3").Unreadable || ns[1].logged("fleet-format-unknown") != 1 {
			t.Errorf("status = %+v, want ns3 unreadable, and one fleet-format-unknown in the log:\n%s", ns[1].Status(), &ns[1].log)
		}
	})
}

func TestJunkHarmsNothing(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		ns, r := n.fleet("ab"), rand.NewChaCha8([32]byte{})
		for i := range 500 {
			data := make([]byte, i)
			_, _ = r.Read(data)
			ns[1].inbox <- packet{data, hostAddress(9)}
		}
		connect := func(from int, data []byte) (taken int) {
			near, far := net.Pipe()
			t.Cleanup(func() { _ = near.Close() })
			ns[1].accepts <- fakeConn{far, hostAddress(from)}
			taken, _ = near.Write(data)
			return taken
		}
		// This announces 16 MiB of encrypted data.
		if taken := connect(8, append([]byte{10, 1, 0, 0, 0, 1}, make([]byte, 2*maxStream-1)...)); taken != maxStream {
			t.Errorf("%d bytes were read from one connection, want %d", taken, maxStream)
		}
		open := map[int]int{}
		for i := range 100 {
			open[10+i/10] += connect(10+i/10, []byte{10})
		}
		if open[10] != maxPerClient || open[13] != maxPerClient || open[14] != 0 {
			t.Errorf("open connections by client: %v", open)
		}
		time.Sleep(10 * time.Second)
		if connect(10, []byte{10}) != 1 {
			t.Error("idle connections still count")
		}
		ns[1].wantServers(1, 1, 0, "after junk")
		if s := ns[1].Status(); s.Rejected < 500 || ns[1].logged("fleet-junk") != 1 || ns[1].logged("fleet-connection-refused") != 1 || ns[1].logged("fleet-peer-silent") > 0 {
			t.Errorf("status after junk = %+v, want at least 500 rejected, each kind logged once, and no silent peer:\n%s", s, &ns[1].log)
		}
	})
}

// The engine does not authenticate the byte that gives the encryption version, and panics if it is wrong.
func TestDamagedVersionIsJunk(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		ns := n.fleet("ab")
		block, _ := aes.NewCipher(n.keys[0].Reveal())
		gcm, _ := cipher.NewGCM(block)
		seal := func(header ...byte) []byte {
			start := make([]byte, 1+gcm.NonceSize()) // the version is zero
			return slices.Concat(header, start, gcm.Seal(nil, start[1:], bytes.Repeat([]byte{200}, 20), header))
		}
		ns[1].inbox <- packet{seal(), hostAddress(9)}
		near, far := net.Pipe()
		defer near.Close()
		ns[1].accepts <- fakeConn{far, hostAddress(9)}
		for _, b := range seal(10, 0, 0, 0, byte(len(seal()))) {
			_, _ = near.Write([]byte{b})
		}
		time.Sleep(10 * time.Second)
		if ns[1].wantServers(1, 1, 0, "after damaged messages"); ns[1].Status().Rejected != 2 || ns[1].logged("fleet-junk") != 1 {
			t.Errorf("status after two damaged messages = %+v, want 2 rejected, and one fleet-junk in the log:\n%s", ns[1].Status(), &ns[1].log)
		}
	})
}

// The engine announces a server only once, so one that it still lists must not be forgotten.
func TestServerRemovedFromJoinWhileSilentIsHeardAgain(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		ns := n.fleet("abc")
		n.drop(func(from, to int) bool { return from == 1 && to == 3 })
		time.Sleep(heardFor + reportEvery)
		ns[3].Reconfigure(config.Fleet{Keys: n.keys, Join: []string{hostAddress(2).String()}}, "c")
		n.drop(func(int, int) bool { return false })
		time.Sleep(2 * joinEvery)
		ns[3].wantServers(1, 2, 0, "healed")

		ns[2].Close()
		time.Sleep(heardFor + reportEvery)
		ns[3].Reconfigure(config.Fleet{Keys: n.keys}, "c")
		time.Sleep(time.Minute)
		if list := ns[3].Status().Servers; len(list) != 2 {
			t.Errorf("a server that was retired right after it stopped is still listed: %+v", list)
		}
	})
}

// Regression: a member that was removed from fleet.servers before its stop was reported as missing for a day.
func TestServerRemovedBeforeItsStop(t *testing.T) {
	for self, want := range map[string]int{"ns2": 1, "": 2} {
		simulate(t, func(t *testing.T, n *network) {
			removed := n.open(1, "a").start(nil)
			stays := n.open(2, "b", func(o *Options) { o.Config.Self = self }).start(nil)
			time.Sleep(2 * joinEvery)
			stays.Reconfigure(config.Fleet{Keys: n.keys}, "b")
			time.Sleep(2 * joinEvery)
			removed.Close()
			time.Sleep(2 * time.Minute)
			if list := stays.Status().Servers; len(list) != want {
				t.Errorf("with the name %q in fleet.servers, the status lists %+v, want %d servers", self, list, want)
			}
		})
	}
}

func TestOldPacketsAreDropped(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		ns := n.fleet("ab")
		ns[2].Close()
		last := message{name: "ns2", boot: ns[2].boot, sequence: ns[2].sequence, roster: ns[2].Fleet.roster.hash}
		older, otherBoot := last, last
		older.sequence--
		otherBoot.boot, otherBoot.sequence = last.boot+1, last.sequence+1
		for _, m := range []message{older, otherBoot} {
			m.fill([]health.State{health.Down})
			delegate{ns[1].Fleet}.NotifyMsg(m.encode())
		}
		time.Sleep(reportGap)
		ns[1].wantServers(1, 1, 0, "after old packets")
		last.fill([]health.State{health.Up})
		for range 5 {
			time.Sleep(time.Second)
			delegate{ns[1].Fleet}.NotifyMsg(last.encode())
		}
		time.Sleep(reportGap)
		ns[1].wantServers(1, 0, 0, "while the last packet is replayed")
	})
}

func TestSharedValuesArePagedAndExpire(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		ns, values := n.fleet("ab"), map[string][]byte{"too long": make([]byte, MaxSharedSize)}
		for i := range 500 {
			values[fmt.Sprint(i)] = bytes.Repeat([]byte{byte(i)}, i)
		}
		ns[2].Share("loads", values)
		ns[2].Share("other", map[string][]byte{"1": {9}})
		time.Sleep(sharedFor - time.Second)
		got := ns[1].Shared("loads")
		for key, list := range got {
			if len(list) != 1 || list[0].Server != "ns2" || !bytes.Equal(list[0].Value, values[key]) {
				t.Fatalf("shared values of %s = %+v, want only %v from ns2", key, list, values[key])
			}
		}
		time.Sleep(2 * time.Second)
		if later := ns[1].Shared("loads"); len(got) != 500 || len(later) > 0 {
			t.Errorf("%d shared values arrived, and %d remain after they expired; want 500 and 0", len(got), len(later))
		}
	})
}

func TestOpen(t *testing.T) {
	none, err := Open(Options{}, nil)
	if none != nil || err != nil || none.Start(t.Context(), time.Second, none.Pause(nil)) != nil || none.Status().Servers != nil || none.Shared("t") != nil {
		t.Errorf("Open without a fleet = %v, %v, want a nil Fleet whose methods do nothing", none, err)
	}
	if _, err = Open(Options{Config: config.Fleet{Listen: netip.MustParseAddrPort("127.0.0.1:0")}}, nil); err == nil {
		t.Error("a fleet opened without a key")
	}
}
