package primarybyetcd

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"geodns/internal/control"
)

const (
	// mailName has one node, at mailAddress.
	mailName = "webmail.shop.example"
	// pagerWait is notifications.wait.
	pagerWait = 10 * time.Second
	// knownAfter is the age from which an end cannot be meant for an earlier outage of the same subject.
	knownAfter = 30 * time.Second
)

// pager is a receiver that judges messages by the test's own record of outages, and never by a status:
//
//  1. No message says that an outage has ended while it lasts.
//  2. Each lasting outage gets an open alert, once the receiver works.
//
// The subject of an outage is a name server or mailName.
type pager struct {
	c      *cluster
	broken atomic.Bool // it refuses all messages

	mu      sync.Mutex
	lasting map[string]*lastingOutage // by subject
	alerts  map[string][]string       // the outages that each open alert has reported, by the incident's ID
}

type lastingOutage struct {
	since    time.Time
	reported bool
}

// page is the part of a message that the rules need.
type page struct {
	Event, Server, Text string
	Ended               []string
	Incident            control.Incident
	Consequences        []control.Incident
}

func (c *cluster) mailAddress() string { return c.fleet.Address(3, 1) }

// addPager gives a fleet that has not started a pager, and mailName, whose node is down.
func (c *cluster) addPager() {
	c.pager = &pager{c: c, lasting: map[string]*lastingOutage{}, alerts: map[string][]string{}}
	listener, err := net.Listen("tcp", c.fleet.Address(1, 1)+":0")
	c.must(err)
	server := &http.Server{Handler: c.pager}
	go func() { _ = server.Serve(listener) }()
	c.Cleanup(func() { _ = server.Close() })

	c.clone.Append(zoneFile, "webmail A "+c.mailAddress(), quickCheck, `webmail._steer TXT "v=steer2; policy=all; check=quick"`)
	c.clone.Write("pager.secret", "http://"+listener.Addr().String()+"/\n")
	c.clone.MustShell("geodns seal pager.secret")
	c.clone.Set(fmt.Sprintf("probe-allow: [10.%d.0.0/16]", c.fleet.Network),
		fmt.Sprintf("notifications: {wait: %v, receivers: [{name: pager, url-file: pager.secret.age}]}", pagerWait))
	c.deliver(c.servers...)
}

// begin notes an outage that the test has just caused.
func (p *pager) begin(subject string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lasting[subject] = &lastingOutage{since: time.Now()}
}

// record is like begin, and returns a repair that first ends the outage on the record.
func (p *pager) record(subject string, repair func()) func() {
	p.begin(subject)
	return func() {
		p.mu.Lock()
		delete(p.lasting, subject)
		p.mu.Unlock()
		repair()
	}
}

func (p *pager) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var m page
	if p.broken.Load() || json.NewDecoder(r.Body).Decode(&m) != nil { // the sender may have been killed
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	headline, _, _ := strings.Cut(m.Text, "\n")
	p.c.Logf("%s %s sent %s %s: %s", clock(time.Now()), m.Server, m.Event, m.Incident.ID, headline)
	p.mu.Lock()
	defer p.mu.Unlock()
	if slices.Contains(m.Ended, mailName+" A") {
		p.judgeEnd(m, []string{mailName})
	}
	if m.Event == "ended" {
		p.judgeEnd(m, p.subjectsOf(m.Incident.ID))
		delete(p.alerts, m.Incident.ID)
		return
	}
	for _, x := range append(m.Consequences, m.Incident) {
		for _, subject := range p.subjectsOf(x.ID) {
			if o := p.lasting[subject]; o != nil {
				o.reported = true
				p.alerts[m.Incident.ID] = append(p.alerts[m.Incident.ID], subject)
			}
		}
	}
}

// subjectsOf returns the subjects that an incident declares to be down.
func (p *pager) subjectsOf(id string) (subjects []string) {
	if survivor, ok := strings.CutPrefix(id, "cut-off:"); ok { // it cannot tell that from the loss of all others
		for _, other := range without(p.c.machines, p.c.named(survivor)) {
			subjects = append(subjects, other.Name)
		}
		return subjects
	}
	if servers, ok := strings.CutPrefix(id, "fleet-silent:"); ok {
		return strings.Split(servers, ",")
	}
	if id == "name-down" {
		return []string{mailName}
	}
	return nil
}

// judgeEnd applies rule 1. An alert about two servers may end when one returns, and rule 2 then covers the other.
func (p *pager) judgeEnd(m page, subjects []string) {
	mayBeOver := func(subject string) bool {
		o := p.lasting[subject]
		return o == nil || (!o.reported && time.Since(o.since) < knownAfter)
	}
	if len(subjects) > 0 && !slices.ContainsFunc(subjects, mayBeOver) {
		p.c.Errorf("%s %s says that the outage of %v has ended, want no end while it lasts:\n%s", clock(time.Now()), m.Server, subjects, m.Text)
	}
}

// awaitAlerts applies rule 2.
func (p *pager) awaitAlerts() {
	p.c.Helper()
	p.c.await("each lasting outage has an open alert", func() error {
		p.mu.Lock()
		defer p.mu.Unlock()
		var named []string
		for _, subjects := range p.alerts {
			named = append(named, subjects...)
		}
		for subject, o := range p.lasting {
			if !slices.Contains(named, subject) {
				return fmt.Errorf("%s has been down since %s, but the open alerts are %v", subject, clock(o.since), p.alerts)
			}
		}
		return nil
	})
}
