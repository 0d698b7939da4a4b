package conditions

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestFaultsThatRemoveNoNodeAreReported(t *testing.T) {
	web := steerNodes("lb", "check=http") + "www CNAME lb\nstaging CNAME lb\n"
	manual := steerNodes("lb", "check=http; policy=failover; order=192.0.2.1,192.0.2.2,192.0.2.3; failback=manual")
	for _, c := range []struct {
		name, records string
		faults        faults
		want          int
	}{
		{"www fails everywhere", web, faults{"1 www": badGateway, "2 www": badGateway, "3 www": badGateway}, 3},
		{"www fails on one node", web, faults{"1 www": badGateway}, 0},
		{"staging fails everywhere", web, faults{"1 s": badGateway, "2 s": badGateway, "3 s": badGateway}, 0},
		{"a standby is self-signed", manual, faults{"2": selfSigned}, 1},
		{"all are self-signed", manual, faults{"": selfSigned}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := startFarm(t)
			f.serveZone("a.example.", c.records)
			f.setFaults(c.faults)
			synctest.Sleep(30 * time.Second)
			if got := f.mon.KeptFaults(); len(got) != c.want {
				t.Errorf("%s: got the warnings %v, want %d", c.name, got, c.want)
			}
		})
	}
}

// Errors that come and go may be due to load, or to a rate limit, so they must not bring more probes.
func TestScatteredErrorsOfCNAMEsKeepTheCalmRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFarm(t)
		f.serveZone("a.example.", steerNodes("lb", "check=http")+repeatRecords(20, "shop# CNAME lb\n"))
		synctest.Sleep(time.Minute)
		f.setFaults(nil)
		const seconds = 120
		probes := 0
		for second := range seconds {
			probes += f.setFaults([]faults{{"1 shop": badGateway}, nil, nil}[second%3])
			synctest.Sleep(time.Second)
		}
		if rate := float64(probes) / seconds / 3; rate > 2 {
			t.Errorf("each node gets %.1f probes a second, want at most 2", rate)
		}
	})
}

func TestSelfSignedNodeDoesNotOutrankRecoveringOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFarm(t)
		f.serveZone("a.example.", steerNodes("lb", "check=http"))
		f.setFaults(faults{"1": selfSigned})
		f.wantNodes(15*time.Second, "lb", "2 3")
		f.setFaults(faults{"1": selfSigned, "2": badGateway, "3": badGateway})
		f.wantNodes(10*time.Second, "lb", "1")
		f.setFaults(faults{"1": selfSigned})
		f.wantNodes(10*time.Second, "lb", "1 2 3") // as with an expired certificate, until the others are up
	})
}
