package lab

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"net/netip"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
	"geodns/internal/health/probe"
	"geodns/tests/harness"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/suite"

	"golang.org/x/sys/unix"
)

// This file measures how often a healthy node is out if 1 % of the packets are lost. That is too rare to wait for.
// So real probes give the share that fails, and a simulation turns that share into outages.

const (
	// lossyLink leads from lossyNode to lossyNetwork, where every address is lossyNode again.
	lossyLink    = "lossy"
	lossyNetwork = "198.19.0.0/24"

	// probesPerSecond is for each check. It takes as many addresses as that needs at the check's own interval.
	probesPerSecond = 20
	simulatedWeeks  = 104
)

var lossyNode = netip.MustParseAddr("198.18.101.1")

var lossChecks = []string{
	"v=check2; type=http; host=www",
	"v=check2; type=smtp",
	"v=check2; type=icmp",
}

// startLossyLink delays packets in a TUN device, because some kernels lack netem.
func (r *run) startLossyLink(roundTrip time.Duration) {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	r.must(err)
	request, err := unix.NewIfreq(lossyLink)
	r.must(err)
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	r.must(unix.IoctlIfreq(fd, unix.TUNSETIFF, request))
	harness.MustRun(r, "ip", "link", "set", lossyLink, "up", "txqueuelen", "10000")
	harness.MustRun(r, "ip", "route", "add", lossyNetwork, "dev", lossyLink, "src", lossyNode.String())
	// The packets of both directions arrive through the link.
	r.dropArriving("iifname " + lossyLink + " numgen random mod 100 == 0")
	go mirror(os.NewFile(uintptr(fd), lossyLink), roundTrip/2)
}

// mirror sends each IPv4 packet back with its addresses swapped, which changes no checksum.
func mirror(device *os.File, delay time.Duration) {
	type packet struct {
		data []byte
		due  time.Time
	}
	line := make(chan packet, 10_000)
	defer close(line)
	go func() {
		for p := range line {
			time.Sleep(time.Until(p.due)) // the packet is on its way
			_, _ = device.Write(p.data)
		}
	}()
	for {
		data := make([]byte, 1500)
		n, err := device.Read(data)
		if err != nil {
			return
		}
		if version := data[0] >> 4; version != 4 {
			continue
		}
		source, destination := data[12:16], data[16:20]
		sender := [4]byte(source)
		copy(source, destination)
		copy(destination, sender[:])
		line <- packet{data[:n], time.Now().Add(delay)}
	}
}

// lossSample counts the probes of one check.
type lossSample struct {
	text           string
	check          steertxt.Check
	probes, failed atomic.Int64
}

// schedule starts the probes, spread over one interval.
func (s *lossSample) schedule(schedule *probe.Schedule) {
	addr := netip.MustParsePrefix(lossyNetwork).Addr()
	for i := range int(s.check.Every.Seconds() * probesPerSecond) {
		addr = addr.Next()
		probed := probe.Target{Addr: addr, Check: &s.check}
		task := &probe.Task{
			Every: s.check.Every, Timeout: s.check.Timeout,
			Probe:  func(ctx context.Context) probe.Result { return probe.Probe(ctx, probed) },
			Report: s.count,
		}
		time.AfterFunc(time.Duration(i)*time.Second/probesPerSecond, func() { schedule.Add(task) })
	}
}

func (s *lossSample) count(result probe.Result, _ time.Time) {
	// The server ignores a failure that its own machine has caused.
	if result.Local {
		return
	}
	s.probes.Add(1)
	if !result.OK {
		s.failed.Add(1)
	}
}

// shares returns the share of probes that failed, and its upper bound with 95 % confidence (Wilson's).
func (s *lossSample) shares() (measured, bound float64) {
	const z = 1.645
	probes := float64(s.probes.Load())
	failed := float64(s.failed.Load())
	measured = failed / probes
	margin := z * math.Sqrt(failed*(1-measured)+z*z/4)
	return measured, (failed + z*z/2 + margin) / (probes + z*z)
}

// simulatedNode is judged as a server would judge it.
type simulatedNode struct {
	rule      health.Rule
	flakyRule health.FlakyRule
	judged    health.Target
	history   health.Flakiness

	outages, probesOut int
}

func (n *simulatedNode) out() bool { return n.judged.Dead() || n.history.Flaky() }

// calm reports whether more successes would change nothing.
func (n *simulatedNode) calm() bool { return !n.out() && n.history.Failed == 0 }

func (n *simulatedNode) take(passed bool, at time.Time) {
	wasOut := n.out()
	n.judged, _ = health.Judge(n.judged, passed, n.rule, at)
	n.history = health.JudgeFlaky(n.history, passed, n.flakyRule, n.rule.Fall)
	if !n.out() {
		return
	}
	n.probesOut++
	if !wasOut {
		n.outages++
	}
}

// simulate says how often and how long a node is down or flaky, if a share of its probes fail independently.
func simulate(check *steertxt.Check, share float64) string {
	if share == 0 {
		return "no outages"
	}
	n := simulatedNode{
		rule:      health.Rule{Fall: check.Fall, Rise: check.Rise, Every: check.Every, Timeout: check.Timeout},
		flakyRule: health.FlakyRule(check.Flaky.Thresholds()),
		judged:    health.Target{State: health.Up},
	}
	// The schedule shortens each interval by up to a tenth.
	interval := check.Every * 95 / 100
	start := time.Now()
	timeOf := func(probe int) time.Time { return start.Add(time.Duration(probe) * interval) }
	for next := 0; next < int(simulatedWeeks*7*24*time.Hour/interval); {
		// The number of successes between two failures has a geometric distribution.
		failure := next + int(rand.ExpFloat64()/-math.Log1p(-share))
		for ; next < failure && !n.calm(); next++ {
			n.take(true, timeOf(next))
		}
		n.take(false, timeOf(failure))
		next = failure + 1
	}
	secondsOut := float64(n.probesOut) * interval.Seconds()
	return fmt.Sprintf("%.2f outages (%.0f s) a week", float64(n.outages)/simulatedWeeks, secondsOut/simulatedWeeks)
}

// sampleLoss probes with all checks for some time.
func sampleLoss(r *run, length time.Duration) (samples []*lossSample) {
	schedule := probe.NewSchedule(1000)
	for _, text := range lossChecks {
		check, problems := steertxt.ParseCheck([]byte(text), steertxt.Origin{Apex: []byte("\x07example\x03org\x00")})
		if steertxt.Failed(problems) {
			r.Fatalf("the check %q has the problems %v, want none", text, problems)
		}
		s := &lossSample{text: text, check: check}
		s.schedule(schedule)
		samples = append(samples, s)
	}
	ctx, cancel := context.WithTimeout(r.Context(), length)
	defer cancel()
	schedule.Run(ctx)
	return samples
}

// TestPacketLoss prints how often a healthy node is out with the default timings. It enforces no figure.
func TestPacketLoss(t *testing.T) {
	length := suite.Measurement(t)
	t.Parallel()
	needs.Programs(t, "nginx", "nft", postfixMaster)
	for _, roundTrip := range []time.Duration{0, 100 * time.Millisecond, 250 * time.Millisecond} {
		compare(t, scenario{
			name: fmt.Sprint("round trip ", roundTrip), zones: []source{written("example.org")}, steeredOnly: true,
			resolvers: []*resolverKind{unbound}, variants: []variant{{}},
			setUp: func(r *run) {
				r.addAddress(lossyNode)
				r.startProxyNode(lossyNode)
				newMailSystem(r, r.origin, 0).add(&postfix{addrs: []netip.Addr{lossyNode}, resolvers: r.clients})
				r.startLossyLink(roundTrip)
			},
			play: func(r *run) {
				for _, s := range sampleLoss(r, length) {
					measured, bound := s.shares()
					r.report("%s: %d of %d probes failed (%.2f %%): %s; at %.2f %%: %s",
						s.text, s.failed.Load(), s.probes.Load(), 100*measured,
						simulate(&s.check, measured), 100*bound, simulate(&s.check, bound))
				}
			},
		})
	}
}
