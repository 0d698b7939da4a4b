package nodes

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness/suite"
)

// These tests simulate the loss of the primary's site.

// Without the primary, secondaries hold a failback=manual name until an operator moves it.
// The command outlasts the primary's return; from then on, secondaries refuse commands.
func TestTrioCommand(t *testing.T) {
	t.Parallel()
	x := newTrio(t)
	x.writeZone(threeSites, steered("held", manual, 10), steered("auto", automatic, 10))
	x.start("held", "auto")
	figure(x.t, "dead step, failback=auto", x.reaches("auto", "nyc", x.blackout(), x.secondaries...), deadStep)
	x.went("held", "lon", x.servers...)
	x.t.Logf("ns2 obeyed after %v", x.failback("held", "nyc", x.two).Round(time.Millisecond))
	x.shows(`held\.\S+ A: nyc serves.*by command.*primary unreachable`, x.two)
	x.shows(`held\.\S+ A: .*lon.*switches only if you run geodns failback --local here`, x.three)
	x.went("held", "lon", x.three)

	returned := x.powerOn("held", "nyc")
	figure(x.t, "agreement after the primary's start", x.reaches("held", "nyc", returned, x.servers...), afterPartition)
	x.settle(x.servers...)
	x.shows(`held\.\S+ A: nyc serves.*by command on ns2`, x.one, x.three)
	if _, err := x.two.try("failback", "held."+origin, "--to", "tyo"); err == nil || !strings.Contains(err.Error(), x.one.addr.Addr().String()) {
		t.Errorf("a secondary that hears its primary must refuse failback and name the primary; got %v", err)
	}
	x.flush(x.servers...)
	x.went("held", "lon nyc", x.servers...)
	x.went("auto", "lon nyc lon", x.secondaries...)
	x.finish()
}

// powerOn ends a blackout and returns the time of recovery. It checks that ns1 returns the given
// site from its very first answer.
func (x *trio) powerOn(name, place string) time.Time {
	x.t.Helper()
	at := x.mend()
	w := observe(x.t, x.lon.dial(x.one.addr, x.lon.at(14)), name+"."+origin, dns.TypeA, gap/2)
	x.one.Start()
	w.until("is answered", time.Now(), func(*sighting) bool { return true })
	w.stop()
	w.always(at, func(s *sighting) string {
		if got := x.place(s); got != place {
			return "ns1 returned and answered " + got + ", want " + place
		}
		return ""
	})
	return at
}

// With lead=self, names move to New York when London loses power. No server switches back until an
// operator requests it, even if the primary has lost its store.
func TestTrioPowerLoss(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name      string
		loseStore bool
		earlier   []string // commands before the outage; each raises the serial
	}{
		{"store kept", false, nil},
		{"store lost", true, nil},
		{"store lost after commands", true, []string{"tyo", "nyc", "tyo"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			// The last case loses the store, too. In TestTrioCommand, a primary returns with its store.
			suite.Extra.Case(t, measuring || test.earlier != nil)
			t.Parallel()
			x := newTrio(t)
			x.writeZone(threeSites, steered("self", leadSelf, 10), steered("held", manual, 10))
			x.start("self", "held")
			held := "lon"
			for _, to := range test.earlier {
				x.failback("held", to, x.servers...)
				held += " " + to
			}
			figure(x.t, "dead step, lead=self without the primary", x.reaches("self", "nyc", x.blackout(), x.secondaries...), deadStepAlone)
			if test.loseStore {
				x.one.loseStore()
			}
			// ns1's first SOA queries are lost, so it has the secondaries' decisions before their serials.
			x.lon.Run("nft", "add table inet soa; add chain inet soa in { type filter hook input priority 0; }; add rule inet soa in iifname \"to*\" udp sport 5300 drop")
			x.powerOn("self", "nyc")
			x.lon.Run("nft", "delete table inet soa")
			x.settle(x.servers...)
			x.went("self", "lon nyc", x.servers...)
			figure(x.t, "agreement after a command", x.failback("self", "lon", x.servers...), afterDecision)
			x.went("held", held, x.servers...)
			x.finish()
		})
	}
}

// London is cut off while its primary keeps running. Afterwards the primary adopts the secondaries'
// failover, although it still considers New York down.
func TestTrioPartition(t *testing.T) {
	t.Parallel()
	x := newTrio(t)
	x.writeZone(threeSites, steered("self", leadSelf, 10), steered("held", manual, 10))
	x.start("self", "held")
	figure(x.t, "dead step, lead=self without the primary", x.reaches("self", "nyc", x.cut(), x.secondaries...), deadStepAlone)
	x.three.MustRun("failback", "held."+origin, "--to", "tyo")
	x.went("self", "lon", x.one)
	mended := x.mend()
	x.settle(x.servers...)
	x.went("self", "lon nyc", x.servers...)
	x.went("held", "lon tyo", x.servers...)
	figure(x.t, "agreement after a partition", max(x.reaches("self", "nyc", mended, x.servers...), x.reaches("held", "tyo", mended, x.servers...)), afterPartition)
	x.finish()
}

// Without transfer.decisions, the secondaries revert their failover and log an error.
func TestTrioWithoutGrant(t *testing.T) {
	t.Parallel()
	x := newTrio(t)
	x.assign("", x.one, x.two, x.three)
	x.writeZone(threeSites, steered("self", leadSelf, 10))
	x.start("self")
	x.shows(`transfer\.decisions`, x.one)
	x.reaches("self", "nyc", x.cut(), x.secondaries...)
	figure(x.t, "agreement after a partition", x.reaches("self", "lon", x.mend(), x.servers...), afterPartition)
	x.settle(x.servers...)
	x.went("self", "lon", x.one)
	x.went("self", "lon nyc lon", x.secondaries...)
	x.finish()
	for _, n := range x.secondaries {
		n.AwaitLog("primary did not adopt this server's failover decisions", "--to nyc")
	}
}

// London does not return, and ns2 is promoted as docs/unlisted.md describes. It keeps
// decisions and drains, and raises the serial.
func TestTrioPromotion(t *testing.T) {
	t.Parallel()
	x := newTrio(t)
	x.writeZone(threeSites, steered("self", leadSelf, 10), steered("moved", manual, 10),
		steered("drained", automatic, 11), "spare._node TXT \"v=node2; addr=NYC.11\"\n")
	x.start("self", "moved", "drained")
	x.one.MustRun("drain", "spare", "--for", "1h")
	x.failback("moved", "tyo", x.servers...)
	x.inSync(x.servers...)
	x.reaches("self", "nyc", x.blackout(), x.secondaries...)

	before := x.two.serial()
	exported, err := x.two.try("zone", "export", origin)
	if err != nil {
		t.Fatal(err)
	}
	x.assign(xfer, x.two, x.three)
	run(t, "mv", write(t, x.two.Dir, "cluster.example.zone", string(exported)), filepath.Join(x.two.Dir, "zones"))
	x.two.MustRun("reload")
	if after := x.two.serial(); after <= before {
		t.Errorf("the promotion changed the serial from %d to %d, want a higher one", before, after)
	}
	x.three.MustRun("reload")
	x.inSync(x.secondaries...)
	for _, n := range x.secondaries {
		if _, kept := n.drains()["spare"]; !kept {
			t.Errorf("%s lost the drain", x.id(n))
		}
	}
	for name, path := range map[string]string{"self": "lon nyc", "moved": "lon tyo", "drained": "lon tyo"} {
		x.went(name, path, x.secondaries...)
	}
	figure(x.t, "agreement after a command", x.failback("self", "tyo", x.secondaries...), afterDecision)
	x.finish()
}
