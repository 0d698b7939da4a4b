package daemon

import (
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/control"
	"geodns/internal/steer"
	"geodns/internal/steer/monitor"
	"geodns/internal/zonestore"
	"geodns/tests/harness"
)

const restartZone = `$TTL 300
@ SOA ns1 hostmaster 1 60 60 60 60
@ NS ns1
ns1 A 192.0.2.53
lon._site TXT "v=site1; net=127.77.1.0/24; at=51.51,-0.13"
nyc._site TXT "v=site1; net=127.77.2.0/24; at=40.71,-74.01"
ams._site TXT "v=site1; net=127.77.3.0/24; at=52.37,4.90; capacity=1"
web._check TXT "v=check2; type=tcp; port=PORT; every=600ms; timeout=600ms; fall=1; rise=1"
ramp A 127.77.1.1
ramp A 127.77.2.1
ramp._steer TXT "v=steer2; policy=nearest; ramp=1h; check=web"
back A 127.77.1.1
back A 127.77.2.1
back._steer TXT "v=steer2; policy=failover; order=lon,nyc; failback=10m; check=web"
ttl A 127.77.1.1
ttl A 127.77.2.1
ttl._steer TXT "v=steer2; ttl=30-300; check=web"
hold A 127.77.1.2
hold A 127.77.1.3
hold._steer TXT "v=steer2; empty=hold; check=web"
full A 127.77.2.1
full A 127.77.3.1
full._steer TXT "v=steer2; policy=nearest; check=none"
`

// Regression: a restart lost all steering state. Recovering and overloaded sites got all their
// clients at once, the failback=10m timer restarted, flapping nodes returned immediately, TTLs were
// no longer shortened after a health change, and empty=hold forgot its last answer.
func TestRestartChangesNoAnswer(t *testing.T) {
	at, port := harness.FreePort(t), fmt.Sprint(harness.FreePort(t).Port())
	p := &inProcess{dir: t.TempDir()}
	for _, sub := range []string{"zones", "store"} {
		if err := os.Mkdir(filepath.Join(p.dir, sub), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for name, text := range map[string]string{
		"zones/s.example.zone": strings.ReplaceAll(restartZone, "PORT", port),
		"geodns.yaml":          fmt.Sprintf("listen: [%q]\nwatch: off\nhttp: \"\"\ncontrol: control.sock\nstore: store/geodns.db\nprobe-allow: [127.0.0.0/8]\n", at),
	} {
		if err := os.WriteFile(filepath.Join(p.dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	listeners := map[string]net.Listener{}
	lives := func(node string, does bool) {
		t.Helper()
		if !does {
			_ = listeners[node].Close()
			return
		}
		l, err := net.Listen("tcp", node+":"+port)
		if err != nil {
			t.Fatal(err)
		}
		listeners[node] = l
		t.Cleanup(func() { _ = l.Close() })
	}
	status := func() control.Nodes {
		t.Helper()
		st, err := control.NewClient(filepath.Join(p.dir, "control.sock")).Status(t.Context(), true)
		if err != nil {
			t.Fatal(err)
		}
		return st.Nodes
	}
	await := func(what string, ok func() bool) {
		t.Helper()
		if !harness.Within(harness.Patience, 5*time.Millisecond, ok) {
			t.Fatalf("timed out after %v waiting until %s; status: %+v", harness.Patience, what, status())
		}
	}
	turns := func(node, state string) {
		t.Helper()
		lives(node, state == "up")
		await(node+" is "+state, func() bool {
			return slices.ContainsFunc(status().Targets, func(x control.Target) bool { return x.Address == node && x.Verdict == state })
		})
	}
	answer := func(name string) string {
		t.Helper()
		reply, _, err := (&dns.Client{Timeout: harness.Patience}).Exchange(new(dns.Msg).SetQuestion(name+".s.example.", dns.TypeA), at.String())
		if err != nil {
			t.Fatal(err)
		}
		var list []string
		for _, rr := range reply.Answer {
			list = append(list, fmt.Sprint(rr.(*dns.A).A, " for ", rr.Header().Ttl))
		}
		slices.Sort(list)
		return strings.Join(list, ", ")
	}
	view := func() map[string]string {
		n := status()
		v := map[string]string{"back": answer("back"), "ttl": answer("ttl"), "hold": answer("hold")}
		for _, x := range n.Ramps {
			v["ramp "+x.Site] = x.Until.Round(time.Millisecond).String()
		}
		for _, x := range n.Sides {
			v["back"] += " until " + x.Back.Round(time.Millisecond).String()
		}
		for _, x := range n.Loads {
			v["spill"] = fmt.Sprint(x.Spill)
		}
		list, _ := p.d.probes.Targets(0)
		for _, x := range list {
			v["damping of "+x.Addr.String()] = fmt.Sprint(x.Judged.Damping)
		}
		return v
	}
	start := func() {
		t.Helper()
		if err := p.start(); err != nil {
			t.Fatal(err)
		}
	}

	for _, node := range []string{"127.77.1.1", "127.77.2.1", "127.77.1.3"} {
		lives(node, true)
	}
	start()
	defer func() { p.stop() }()
	p.d.Conditions.JudgeLoads(time.Now())
	for range 100 {
		answer("full")
	}
	p.d.Conditions.JudgeLoads(time.Now().Add(10 * time.Second))
	time.Sleep(1500 * time.Millisecond) // so that 127.77.1.2 is marked down well before the next change
	await("127.77.1.3 has passed a probe since", func() bool {
		list, _ := p.d.probes.Targets(0)
		return slices.ContainsFunc(list, func(x monitor.Target) bool { return x.Addr.String() == "127.77.1.3" && x.Judged.Successes >= 3 })
	})
	turns("127.77.1.3", "down")
	turns("127.77.1.1", "down")
	// The status shows a verdict before the answers follow, and a failover first wants proof from a new probe.
	await("back has failed over", func() bool { return answer("back") == "127.77.2.1 for 30" })
	turns("127.77.1.1", "up")
	await("127.77.1.1 is back in the answers", func() bool { return strings.Contains(answer("ttl"), "127.77.1.1") })

	before := view()
	for what, want := range map[string]string{"hold": "127.77.1.3 for 30", "ttl": "127.77.1.1 for 30, 127.77.2.1 for 30", "damping of 127.77.1.1": "1"} {
		if before[what] != want {
			t.Errorf("%s: %s, want %s", what, before[what], want)
		}
	}
	if !strings.HasPrefix(before["back"], "127.77.2.1 for 30 until 2") || before["ramp lon"] == "" || before["spill"] == "0" {
		t.Errorf("before the restart: %v, want a failback delay, a ramp and a spill in progress", before)
	}
	await("all is stored", func() bool {
		known, err := p.d.store.State(monitor.New(monitor.Options{})).Load()
		states, _ := p.d.store.DB.Entries()
		return err == nil && len(known.Spill) == 1 && slices.ContainsFunc(known.Zones["s.example."], func(m steer.SavedRule) bool { return m.Back != nil }) &&
			slices.ContainsFunc(states, func(s zonestore.Entry) bool { return !s.Until.IsZero() })
	})
	for _, way := range []struct {
		name string
		end  func()
	}{
		{"killed", p.kill},
		{"ended", p.stop},
		{"ended for longer than verdicts count as new", func() {
			p.stop()
			time.Sleep(3*600*time.Millisecond + time.Millisecond) // three probe intervals
		}},
	} {
		way.end()
		start()
		if after := view(); !maps.Equal(before, after) {
			for what := range before {
				if before[what] != after[what] {
					t.Errorf("%s: %s was %q, and is %q", way.name, what, before[what], after[what])
				}
			}
		}
	}
}
