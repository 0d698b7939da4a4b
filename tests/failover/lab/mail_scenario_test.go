package lab

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/suite"
)

const (
	mailSmallBatch = 40
	// mailFullBatch is for the samples and recipes, and for harm that hits few messages.
	mailFullBatch = 200
)

// mailScenario is a scenario in which Postfix sends, forwards and receives.
type mailScenario struct {
	scenario
	// domain has the recipients, and defaults to the first zone.
	domain string
	// batchSize is the number of messages for each fault, and defaults to mailSmallBatch.
	batchSize int
	// servers starts the mail servers, and returns the hosts that faults may hit.
	servers func(m *mailSystem) []*host
	// senderSettings are lines for the main.cf of the senders.
	senderSettings []string
	// faults defaults to everyMailFault.
	faults func(r *run, hosts []*host) []mailFault
	// story replaces the faults, for a scenario with its own course of events.
	story func(m *mailSystem, hosts []*host)
	// warnedBy marks zones whose steering harms mail because it does what the operator has asked. It names the rule of
	// geodns check that must say so.
	warnedBy string
}

// compareMail is compare for mail.
func compareMail(t *testing.T, scenarios ...mailScenario) {
	needs.Programs(t, postfixMaster, "/usr/sbin/postqueue")
	for _, s := range scenarios {
		compare(t, s.complete())
	}
}

func (s mailScenario) complete() scenario {
	if s.resolvers == nil {
		s.resolvers = fourResolvers
	}
	if s.variants == nil && s.warnedBy != "" {
		// Signatures do not change what is wrong with such a zone.
		s.variants = []variant{{signed: true}}
	}
	if s.variants == nil {
		s.variants = oneFamily
	}
	if s.domain == "" {
		s.domain = s.zones[0].origin
	}
	if s.batchSize == 0 {
		s.batchSize = mailSmallBatch
	}
	if s.faults == nil {
		s.faults = everyMailFault
	}
	if s.story == nil {
		s.story = func(m *mailSystem, hosts []*host) {
			m.endure(mailFault{kind: mailNoFault})
			for _, fault := range s.faults(m.r, hosts) {
				m.endure(fault)
			}
		}
	}
	if s.warnedBy != "" {
		s.exceptions = []exception{{why: "geodns check warns"}}
	}
	s.busy = true
	var m *mailSystem
	var hosts []*host
	s.setUp = func(r *run) {
		if suite.Lab.Chosen() {
			outlastMailBursts(r)
		}
		m = newMailSystem(r, s.domain, s.batchSize)
		hosts = s.servers(m)
		m.addSenders(s.senderSettings...)
	}
	s.play = func(r *run) {
		s.story(m, hosts)
		if r.steered && s.warnedBy != "" {
			m.requireWarning(s.warnedBy)
			return
		}
		for _, harm := range m.harm {
			r.Errorf("%s; want every message to arrive, without a loop", harm)
		}
	}
	return s.scenario
}

// outlastMailBursts lets more probes fail before a host is down. Postfix starts a process for each
// connection, so on a busy machine a probe waits behind a batch for longer than its shortened timeout.
func outlastMailBursts(r *run) {
	for _, z := range r.zones {
		z.editTags("check", func(_ string, t *tags) { t.set("fall", "12") })
	}
}

// requireWarning demands that geodns check has a finding of a rule, and that mail did suffer.
func (m *mailSystem) requireWarning(rule string) {
	r := m.r
	r.Helper()
	output := harness.MustRun(r, target.Binary, "check", "-o", "json", "--config", filepath.Join(r.dir, "geodns.yaml"))
	var report struct{ Findings []struct{ Rule string } }
	r.must(json.Unmarshal([]byte(output), &report))
	var rules []string
	for _, finding := range report.Findings {
		rules = append(rules, finding.Rule)
	}
	if !slices.Contains(rules, rule) {
		r.Errorf("geodns check has the findings %q, want %s, because of:\n%s", rules, rule, strings.Join(m.harm, "\n"))
	}
	if len(m.harm) == 0 {
		r.Errorf("all mail arrived, want the harm that %s warns of", rule)
	}
}
