// Package notification owns the messages that webhooks and commands get when an incident starts, changes and ends.
//
// There is no queue and no leader. For each receiver, the servers share which incidents they see and the last
// message about each, and a message is due where the two differ. The willing servers take turns to send it.
//
// Invariant: a server defers only to servers that it hears, so a partition can repeat a message but not withhold it.
package notification

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"geodns/internal/base/atomicfile"
	"geodns/internal/base/due"
	"geodns/internal/base/humanize"
	"geodns/internal/base/lasting"
	"geodns/internal/base/problem"
	"geodns/internal/cluster/fleet"
	"geodns/internal/config"
	"geodns/internal/control"
)

const (
	maxHeadline = 180
	// pauseFactor keeps the surveys of very many zones to a fraction of one CPU, and maxPause renews claims in time.
	pauseFactor = 20
	maxPause    = 20 * time.Second
	// reunion is the time to hear the other servers once the network is back.
	reunion = 3 * time.Second
)

var (
	errNoURL    = errors.New("its url-file is unusable (geodns check shows why)")
	errNoSecret = errors.New("its secret-file is unusable (geodns check shows why)")
	errOutdated = errors.New("the message may be outdated")
)

// Uses holds what a Sender uses of the server.
type Uses struct {
	Log    *slog.Logger
	Name   string
	Config func() *config.Config
	Fleet  *fleet.Fleet // nil without a fleet
	File   string       // keeps the records across restarts and upgrades; "" without a store
	// Workflows returns how edits reach this server.
	Workflows func() problem.Workflows
	// Incidents waits for what the secondaries answer only if thorough is set.
	Incidents func(thorough bool) []control.Incident
	// Aftermath, if set, says what has become of failed names and nodes.
	Aftermath func(control.AftermathQuery) control.Aftermath
	// Stalled, if set, reports whether Incidents has long had to do without some of its facts.
	Stalled func() bool
}

// Sender sends this server's share of the fleet's notifications.
type Sender struct {
	Uses
	// Changed must be woken after a reload.
	Changed due.Signal
	// atDiskSince is nil unless doDiskWork is at work.
	atDiskSince atomic.Pointer[time.Time]
	// undelivered and withheld keep the log from repeating a failed delivery, or a withheld heartbeat. Only Run uses withheld.
	undelivered lasting.Faults[string] // by receiver
	withheld    lasting.Fault

	mu       sync.Mutex
	saved    []byte              // the contents of File
	trackers map[string]*tracker // by receiver
	failures map[string]failure  // by receiver, until it accepts a message
	backlogs map[string]backlog  // by receiver
	// finishing is set by Finish, which waits until inFlight is 0.
	finishing bool
	inFlight  int
}

type failure struct {
	err   error
	at    time.Time
	alone bool
	to    config.Receiver
}

// concerns reports whether the failure was that of the receiver as it is configured now.
func (f failure) concerns(to config.Receiver) bool {
	return slices.Equal(f.to.Command, to.Command) && f.to.URL.Equal(to.URL) && f.to.Secret.Equal(to.Secret) && f.to.Format == to.Format
}

// New returns a Sender that does nothing before Run.
func New(u Uses) *Sender {
	return &Sender{
		Uses: u, Changed: due.NewSignal(),
		trackers: map[string]*tracker{}, failures: map[string]failure{}, backlogs: map[string]backlog{},
	}
}

// Run sends messages until ctx is done. Without receivers or a heartbeat, it only waits for Changed.
func (s *Sender) Run(ctx context.Context) {
	s.saved, _ = os.ReadFile(s.File) // without it, messages may be repeated
	var sending sync.WaitGroup
	surveyed := due.NewSignal()
	sending.Go(func() { s.doDiskWork(ctx, surveyed) })
	var lastBeat time.Time
	var tookBefore time.Duration // by the previous survey
	for ctx.Err() == nil {
		var again <-chan time.Time
		c := s.Config().Notifications
		// This loop sends the heartbeat, so that it also stops if the surveys hang.
		for _, to := range heartbeatOf(c) {
			if time.Since(lastBeat) >= routinePause(c.Wait) {
				lastBeat = time.Now()
				if s.mayBeat(c) {
					sending.Go(func() { _ = s.attempt(ctx, to, message{routine: true}) }) // the status shows a failure
				}
			}
			again = time.After(routinePause(c.Wait) - time.Since(lastBeat))
		}
		if len(c.Receivers) > 0 {
			v := view{now: time.Now(), wait: c.Wait, incidents: uncover(s.Incidents(false))}
			took := time.Since(v.now)
			cost := min(took, tookBefore) // a single slow survey may only have waited for the disk
			tookBefore = took
			again = time.After(min(maxPause, max(c.Wait/6, pauseFactor*cost)))
			for _, to := range c.Receivers {
				if job := s.decide(ctx, to, v); job != nil {
					sending.Go(job)
				}
			}
			surveyed.Wake()
		}
		select {
		case <-ctx.Done():
		case <-s.Changed:
		case <-again:
		}
	}
	sending.Wait()
	s.save()
}

// heard returns the other servers that are heard. alone is set if there should be some, and there are none.
func (s *Sender) heard() (names []string, alone bool) {
	status := s.Fleet.Status()
	for _, x := range status.Servers {
		if x.Heard && !x.Self {
			names = append(names, x.Name)
		}
	}
	return names, names == nil && len(status.Servers)+len(status.Unreached) > 1
}

// decide calls a receiver's tracker with the others' claims, and shares its own. It returns the delivery to make, or nil.
func (s *Sender) decide(ctx context.Context, to config.Receiver, v view) (job func()) {
	heard, alone := s.heard()
	v.peers = s.peerClaims(to.Name, heard)
	v.alone = alone
	v.lowest = lowestOf(to)
	v.alerts = keepsAlerts(to)
	for _, member := range s.Config().Fleet.Servers {
		if member.Name != s.Name && !slices.Contains(heard, member.Name) {
			v.silent = append(v.silent, member.Name)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	// A failure while this server was cut off says nothing about the receiver.
	maps.DeleteFunc(s.failures, func(_ string, f failure) bool { return (f.alone && !alone) || v.now.Sub(f.at) > keep })
	t := s.tracker(to.Name, v.now)
	if s.finishing {
		return nil
	}
	if !bytes.Equal(t.pausedURL.Reveal(), to.URL.Reveal()) {
		t.pause = time.Time{}
	}
	if id, r, ok := t.next(v); ok {
		s.inFlight++
		job = func() { s.send(ctx, to, id, r) }
	} else if to.Format == config.FormatAlertmanager {
		if list := t.nextRenewals(v); list != nil {
			job = func() { s.renew(ctx, to, list) }
		}
	}
	s.backlogs[to.Name] = s.backlogs[to.Name].update(t, v)
	s.shareClaims(to.Name, t.claims(v.now))
	return job
}

// peerClaims returns the other servers' claims for a receiver, by incident and server.
func (s *Sender) peerClaims(receiver string, heard []string) map[string]map[string]claim {
	all := map[string]map[string]claim{}
	for _, h := range topicOf(receiver).Heard(s.Fleet) {
		c := h.Value
		if !slices.Contains(heard, h.Server) {
			c = claim{Last: c.Last} // what it has sent stays true
		}
		if all[h.Key] == nil {
			all[h.Key] = map[string]claim{}
		}
		all[h.Key][h.Server] = c
	}
	return all
}

func (s *Sender) shareClaims(receiver string, claims map[string]claim) {
	topicOf(receiver).SetEach(s.Fleet, claims)
}

// topicOf returns the topic of a receiver's claims, whose keys are the IDs of incidents.
func topicOf(receiver string) fleet.Topic[claim] {
	return fleet.Topic[claim]{Name: "notified/" + receiver, Encode: encodeClaim}
}

func encodeClaim(c claim) []byte {
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false) // a headline must fit fleet.MaxSharedSize
	_ = encoder.Encode(c)
	return b.Bytes()
}

// savedRecord is a record in Uses.File, with the parts that its sketch stands for.
type savedRecord struct {
	record
	Parts []string `json:"parts,omitempty"`
}

// tracker returns a receiver's tracker. A new one continues from the saved records.
func (s *Sender) tracker(receiver string, now time.Time) *tracker {
	if s.trackers[receiver] == nil {
		s.trackers[receiver] = &tracker{self: s.Name, entries: map[string]*entry{}}
		var all map[string]map[string]savedRecord
		_ = json.Unmarshal(s.saved, &all)
		for id, r := range all[receiver] {
			e := s.trackers[receiver].entry(id, now)
			e.adopt(r.record)
			e.parts.reportOnly(r.Parts, now)
		}
	}
	return s.trackers[receiver]
}

// doDiskWork reads and writes the sender's files after each survey, until ctx is done. A hung disk stops only this loop.
func (s *Sender) doDiskWork(ctx context.Context, surveyed due.Signal) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-surveyed:
			s.atDiskSince.Store(new(time.Now()))
			preloadRoots(s.Config().Notifications.Receivers)
			s.save()
			s.atDiskSince.Store(nil)
		}
	}
}

// save writes the records if they have changed. The store reports a full disk, and the next call tries again.
func (s *Sender) save() {
	all := map[string]map[string]savedRecord{}
	s.mu.Lock()
	for receiver, t := range s.trackers {
		all[receiver] = map[string]savedRecord{}
		for id, e := range t.entries {
			if e.Last.At != 0 {
				all[receiver][id] = savedRecord{e.Last, e.parts.reported()}
			}
		}
	}
	saved := s.saved
	s.mu.Unlock()
	data, _ := json.Marshal(all)
	if len(all) == 0 || s.File == "" || bytes.Equal(data, saved) {
		return
	}
	if atomicfile.Secret(s.File, atomicfile.Bytes(data)) == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.saved = data
	}
}

func (s *Sender) send(ctx context.Context, to config.Receiver, id string, r record) {
	all := uncover(s.Incidents(true))
	s.mu.Lock()
	t := s.trackers[to.Name]
	m, current := t.compose(id, &r, t.keepUnsent(t.restoreLevels(t.dropHearsay(all))))
	onlyFell := t.entries[id].reminding == levelFell
	previous := time.UnixMilli(t.entries[id].Last.At)
	s.mu.Unlock()
	if s.Aftermath != nil && current && m.needsAftermath() {
		m.aftermath = s.Aftermath(control.AftermathQuery{Parts: m.Ended, FailedAt: previous})
	}

	var err error
	if !current {
		err = errOutdated
	} else if m.isNewsFor(to, r.Kind, onlyFell) {
		err = s.attempt(ctx, to, m)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	t.done(time.Now(), id, r, err == nil)
	s.shareClaims(to.Name, t.claims(time.Now()))
	s.inFlight--
	s.Changed.Wake()
}

// isNewsFor reports whether a receiver needs a message that is due. onlyFell is true if only the level has fallen.
func (m *message) isNewsFor(to config.Receiver, kind string, onlyFell bool) bool {
	switch {
	case onlyFell && m.previous < lowestOf(to):
		return false // the receiver has never heard of the incident
	case keepsAlerts(to):
		return true
	case onlyFell && m.fires(to):
		return false // the chat still gets the incident's messages
	case kind == control.KindOpened, kind == control.KindDropped:
		// These are events. A message about their end would read as if the zone were private again, or had its records back.
		return m.Event == eventStarted || len(m.New) > 0
	}
	return true
}

// compose returns the message in flight, and completes its record. current is false if there is nothing left to say.
func (t *tracker) compose(id string, r *record, all []control.Incident) (m message, current bool) {
	e := t.entries[id]
	switch {
	case !r.Open:
		c := t.describe(id, r, all)
		m = ended(t.self, id, *r, all)
		m.absorbed = c.failed
		m.Ended = c.ended
		return m, true
	case e.reminding == levelFell:
		m, current = recall(t.self, id, eventImproved, *r, all), true
	case e.reminding == stillCritical:
		m, current = recall(t.self, id, eventRepeated, *r, all), true
	default:
		c := t.describe(id, r, all)
		grew := r.Extent.Critical > e.Last.Extent.Critical || severityOf(r.Level) > severityOf(e.Last.Level)
		m, current = ongoing(t.self, id, eventOf(*r, c, grew), all)
		m.New = c.added
		m.Ended = c.ended
	}
	r.Kind = m.Incident.Kind
	r.Headline = humanize.Clip(humanize.Text(m.Incident.Headline), maxHeadline, "..")
	m.first = e.first
	m.alert = severityOf(r.Level)
	m.previous = m.alert
	if e.Last.Open {
		m.previous = severityOf(e.Last.Level)
	}
	return m, current
}

// attempt delivers a message, and notes the outcome for the log and the status.
func (s *Sender) attempt(ctx context.Context, to config.Receiver, m message) error {
	_, alone := s.heard()
	err := deliver(ctx, to, m, func() error {
		// The connection may be the first sign that the network is back.
		if alone && !m.routine && due.Sleep(ctx, reunion) {
			if _, still := s.heard(); !still {
				return errOutdated
			}
		}
		return nil
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	log := s.Log.With("receiver", to.Name, "incident", m.Incident.ID, "state", m.Event)
	t := s.trackers[to.Name]
	if busy, ok := errors.AsType[*busyError](err); ok && t != nil {
		t.pause = time.Now().Add(busy.retryAfter)
		t.pausedURL = to.URL
	}
	if err == nil {
		delete(s.failures, to.Name)
		if s.undelivered.Update(to.Name, lasting.None) == lasting.Ended {
			s.Log.Info("the receiver accepts notifications again", "event", "notification-recovered", "receiver", to.Name)
		}
		if t != nil {
			t.pause = time.Time{}
		}
		if !m.routine {
			log.Info("notification sent", "event", "notification-sent")
		}
	} else if ctx.Err() == nil && !errors.Is(err, errOutdated) {
		s.failures[to.Name] = failure{err, time.Now(), alone, to}
		if s.undelivered.Update(to.Name, lasting.KindOf(err)) == lasting.Began {
			log.Warn("cannot send a notification", "event", "notification-failed", "error", err)
		}
	}
	return err
}

// listReceivers includes the heartbeat.
func (s *Sender) listReceivers() []config.Receiver {
	c := s.Config().Notifications
	return slices.Concat(c.Receivers, heartbeatOf(c))
}

// Test sends a test message to each receiver whose level admits it, and a heartbeat.
func (s *Sender) Test(ctx context.Context, o control.NotificationTest) ([]control.Delivery, error) {
	receivers := s.listReceivers()
	if len(receivers) == 0 {
		remedy := s.Workflows().Config.Apply("add one to notifications.receivers in geodns.yaml")
		return nil, errors.New("no receiver is configured; " + remedy)
	}
	x := control.Incident{ID: "test", Kind: "test", Level: control.LevelOK, Headline: "Notifications from this server arrive here."}
	if o.Critical {
		x.Level = control.LevelCritical
	}
	m := message{Event: eventTest, Server: s.Name, Incident: x, alert: severityOf(x.Level), previous: severityOf(x.Level)}
	list := make([]control.Delivery, len(receivers))
	var sending sync.WaitGroup
	for i, to := range receivers {
		list[i] = control.Delivery{Receiver: to.Name, Skipped: !m.fires(to)}
		if list[i].Skipped {
			continue
		}
		sending.Go(func() {
			err := s.attempt(ctx, to, m)
			if exit, ok := errors.AsType[*exec.ExitError](err); ok {
				list[i].Error = err.Error() + humanize.Aside(strings.Join(strings.Fields(string(exit.Stderr)), " "))
			} else if err != nil {
				list[i].Error = err.Error()
			}
		})
	}
	sending.Wait()
	return list, nil
}

// Problems lists the receivers that are unusable, or did not accept their last message.
func (s *Sender) Problems() (list []problem.Problem) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, to := range s.listReceivers() {
		err := checkFiles(to)
		if f := s.failures[to.Name]; err == nil && f.concerns(to) {
			err = f.err
		}
		test := "geodns notifications test"
		if lowestOf(to) > info {
			test += " --critical"
		}
		if err != nil {
			p := problem.Problem{Code: problem.NotificationFailed, Text: fmt.Sprintf("cannot notify %s: %v", to.Name, err)}
			list = append(list, p.Advise("fix that, then run", test))
		}
	}
	return list
}
