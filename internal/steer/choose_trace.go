package steer

import (
	"fmt"
	"strings"
)

// Trace records how an answer was selected, for geodns explain. The query path passes a nil Trace,
// which records nothing.
type Trace struct {
	Rule   *Rule
	Family Family
	// Ranked lists the client's sites, best first, and may omit distant ones that were not needed.
	// It is nil if the policy has no ranking or the client's location is unknown. Scope is the
	// ranking's ECS scope.
	Ranked []SiteID
	Scope  uint8
	Steps  []TraceStep
	// Candidates holds the indexes of the records left after filtering.
	Candidates []uint16
	// Picked holds the indexes of the chosen records, in order.
	Picked []uint16
	// Grouped is set if records were left out because they are not in the first one's signed group.
	Grouped bool

	now Stage
}

// TraceStep is one option, such as a site or record, that was considered for the answer.
type TraceStep struct {
	Stage Stage
	// Site (a rule-local ID) or Member (a record index) identifies the option. If neither is set,
	// What describes it.
	Site   SiteID // or NoSite
	Member int    // or -1
	What   string
	// Why is the reason for excluding the option, or "" if it was included.
	Why    string
	Family Family // the record's family
	// Passed is set if the option is live but was skipped for this client, because it accepts only
	// Share percent of its clients.
	Passed bool
	Share  int
}

// Overflow is the value of TraceStep.What when every live site and node has diverted the client.
const Overflow = "overflow"

// ServedOverIPv4 is the value of TraceStep.What when an AAAA answer goes without the last resort, because IPv4 works.
const ServedOverIPv4 = "served over IPv4"

// Serves is the value of TraceStep.Why when the active failover step has no live record of the
// queried address family.
const Serves = "is active but has no live record of this address family"

const (
	whyNoRecord    = "has no record of this address family"
	whyNothing     = "has no eligible record"
	whyNeverPassed = "has never passed a probe, and another site is up"
	whyFloor       = "has too few live nodes"
	whyOther       = "is not live in the other address family"
	whyFamily      = "has too few live %s records; A and AAAA must use the same site"
	whyNodes       = "all of its nodes were skipped for this client"
	whyOverflow    = "all live sites or nodes were skipped for this client; using one anyway"
)

func (t *Trace) on() bool { return t != nil }

func (t *Trace) begin(r *Rule, f Family) {
	if t != nil {
		*t = Trace{Rule: r, Family: f}
	}
}

func (t *Trace) stage(s Stage) {
	if t != nil {
		t.now = s
	}
}

func (t *Trace) stepCount() int {
	if t == nil {
		return 0
	}
	return len(t.Steps)
}

// keepSteps forgets all but the first n steps.
func (t *Trace) keepSteps(n int) {
	if t != nil {
		t.Steps = t.Steps[:n]
	}
}

func (t *Trace) ranked(order []SiteID, scope uint8) {
	if t == nil {
		return
	}
	t.Scope = scope
	if order != nil {
		t.Ranked = t.Rule.mapping.SitesOf(order...)
	}
}

func (t *Trace) site(s SiteID, why string) {
	if t != nil {
		t.Steps = append(t.Steps, TraceStep{Stage: t.now, Site: s, Member: -1, Why: why})
	}
}

func (t *Trace) member(f Family, i int, w Eligibility) {
	if t != nil {
		t.Steps = append(t.Steps, TraceStep{Stage: t.now, Site: NoSite, Member: i, Family: f, Why: w.String()})
	}
}

// belowFloor records that a site is below its floor, naming the family if it is not the queried
// one.
func (t *Trace) belowFloor(s SiteID, asked, below Family) {
	why := whyFloor
	if below != asked {
		why = fmt.Sprintf(whyFamily, familyNames[below])
	}
	t.site(s, why)
}

func (t *Trace) passedSite(s SiteID, p part) {
	if t != nil {
		t.Steps = append(t.Steps, TraceStep{Stage: t.now, Site: s, Member: -1, Why: p.String(), Passed: true, Share: percent(p.share())})
	}
}

func (t *Trace) passedMember(f Family, i int, p part) {
	if t != nil {
		t.Steps = append(t.Steps, TraceStep{
			Stage: t.now, Site: NoSite, Member: i, Family: f, Why: p.String(), Passed: true, Share: percent(p.share()),
		})
	}
}

// String describes why a site or node does not get all its clients.
func (p part) String() string {
	var why []string
	if p.spill < Whole {
		why = append(why, fmt.Sprintf("spills %d %%", percent(Whole-p.spill)))
	}
	if p.ramp < Whole {
		why = append(why, fmt.Sprintf("is ramped up to %d %%", percent(p.ramp)))
	}
	if p.agent < Whole {
		why = append(why, fmt.Sprintf("is limited to %d %% by its agent", percent(p.agent)))
	}
	return strings.Join(why, ", ") + ": skipped for this client"
}

func (t *Trace) note(what, why string) {
	if t != nil {
		t.Steps = append(t.Steps, TraceStep{Stage: t.now, Site: NoSite, Member: -1, What: what, Why: why})
	}
}

func (t *Trace) candidates(list []uint16) {
	if t != nil {
		t.Candidates = append([]uint16(nil), list...)
	}
}

func (t *Trace) picked(a, b []uint16) {
	if t != nil {
		t.Picked = append(append([]uint16(nil), a...), b...)
	}
}
