package pager

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"geodns/internal/control"
	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

const (
	defaultWait = 30 * time.Second
	// maxDelay is how much later the first message may come if the surviving site stumbles.
	maxDelay = 15 * time.Second
	lostSite = "site-down:lon"
)

// London is lost with its name server, and New York's web server then fails for a few seconds. Each such fleet is
// compared with one in which New York stays up. All have the default timing. GEODNS_TEST_SIZE sets their number.
func TestStumbleOfSurvivor(t *testing.T) {
	for i, check := range []string{"tcp", "http"} {
		for members := 1; members <= 3; members++ {
			t.Run(fmt.Sprint(check, "-", members), func(t *testing.T) {
				suite.Waits(t, 5*time.Minute)
				suite.Outages.Only(t)
				t.Parallel()
				compareLosses(t, check, members, uint64(3*i+members))
			})
		}
	}
}

func compareLosses(t *testing.T, check string, members int, stream uint64) {
	random := suite.Rand(t, stream)
	hasMailboxes := (suite.Seed(t)+stream)%2 == 0
	calm := stageLoss(t, check, members, hasMailboxes)
	var stumbling []*loss
	for range suite.Size(t, 1) {
		l := stageLoss(t, check, members, hasMailboxes)
		l.stumbleAt = time.Duration(random.IntN(40_000)) * time.Millisecond
		l.stumbleFor = time.Duration(5+random.IntN(11)) * time.Second
		stumbling = append(stumbling, l)
	}
	longestStall := harness.Stalls(t)
	var stumbles sync.WaitGroup
	calm.loseLondon()
	for _, l := range stumbling {
		l.loseLondon()
		stumbles.Go(l.stumble)
	}
	stumbles.Wait()
	calm.awaitLostSite("chat")
	for _, l := range stumbling {
		l.awaitLostSite("chat")
		l.awaitOutput(l.Running()[0], "status", `\b[12] up, [12] down`)
	}
	time.Sleep(defaultWait + maxDelay) // an alert that ends with the stumble does so after the wait
	limit := maxDelay + longestStall()
	for _, receiver := range []string{"chat", "pager"} {
		want := calm.listAlerts(receiver)
		if len(want) == 0 {
			continue // the loss is no reason for a page
		}
		for _, l := range stumbling {
			l.awaitLostSite(receiver)
			got := l.listAlerts(receiver)
			story := fmt.Sprintf("after a stumble at %v for %v, the %s got %v", l.stumbleAt, l.stumbleFor, receiver, got)
			delay := (got[0].after - want[0].after).Round(time.Second)
			t.Logf("delay %v: %s", delay, story)
			if delay > limit {
				t.Errorf("%s, want the first within %v of %v", story, limit, want[0])
			}
			if endsTooEarly(got) {
				t.Errorf("%s, want an open alert for as long as London is down", story)
			}
		}
	}
}

// alert is a message that a receiver has got, some time after the loss of London.
type alert struct {
	Event    string
	Incident control.Incident
	receiver string
	after    time.Duration
}

func (a alert) String() string {
	return fmt.Sprintf("%v: %s %s (%s);", a.after.Round(time.Second), a.Event, a.Incident.ID, a.Incident.Level)
}

// endsTooEarly reports whether the alert about London, or the last open one, is resolved.
func endsTooEarly(alerts []alert) bool {
	open := map[string]bool{}
	for _, a := range alerts {
		open[a.Incident.ID] = true
		if a.Event == "ended" || (a.receiver == "pager" && a.Incident.Level != control.LevelCritical) {
			delete(open, a.Incident.ID)
			if len(open) == 0 || a.Incident.ID == lostSite {
				return true
			}
		}
	}
	return false
}

// loss is a fleet with a chat for all messages, and a pager for the critical ones.
type loss struct {
	*pair
	stopMail              func()
	stumbleAt, stumbleFor time.Duration

	lost   time.Time
	alerts []alert // pair.mu guards both
}

func stageLoss(t *testing.T, check string, members int, hasMailboxes bool) *loss {
	l := &loss{pair: prepareFleet(t, members), stopMail: func() {}}
	for i, receiver := range []string{"chat", "pager"} {
		address := fmt.Sprint(l.Address(3, 1), ":", 9001+i)
		serveHTTP(t, address, func(body []byte) { l.note(receiver, body) })
		l.Clone.MustShell(fmt.Sprintf("rm -f %s.secret*; echo http://%s >%[1]s.secret; geodns seal %[1]s.secret", receiver, address))
	}
	l.Clone.Set("probe-allow: ["+l.Address(0, 0)+"/16]",
		"notifications: {receivers: [{name: chat, url-file: chat.secret.age}, {name: pager, url-file: pager.secret.age, level: critical}]}")
	l.Clone.Replace(l.ZoneFile, "type=http; path=/", "type="+check+"; port=80")
	if hasMailboxes {
		for site := 1; site <= 2; site++ {
			harness.MustRun(t, "ip", "address", "add", l.Address(site, 25)+"/32", "dev", "lo")
			l.Clone.Append(l.ZoneFile, "imap 30 A "+l.Address(site, 25))
		}
		l.Clone.Append(l.ZoneFile, mailboxPolicy)
		l.stopMail = l.ServeWeb(l.Address(1, 25))
		l.ServeWeb(l.Address(2, 25))
	}
	if members == 3 {
		l.Start()
	} else {
		l.Push()
		l.Install(l.Members...)
		for _, m := range l.Members {
			m.Start()
		}
	}
	l.awaitOutput(l.ns1, "promote", "is (already |now )?the primary")
	for _, m := range l.Members {
		l.awaitOutput(m, "status", `All sites are up.*\b[24] up, 0 down`)
	}
	if members > 1 {
		l.ns1.MustRun("status", "--wait-safe=90s")
	}
	t.Cleanup(func() { t.Log("messages:\n" + strings.Join(l.readMessages(), "\n-----\n")) })
	return l
}

func (l *loss) note(receiver string, body []byte) {
	a := alert{receiver: receiver}
	if err := json.Unmarshal(body, &a); err != nil {
		l.t.Errorf("the %s got %s: %v", receiver, body, err)
	}
	if receiver == "chat" {
		l.receive(body)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.lost.IsZero() {
		a.after = time.Since(l.lost)
		l.alerts = append(l.alerts, a)
	}
}

func (l *loss) listAlerts(receiver string) []alert {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(l.alerts), func(a alert) bool { return a.receiver != receiver })
}

// loseLondon spares a lone name server.
func (l *loss) loseLondon() {
	l.mu.Lock()
	l.lost = time.Now()
	l.mu.Unlock()
	l.stopLon()
	l.stopMail()
	if len(l.Members) > 1 {
		l.ns1.Kill()
	}
}

func (l *loss) stumble() {
	time.Sleep(l.stumbleAt) // the moment is the test's input
	l.stopNYC()
	time.Sleep(l.stumbleFor) // and so is the length
	l.ServeWeb(l.Web[1])
}

func (l *loss) awaitLostSite(receiver string) {
	l.t.Helper()
	isReported := func() bool {
		return slices.ContainsFunc(l.listAlerts(receiver), func(a alert) bool { return a.Incident.ID == lostSite })
	}
	if !harness.Within(5*time.Minute, time.Second, isReported) {
		l.t.Fatalf("the %s got %v, want a message about %s", receiver, l.listAlerts(receiver), lostSite)
	}
}
