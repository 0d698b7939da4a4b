package keymgr

import (
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/control"
	"geodns/internal/dns/dnssec"
	"geodns/internal/status/overview"
)

// worstIncident returns the first incident in the status of the machine.
func (m *machine) worstIncident() control.Incident {
	synctest.Wait()
	var status control.Status
	status.DNSSEC, status.Problems = m.Summary()
	return overview.Incidents(&overview.Input{Now: time.Now(), Snapshot: m.Snapshot.Load(), Status: &status, Meter: &overview.Meter{}})[0]
}

func TestExpiryIsCriticalInTime(t *testing.T) {
	t.Parallel()
	// Each fault happens while the primary is stopped, and returns the machine that serves the zone afterwards.
	for name, fault := range map[string]func(*machine) *machine{
		"the private key is gone": func(m *machine) *machine {
			m.remove(m.keyFiles("*.private")...)
			m.start()
			return m
		},
		"the primary has no keys": func(m *machine) *machine {
			m.remove(filepath.Join(m.home, "keys"))
			m.start()
			return m
		},
		"a secondary gets no new version": func(primary *machine) *machine {
			m := primary.n.newMachine(asSecondary)
			m.start()
			m.copy(m.n.secondary)
			return m
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, n *internet) {
				primary := n.secure()
				primary.stop()
				m := fault(primary)
				expires := dnssec.Inspect(m.serving(example)).Expires
				date := expires.UTC().Format("2 Jan 2006")
				time.Sleep(time.Until(expires) - 3*day - time.Minute)
				for _, want := range []control.Level{control.LevelWarning, control.LevelCritical} {
					if x := m.worstIncident(); x.Level != want || !x.Deadline.Equal(expires) || !strings.Contains(x.Headline, date) {
						t.Errorf("with %v left, the incident is %+v, want the level %s and the deadline %v", time.Until(expires), x, want, expires)
					}
					time.Sleep(time.Minute)
				}
			})
		})
	}
}

func TestMostUrgentZoneNeedNotExpireFirst(t *testing.T) {
	var sum control.SigningSummary
	addFailing(&sum, &control.Signing{Zone: "short-lived.", Expires: time.Now().Add(day), Lifetime: day})
	addFailing(&sum, &control.Signing{Zone: "stuck.", Expires: time.Now().Add(2 * day), Lifetime: 30 * day})
	addFailing(&sum, &control.Signing{Zone: "never-signed."})
	if got := sum.MostUrgent.Zone; got != "stuck." {
		t.Errorf("the most urgent zone is %q, want stuck.", got)
	}
}
