package refresh

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"geodns/internal/transfer/fetch"
	"geodns/internal/wire"
)

// Regression test: one primary announced a version that it could not supply yet. The other, still
// on the old version, confirmed the copy for a whole refresh interval.
func TestOneFailure(t *testing.T) {
	run(t, func(t *testing.T) {
		h := newHouse(t, Options{})
		a, b := h.server(1, 5), h.server(2, 5)
		h.copies[string(apex)] = version(apex, 5)
		h.SetZones([]Zone{{Apex: apex, Primaries: primariesOf(a, b)}})
		h.start()
		h.sleep(10 * time.Second)
		h.change(func() {
			a.serial, a.broken = 6, &fetch.Error{Cause: fetch.Broken, From: a.addr, Apex: apex, Problem: "broke off"}
		})
		six := uint32(6)
		h.Notified(apex, a.addr.Addr(), &six)
		h.sleep(5 * time.Second)
		if st := h.state(apex); !st.Behind || st.SeenSerial != 6 || st.Serial != 5 {
			t.Errorf("%+v", st)
		}
		h.change(func() { a.broken = nil })
		h.sleep(retryTime * time.Second)
		if st := h.state(apex); st.Behind || st.Serial != 6 {
			t.Errorf("after the time for a retry: %+v", st)
		}
	})
}

// Regression test: one primary announced serial 7, and a downstream primary announced 6 just after.
// Serial 7 was forgotten for a whole refresh interval.
func TestTwoNotifies(t *testing.T) {
	run(t, func(t *testing.T) {
		h := newHouse(t, Options{})
		a, b := h.server(1, 5), h.server(2, 5)
		h.copies[string(apex)] = version(apex, 5)
		h.SetZones([]Zone{{Apex: apex, Primaries: primariesOf(a, b)}})
		h.start()
		h.sleep(10 * time.Second)
		if err := h.Retransfer(apex, false); err != nil { // so that the next round has to wait
			t.Fatal(err)
		}
		h.sleep(time.Millisecond)
		seven, six := uint32(7), uint32(6)
		h.change(func() { a.serial, b.serial = 7, 6 })
		h.Notified(apex, a.addr.Addr(), &seven)
		h.sleep(20 * time.Millisecond)
		h.Notified(apex, b.addr.Addr(), &six)
		h.sleep(time.Second)
		if st := h.state(apex); st.Serial != 7 {
			t.Errorf("%+v", st)
		}
	})
}

// Regression test: a zone removed while its copy was being installed was served forever.
func TestRemovedDuringInstall(t *testing.T) {
	run(t, func(t *testing.T) {
		h, _ := one(t)
		begun, goOn := make(chan bool), make(chan bool)
		h.refuse = func([]byte, *fetch.Result) error {
			begun <- true
			<-goOn
			return nil
		}
		h.start()
		<-begun
		go close(goOn)
		h.SetZones(nil)
		h.wantEvents("install example.") // no further events
		synctest.Wait()
		h.wantEvents()
	})
}

// TestAnyOrder applies events to two zones in random order. Afterwards, each configured zone must
// follow its primaries as if newly added, and removed zones must be gone.
func TestAnyOrder(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		acts := rapid.SliceOfN(rapid.SampledFrom([]string{
			"first", "second", "both", "none", "other primary", "die", "return", "break", "newer", "older", "notify", "notify late",
			"retransfer", "full", "moment", "retry", "refresh", "expire", "restart",
		}), 1, 25).Draw(rt, "acts")
		who := rapid.SliceOfN(rapid.IntRange(0, 1), len(acts), len(acts)).Draw(rt, "who")
		if text := inOrder(t, acts, who); text != "" {
			rt.Fatal(text)
		}
	})
}

func inOrder(t *testing.T, acts []string, who []int) (wrong string) {
	run(t, func(t *testing.T) {
		h := newHouse(t, Options{})
		servers := []*server{h.server(1, 100), h.server(2, 100)}
		zones := []Zone{{Apex: apexOf("a"), Primaries: primariesOf(servers...)}, {Apex: apexOf("b"), Primaries: primariesOf(servers...)}}
		var wanted []Zone
		set := func(list ...Zone) {
			wanted = list
			h.SetZones(list)
			h.change(func() {
				for _, z := range zones {
					name := string(z.Apex)
					if !contains(list, name) { // mimic the caller of SetZones
						delete(h.copies, name)
						delete(h.silent, name)
						delete(h.timers, name)
					}
				}
			})
		}
		stop := h.begun()
		for i, act := range acts {
			s, z := servers[who[i]], zones[who[i]]
			switch act {
			case "first", "second":
				set(zones[len(act)%2])
			case "both":
				set(zones...)
			case "none":
				set()
			case "other primary":
				zones[0].Primaries = primariesOf(s)
				set(zones...)
			case "die":
				h.change(func() { s.dead = true })
			case "return":
				h.change(func() { s.dead, s.broken = false, nil })
			case "break":
				h.change(func() { s.broken = &fetch.Error{Cause: fetch.Broken, From: s.addr, Apex: z.Apex, Problem: "broke off"} })
			case "newer":
				h.change(func() { s.serial += 10 })
			case "older":
				h.change(func() { s.serial -= 7 })
			case "notify", "notify late":
				serial := s.serial
				if act == "notify late" {
					serial--
				}
				h.Notified(z.Apex, s.addr.Addr(), &serial)
			case "retransfer", "full":
				_ = h.Retransfer(z.Apex, act == "full") // the zone may have been removed
			case "moment":
				h.sleep(50 * time.Millisecond)
			case "retry":
				h.sleep(retryTime * time.Second)
			case "refresh":
				h.sleep(refreshTime * time.Second)
			case "expire":
				h.sleep(expireTime * time.Second)
			case "restart":
				stop()
				h.change(func() { h.silent = map[string]bool{} })
				h.Refresher = New(h.o)
				h.SetZones(wanted)
				stop = h.begun()
			}
		}
		// The first primary announces a new highest serial but cannot supply it at first. The other
		// primary does not have it.
		if len(zones[0].Primaries) == 1 {
			zones[0].Primaries = primariesOf(servers...)
			set(slices.DeleteFunc(slices.Clone(zones), func(z Zone) bool { return !contains(wanted, string(z.Apex)) })...)
		}
		newest := uint32(1000)
		h.change(func() {
			servers[0].dead, servers[0].serial, servers[0].broken = false, newest, &fetch.Error{Cause: fetch.Broken, From: servers[0].addr, Apex: apex, Problem: "broke off"}
			servers[1].dead, servers[1].broken = false, nil
		})
		for _, z := range wanted {
			h.Notified(z.Apex, servers[0].addr.Addr(), &newest)
		}
		h.sleep(10 * time.Second)
		h.change(func() { servers[0].broken = nil })
		h.sleep(retryTime * time.Second)
		for _, z := range zones {
			name := string(z.Apex)
			served := h.copies[name] != nil && !h.silent[name]
			switch {
			case served != contains(wanted, name):
				wrong = wire.NameString(z.Apex) + " is served, though it was removed, or the other way round"
			case served && (h.state(z.Apex).Serial != newest || h.copies[name].Serial() != newest || h.state(z.Apex).Behind || h.state(z.Apex).Expired):
				wrong = wire.NameString(z.Apex) + " is old"
			}
		}
		stop()
	})
	return wrong
}

func contains(list []Zone, apex string) bool {
	for _, z := range list {
		if string(z.Apex) == apex {
			return true
		}
	}
	return false
}
