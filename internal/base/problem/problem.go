// Package problem defines the problems that geodns status reports, and the table of their codes. The metrics, the manual
// and the inventory of a release are derived from that table. A problem is a state, and ends with its cause. For one that
// is remembered, the table says what ends it.
package problem

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"geodns/internal/base/humanize"
)

// Code identifies a kind of problem, and never changes. Table lists all codes.
type Code string

// Problem is something that the operator should know or fix. Programs look at Code, Zone and Peer only,
// so Text and Remedy can be reworded freely.
type Problem struct {
	Code    Code   `json:"code"` // the log's event name, where there is one
	Zone    string `json:"zone,omitempty"`
	Text    string `json:"text"`
	Remedy  string `json:"remedy,omitempty"` // one next step; empty if there is none, or if Text quotes an error that has one
	Unready bool   `json:"unready"`          // it fails /readyz; otherwise it is a warning. Arrange sets it
	Peer    string `json:"-"`                // the address or URL of the fleet's or etcd's server that it is about, if known
	Node    string `json:"-"`                // the address or host of the node that it is about, if any
	File    string `json:"-"`                // the name of the exported file that it is about, if any
	// Command is the part of Remedy that the operator runs, if any. See Advise and Step.
	Command string `json:"command,omitempty"`
	// Serial is the last version that had the records which it reports as lost.
	Serial uint32 `json:"-"`
	// Held is true for a change that waits for a confirmation. Its remedy is complete, because it asks for no new edit.
	Held bool `json:"-"`
	// StaysReady is true for a mild case of a code that usually fails /readyz.
	StaysReady bool `json:"-"`
	// Harmless is true for a secondary that is ahead only in its serials.
	Harmless bool `json:"-"`
	// Names lists the DNS names that it is about, if they are known. It has one a line, so that problems stay comparable.
	Names string `json:"-"`
	// Since is when it began. It is set only for risky changes, and for problems that often end by themselves.
	Since time.Time `json:"-"`
}

// String returns the text and the remedy as one line.
func (p Problem) String() string {
	if p.Remedy == "" {
		return p.Text
	}
	return p.Text + "; " + p.Remedy
}

// Scope tells an owner which problems are needed, if its warnings take long to find.
type Scope bool

const (
	WithWarnings Scope = true
	OnlyUnready  Scope = false // for /readyz, which must be quick
)

// Oldest returns the problem that began first. The list must not be empty.
func Oldest(list []Problem) Problem {
	return slices.MinFunc(list, func(a, b Problem) int { return a.Since.Compare(b.Since) })
}

// Arrange groups problems by code, in the order in which the codes first appear, and sorts each group
// by zone. A group ends with a count after humanize.MaxListed problems, unless it has only one more.
// Each problem gets Unready from its row, and keeps its Command only if the remedy has it.
func Arrange(all []Problem) []Problem {
	var codes []Code
	groups := map[Code][]Problem{}
	for _, p := range all {
		p.Unready = p.Code.Audience().Unready && !p.StaysReady
		p.Command = p.Step().Command
		if groups[p.Code] == nil {
			codes = append(codes, p.Code)
		}
		groups[p.Code] = append(groups[p.Code], p)
	}
	list := []Problem{}
	for _, code := range codes {
		group := groups[code]
		// Those without a zone come last: they may be an owner's own count.
		slices.SortStableFunc(group, func(a, b Problem) int { return cmp.Compare(cmp.Or(a.Zone, "\xff"), cmp.Or(b.Zone, "\xff")) })
		if more := len(group) - humanize.MaxListed; more > 1 {
			text := fmt.Sprintf("%d more problems of this kind (%s)", more, code)
			rest := Problem{Code: code, Text: text, Unready: group[0].Unready, Since: Oldest(group[humanize.MaxListed:]).Since}
			group = append(group[:humanize.MaxListed], rest)
		}
		list = append(list, group...)
	}
	return list
}

// Lines returns a line for each problem that fails /readyz, and for each warning. Neither list is nil.
func Lines(list []Problem) (reasons, warnings []string) {
	reasons, warnings = []string{}, []string{}
	for _, p := range list {
		if p.Unready {
			reasons = append(reasons, p.String())
		} else {
			warnings = append(warnings, p.String())
		}
	}
	return reasons, warnings
}
