package conditions

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/health/probe"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// reviseZone changes a.example as a dynamic update does.
func (f *farm) reviseZone(records string) {
	f.t.Helper()
	wanted := programOf(f.t, "a.example.", records+"unused._check TXT \"v=check2; type=http\"\n").Zone()
	old := f.Snapshot().Zones.Get(wanted.Apex())
	change := zone.Diff(old.Zone, wanted)
	z, err := old.Zone.Apply(change)
	if err != nil {
		f.t.Fatal(err)
	}
	p, _ := old.Program().Revise(z, slices.Concat(change.Del, change.Add), steer.Options{})
	if p == nil {
		f.t.Fatal("the change needs a full compilation, want a revision")
	}
	s := snapshot.Steered(p)
	s.Steering.Slots = f.mon.Extend(old.Steering.Slots, p, f.findArrivals(s))
	f.Serve(snapshot.Change{Put: []*snapshot.Served{s}})
	f.mon.Retire(s.Steering.Slots, p.RevisionOf(old.Program()).Retired)
}

// wantSteadyNodes checks the nodes of lb four times a second.
func (f *farm) wantSteadyNodes(seconds int, want string) {
	f.t.Helper()
	for range 4 * seconds {
		f.wantNodes(time.Second/4, "lb", want)
	}
}

func TestComparisonsFollowRevisions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const www, fourth = "www CNAME lb\n", "lb A 192.0.2.4\n"
		f := startFarm(t)
		f.setFaults(faults{"1 www": badGateway, "4": selfSigned})
		web := steerNodes("lb", "check=http") + repeatRecords(32, steerNodes("n#", "check=smtp")) // enough for revisions
		f.serveZone("a.example.", web)
		f.wantNodes(time.Minute, "lb", "1 2 3")
		f.reviseZone(web + www)
		f.wantNodes(time.Minute, "lb", "2 3")
		f.reviseZone(web + www + fourth)
		f.wantNodes(time.Minute, "lb", "2 3")
		f.reviseZone(web + www)
		f.reviseZone(web + www + fourth) // a new target in the same slot
		f.wantNodes(time.Minute, "lb", "2 3")
		f.reviseZone(strings.Replace(web, "lb A 192.0.2.2\n", "", 1) + www + fourth)
		f.wantSteadyNodes(60, "3")
		f.reviseZone(web + fourth)
		f.wantNodes(5*time.Minute, "lb", "1 2 3")

		last := f.Snapshot().Zones.Get([]byte("\x01a\x07example\x00"))
		f.Serve(snapshot.Change{Remove: []wire.Domain{last.Domain()}})
		f.mon.Unbind(last.Steering.Slots)
		synctest.Sleep(time.Minute)
		f.setFaults(nil)
		synctest.Sleep(time.Minute)
		if got := f.setFaults(nil); got != 0 {
			t.Errorf("got %d probes without a zone, want none", got)
		}
	})
}

func TestComparisonsLeaveWriterUp(t *testing.T) {
	const rest = "sql._check TXT \"v=check2; type=mysql; use=db; role=writable\"\nwww CNAME lb\n_25._tcp.lb TLSA 3 0 0 01\n" + signedApex
	for _, c := range []struct {
		check  string
		faults faults
	}{{"http", faults{"1": selfSigned}}, {"http", faults{"1 www": badGateway}}, {"smtp", faults{"1": newKey}}} {
		synctest.Test(t, func(t *testing.T) {
			f := startFarm(t)
			f.serveZone("a.example.", steerNodes("lb", "policy=failover; order=192.0.2.1,192.0.2.2,192.0.2.3; check=sql,"+c.check)+rest)
			f.wantNodes(time.Minute, "lb", "1")
			want := f.mon.Counts().Up
			f.setFaults(c.faults)
			f.wantSteadyNodes(60, "1")
			if got := f.mon.Counts().Up; got != want {
				t.Errorf("with the faults %v: got %d targets up, want %d", c.faults, got, want)
			}
		})
	}
}

func TestRateLimitIsNoEvidence(t *testing.T) {
	limited := probe.Result{Status: 429} // from port 80, before the redirect
	for name, c := range map[string]struct {
		records       string
		before, after faults
		want          string
		seconds       int
	}{
		"shared fault": {"www CNAME lb\n", nil, faults{"1 www": badGateway, "2 www": badGateway, "3 www": limited}, "1 2 3", 100},
		"broken www":   {"www CNAME lb\n", faults{"1 www": badGateway}, faults{"1 www": limited}, "2 3", 100},
		"certificate":  {"", faults{"1": selfSigned}, faults{"1": selfSigned, "2": limited}, "2 3", 4}, // the node then goes down for its 429s
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := startFarm(t)
				f.setFaults(c.before)
				f.serveZone("a.example.", steerNodes("lb", "check=http")+c.records)
				synctest.Sleep(time.Minute)
				f.setFaults(c.after)
				f.wantSteadyNodes(c.seconds, c.want)
			})
		})
	}
}

func TestNodesAreComparedDuringTrial(t *testing.T) {
	for name, c := range map[string]struct {
		records string
		faults  faults
	}{
		"certificate": {"", faults{"1": selfSigned, "/typo": {Status: 404}}},
		"www":         {"www CNAME lb\n", faults{"1 www": badGateway, "/typo": {Status: 404}}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := startFarm(t)
				f.setFaults(c.faults)
				web := steerNodes("lb", "check=web") + c.records
				f.serveZone("a.example.", web+"web._check TXT \"v=check2; type=http\"\n")
				f.wantNodes(time.Minute, "lb", "2 3")
				f.serveZone("a.example.", web+"web._check TXT \"v=check2; type=http; path=/typo\"\n")
				f.wantSteadyNodes(200, "2 3")
			})
		})
	}
}

func TestSelfSignedNodeNeverJoins(t *testing.T) {
	for name, c := range map[string]struct {
		records string
		faults  faults
		want    string
	}{
		"own name":      {"", faults{"4": selfSigned}, "1 2 3"},
		"www":           {"www CNAME lb\n", faults{"4": selfSigned}, "1 2 3"},
		"none is valid": {"www CNAME lb\n", faults{"": selfSigned}, "1 2 3 4"},
		"default site":  {"www CNAME lb\n", faults{"4 lb": selfSigned}, "1 2 3 4"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := startFarm(t)
				f.setFaults(c.faults)
				web := steerNodes("lb", "check=http") + c.records
				f.serveZone("a.example.", web)
				f.mon.AwaitFirstResults(t.Context(), time.Minute)
				synctest.Sleep(time.Minute)
				f.serveZone("a.example.", web+"lb A 192.0.2.4\n")
				if joins := strings.HasSuffix(c.want, "4"); joins {
					synctest.Sleep(4 * time.Second)
				}
				f.wantSteadyNodes(20, c.want)
			})
		})
	}
}

func TestInferiorNodeStaysOutAfterRestart(t *testing.T) {
	web := steerNodes("lb", "check=http")
	for name, c := range map[string]struct {
		records string
		faults  faults
	}{
		"certificate": {web, faults{"1": selfSigned}},
		"www":         {web + "www CNAME lb\n", faults{"1 www": badGateway}},
		"TLSA":        {steerNodes("lb", "check=smtp") + "_25._tcp.lb TLSA 3 0 0 01\n" + signedApex, faults{"1": newKey}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				old := startFarm(t)
				old.setFaults(c.faults)
				old.serveZone("a.example.", c.records)
				old.wantNodes(time.Minute, "lb", "2 3")
				saved := old.mon.Export()
				synctest.Sleep(2 * time.Minute)
				f := startFarm(t)
				synctest.Sleep(0)
				f.setFaults(c.faults)
				f.mon.Restore(saved)
				f.serveZone("a.example.", c.records)
				f.mon.AwaitFirstResults(t.Context(), time.Minute)
				f.wantSteadyNodes(60, "2 3")
			})
		})
	}
}
