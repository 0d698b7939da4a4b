package innocent

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/control"
	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// This act reboots every name server as the guide says, while other work is going on.

// offFor is longer than the receivers wait by default, after the ten seconds in which a silent primary goes unnoticed.
// GEODNS_TEST_FOR replaces it.
const offFor = 55 * time.Second

// ongoing is what goes on during the reboots.
type ongoing struct{ drains, mailboxes, updates, alert bool }

func (c *company) drawOngoing() ongoing {
	draw := func() bool { return pick(c.random, true, true, false) }
	return ongoing{drains: draw(), mailboxes: draw(), updates: draw(), alert: draw()}
}

// rebootRound has two zones that use the same machines. Each zone lists them at the same three sites.
type rebootRound struct {
	*company
	zones, sites, nodes []string
	// fragile is the only node of the name "app".
	fragile     string
	stopFragile func()
	alert       string // the ID of the open alert, or ""
	stream      *updateStream
}

func (c *company) reboot() { c.rebootDuring(c.drawOngoing()) }

func (c *company) rebootDuring(work ongoing) {
	c.t.Logf("during the reboots: %+v", work)
	r := c.prepareReboots()
	if work.mailboxes {
		c.addMailboxes()
		c.switchMailboxes()
	}
	c.judge()
	if work.drains {
		r.drainInAllWays()
	}
	if work.alert {
		r.openAlert()
	}
	before := r.awaitAgreement()
	if work.updates {
		r.stream = c.startUpdates(r.zones[0])
	}

	for _, i := range c.random.Perm(c.members) {
		r.rebootOne(c.Members[i], before)
	}

	r.stream.end()
	if work.alert {
		r.closeAlert()
	}
	if work.drains {
		r.cancelDrains()
	}
}

func (c *company) prepareReboots() *rebootRound {
	r := &rebootRound{company: c, fragile: c.addAddress()}
	r.stopFragile = c.ServeWeb(r.fragile)
	var records []string
	for range 3 {
		site, node := fmt.Sprint("room", c.nextNumber()), c.addAddress()
		c.ServeWeb(node)
		r.sites = append(r.sites, site)
		r.nodes = append(r.nodes, node)
		records = append(records, fmt.Sprintf(`%s._site TXT "v=site1; net=%s/32"`, site, node), "www 30 A "+node, "api 30 A "+node)
	}
	for _, name := range []string{"www", "api", "app"} {
		records = append(records, name+`._steer TXT "v=steer2; policy=all; check=http"`)
	}
	for range 2 {
		zone := fmt.Sprintf("work%d.%s", c.nextNumber(), mainZone)
		c.writeZone(zone, append(records, "app 30 A "+r.fragile)...)
		c.Clone.Append(c.ZoneFile, c.makeNS(zone)...)
		r.zones = append(r.zones, zone)
	}
	c.commit()
	return r
}

// listDrains returns the arguments of each kind of drain, except for its length.
func (r *rebootRound) listDrains() [][]string {
	return [][]string{
		{r.nodes[0]},
		{r.sites[1], "--name", "api." + r.zones[0], "--name", "api." + r.zones[1]},
		{r.nodes[1], "--zone", r.zones[1]},
		{r.sites[0]},
	}
}

func (r *rebootRound) drainInAllWays() {
	for _, args := range r.listDrains() {
		r.pickMember().MustRun(slices.Concat([]string{"drain"}, args, []string{"--for", pick(r.random, "2h", "forever")})...)
	}
	r.pickMember().MustRun("drain", r.sites[2], "--force", "--at", time.Now().Add(3*time.Hour).UTC().Format(time.RFC3339))
}

// cancelDrains needs only the arguments with which each drain was set.
func (r *rebootRound) cancelDrains() {
	for _, args := range append(r.listDrains(), []string{r.sites[2]}) {
		r.pickMember().MustRun(append([]string{"undrain"}, args...)...)
	}
}

func (r *rebootRound) openAlert() {
	r.stopFragile()
	r.alert = r.awaitMessage("started").Incident.ID
	r.await(func() error {
		for _, m := range r.Members {
			if !slices.ContainsFunc(r.readStatus(m).Incidents, r.isOpenAlert) {
				return fmt.Errorf("%s lacks the incident %s, want it on all servers", m, r.alert)
			}
		}
		return nil
	})
}

func (r *rebootRound) isOpenAlert(x control.Incident) bool {
	return r.alert != "" && (x.ID == r.alert || x.Cause == r.alert)
}

func (r *rebootRound) closeAlert() {
	r.ServeWeb(r.fragile)
	if got := r.awaitMessage("ended"); got.Incident.ID != r.alert {
		r.t.Fatalf("the chat has got %q, want the end of %s", got.Text, r.alert)
	}
}

// awaitMessage returns the next message about the fragile node with an event, and drops those before it.
func (r *rebootRound) awaitMessage(event string) (found message) {
	r.must(harness.Retry(5*time.Minute, 300*time.Millisecond, func() error {
		for _, found = range r.chat.takeMessages() {
			if found.Event == event && found.Incident.Kind == "name-down" { // a notice of an earlier act can come first
				return nil
			}
		}
		return fmt.Errorf("the chat has no message with the event %s, want one", event)
	}))
	return found
}

// outsideView is what clients and operators can see, and what a reboot must not change.
type outsideView struct {
	answers map[question]string
	// drains has the scope and the end of each drain, as the primary lists them.
	drains []string
}

func (r *rebootRound) readAnswers(m *harness.Machine) map[question]string {
	all := map[question]string{}
	for q := range r.asked {
		if q.kind == dns.TypeA {
			got, err := ask(m, r.insider, q)
			all[q] = fmt.Sprint(got, err)
		}
	}
	return all
}

func (r *rebootRound) readDrains() (list []string) {
	for _, d := range r.readStatus(r.findPrimary()).Nodes.Drains {
		end := d.Until.Add(time.Second - 1).Truncate(time.Second).UTC() // zones have whole seconds
		list = append(list, fmt.Sprintf("%s in zone %q for name %q, active %v, until %v", d.Name, d.Zone, d.Owner, d.Active, end))
	}
	slices.Sort(list)
	return list
}

func (r *rebootRound) awaitAgreement() (v outsideView) {
	r.await(func() error {
		v = outsideView{r.readAnswers(r.findPrimary()), r.readDrains()}
		return r.compareAnswers(v)
	})
	return v
}

func (r *rebootRound) compareAnswers(want outsideView) error {
	for _, m := range r.Running() {
		got := r.readAnswers(m)
		for q := range maps.Keys(want.answers) {
			if got[q] != want.answers[q] {
				return fmt.Errorf("%s answers %s with %s, want %s", m, q.name, got[q], want.answers[q])
			}
		}
	}
	return nil
}

func (r *rebootRound) rebootOne(m *harness.Machine, before outsideView) {
	r.t.Logf("rebooting %s; the primary is %s", m, r.findPrimary())
	if r.members > 1 {
		m.MustRun("status", "--wait-safe=90s")
	}
	wasPrimary := m == r.findPrimary()
	m.Stop()
	if wasPrimary && r.members < 3 { // in a fleet, a successor goes on
		r.must(r.stream.checkAcknowledged())
	}

	for back := time.Now().Add(suite.Duration(r.t, offFor)); time.Now().Before(back); {
		r.must(cmp.Or(r.checkChatIsSilent(), r.compareAnswers(before)))
		time.Sleep(5 * time.Second) // paces the checks while the machine is off
	}
	r.must(r.checkIncidents())

	m.Start()
	r.must(r.compareAnswers(before))
	r.await(r.checkIncidents)
	if got := r.readDrains(); !slices.Equal(got, before.drains) {
		r.t.Fatalf("after the reboot of %s, got the drains\n%s\nwant\n%s", m, strings.Join(got, "\n"), strings.Join(before.drains, "\n"))
	}
	r.must(r.checkChatIsSilent())
}

func (r *rebootRound) checkChatIsSilent() error {
	if got := r.chat.takeMessages(); len(got) > 0 {
		return fmt.Errorf("the chat has got %q, want no message during a reboot", got[0].Text)
	}
	return nil
}

// checkIncidents requires the open alert on each running server, and no other.
func (r *rebootRound) checkIncidents() error {
	for _, m := range r.Running() {
		alarms := slices.DeleteFunc(r.readStatus(m).Incidents, func(x control.Incident) bool { return !isAlarm(x) })
		if r.alert != "" && !slices.ContainsFunc(alarms, r.isOpenAlert) {
			return fmt.Errorf("%s has the incidents %+v, want %s", m, alarms, r.alert)
		}
		if others := slices.DeleteFunc(alarms, r.isOpenAlert); len(others) > 0 {
			return fmt.Errorf("%s has the incident %+v, want none because of a reboot", m, others[0])
		}
	}
	return nil
}
