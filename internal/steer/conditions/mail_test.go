package conditions

import (
	"context"
	"log/slog"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
	"geodns/internal/health/probe"
	"geodns/internal/steer/monitor"
	"geodns/internal/steer/monitor/monitortest"
	"geodns/internal/steer/snapshot"
)

// mailFarm is a farm of mail servers. All but the first accept MAIL.
type mailFarm struct {
	*farm
	outcome atomic.Uint32 // the first server's probe.MailOutcome
	delay   atomic.Int64  // of the replies to MAIL, as a time.Duration
	asked   atomic.Int32  // the MAIL commands that it has got
}

const mailFailover = "policy=failover; order=192.0.2.1,192.0.2.2,192.0.2.3"

func startMailFarm(t *testing.T, first probe.MailOutcome, records string) *mailFarm {
	f := &mailFarm{farm: &farm{t: t}}
	f.reply(first)
	served := snapshot.NewCurrent()
	f.mon = monitor.New(monitor.Options{
		Prober: monitortest.Prober(f.answerMail), Changed: func() { f.ApplyVerdicts() },
		Hosts: monitor.NewHosts(served, netip.AddrPort{}), MaxInFlight: 64, Log: slog.New(slog.DiscardHandler),
	})
	f.mon.EnableVoting(false)
	f.SnapshotKeeper = New(served, Options{Health: fakeHealth{verdicts: f.mon.Verdicts, ask: f.mon.Ask}, Probes: f.mon.Results(3 * time.Second)})
	f.EndStartup()
	go f.mon.Run(t.Context())
	go f.Run(t.Context())
	t.Cleanup(func() { time.Sleep(time.Minute) }) // for the probes in flight
	f.serveZone("a.example.", records)
	return f
}

func (f *mailFarm) reply(outcome probe.MailOutcome) { f.outcome.Store(uint32(outcome)) }

func (f *mailFarm) answerMail(_ context.Context, k monitor.Key, check *steertxt.Check) probe.Result {
	r := probe.Result{OK: true}
	if check.TriesMail {
		time.Sleep(time.Duration(f.delay.Load()))
		r.Mail = &probe.MailReply{}
		if k.Addr.As4()[3] == 1 {
			f.asked.Add(1)
			r.Mail.Outcome = probe.MailOutcome(f.outcome.Load())
		}
	}
	return r
}

// wantAsked checks the number of MAIL commands since its last call.
func (f *mailFarm) wantAsked(least, most int32) {
	f.t.Helper()
	if n := f.asked.Swap(0); n < least || n > most {
		f.t.Errorf("the server has got MAIL %d times, want %d to %d", n, least, most)
	}
}

func (f *mailFarm) wantFaults(want int) {
	f.t.Helper()
	if got := f.mon.KeptFaults(); len(got) != want {
		f.t.Errorf("got the warnings %v, want %d", got, want)
	}
}

func TestDeferredMailAddsTheNextServer(t *testing.T) {
	for _, outcome := range []probe.MailOutcome{probe.MailFull, probe.MailFailed} {
		synctest.Test(t, func(t *testing.T) {
			f := startMailFarm(t, probe.MailAccepted, steerNodes("mx", "check=smtp; "+mailFailover))
			f.wantNodes(10*time.Minute, "mx", "1")
			f.wantAsked(18, 22)
			f.reply(outcome)
			f.wantNodes(40*time.Second, "mx", "1 2")
			f.wantNodes(time.Hour, "mx", "1 2")
			f.wantAsked(15, 20)
			f.wantFaults(1)
			f.reply(probe.MailAccepted)
			f.wantNodes(5*time.Minute, "mx", "1")
			f.wantFaults(0)
		})
	}
}

func TestServerThatNeverAcceptsMailIsLeftAlone(t *testing.T) {
	manyNames := `tls._check TXT "v=check2; type=smtp; tls=starttls"` + "\n"
	for _, label := range []string{"mx", "mx2", "mx3", "mx4", "mx5", "mx6"} {
		manyNames += steerNodes(label, "check=tls; "+mailFailover)
	}
	for _, records := range []string{steerNodes("mx", "check=smtp; "+mailFailover), manyNames} {
		for _, outcome := range []probe.MailOutcome{probe.MailRefused, probe.MailFailed} {
			synctest.Test(t, func(t *testing.T) {
				f := startMailFarm(t, outcome, records)
				f.wantNodes(10*time.Minute, "mx", "1")
				f.wantAsked(1, 1)
				f.wantNodes(time.Hour, "mx", "1")
				f.wantAsked(2, 2)
				f.wantFaults(0)
			})
		}
	}
}

func TestGreylistingDoesNotHideAFullQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startMailFarm(t, probe.MailFailed, steerNodes("mx", "check=smtp; "+mailFailover))
		f.wantNodes(5*time.Minute, "mx", "1")
		f.reply(probe.MailAccepted)
		f.wantNodes(10*time.Minute, "mx", "1")
		f.reply(probe.MailFull)
		f.wantNodes(40*time.Second, "mx", "1 2")
	})
}

func TestSlowRepliesDoNotHideAFullQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startMailFarm(t, probe.MailSlow, steerNodes("mx", "check=smtp; "+mailFailover))
		for f.asked.Load() == 0 {
			synctest.Sleep(time.Second)
		}
		f.reply(probe.MailFull)
		f.wantNodes(time.Minute, "mx", "1 2") // although the first reply was slow
		f.reply(probe.MailSlow)
		f.wantNodes(10*time.Minute, "mx", "1 2") // the queue may still be full
		f.reply(probe.MailAccepted)
		f.wantNodes(5*time.Minute, "mx", "1")
		f.asked.Store(0)
		f.reply(probe.MailSlow)
		f.wantNodes(time.Hour, "mx", "1")
		f.wantAsked(15, 20)
		f.reply(probe.MailFull)
		f.wantNodes(5*time.Minute, "mx", "1 2")
	})
}

func TestServerThatIsAlwaysSlowIsLeftAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startMailFarm(t, probe.MailSlow, steerNodes("mx", "check=smtp; "+mailFailover))
		f.wantNodes(2*time.Hour, "mx", "1")
		f.wantAsked(4, 4)
	})
}

func TestMailIsSentOnlyWhereItCanAddAnAddress(t *testing.T) {
	for _, tags := range []string{"policy=all", mailFailover + "; failover=manual", mailFailover + "; failback=manual"} {
		synctest.Test(t, func(t *testing.T) {
			f := startMailFarm(t, probe.MailFull, steerNodes("mx", "check=smtp; "+tags))
			synctest.Sleep(2 * time.Minute)
			f.wantAsked(0, 0)
		})
	}
}

func TestSlowReplyToMailDelaysNoVerdict(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startMailFarm(t, probe.MailAccepted, "")
		f.delay.Store(int64(12 * time.Second)) // twice the timeout
		f.serveZone("a.example.", steerNodes("mx", "check=smtp; "+mailFailover))
		for second := range 120 {
			synctest.Sleep(time.Second)
			if got := f.mon.Verdicts().State(0); got != health.Up {
				t.Fatalf("after %d s, the verdict is %s, want up", second+1, got)
			}
		}
	})
}

// The IDs are spelt out, because other releases use them too.
func TestPeerThatFindsAFullQueueIsBelieved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startMailFarm(t, probe.MailRefused, steerNodes("mx", "check=smtp; "+mailFailover))
		f.wantNodes(time.Minute, "mx", "1")
		first := netip.MustParseAddr("192.0.2.1")
		ids := []health.TargetID{health.IdentifyTarget(first, "v=check2; type=smtp"), health.IdentifyTarget(first, "v=check2; type=smtp deferring?")}
		up := health.Tally{}.WithSite(health.Count{Up: 1}, false)
		f.mon.SetTallies(ids, []health.Tally{up, up})
		f.wantNodes(time.Second, "mx", "1 2")
		f.mon.SetTallies(ids, []health.Tally{up, {}})
		f.wantNodes(time.Second, "mx", "1")
	})
}
