package monitor

import (
	"cmp"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
)

// Trial describes an edited check that no node passes, although some passed it before the edit.
type Trial struct {
	Zone, Check, Edit string
	Previous          string // the check before the edit, in canonical form; it can hold secrets
	Node, Failure     string // one node, and why it fails

	sentName string  // the host name in Previous, which its record may leave to the policy
	example  *target // that of Node; Monitor.mu guards it
}

// Problem describes the trial for the status and the log.
func (t *Trial) Problem() problem.Problem {
	return problem.Problem{
		Code: problem.CheckOnTrial, Zone: t.Zone,
		Text: fmt.Sprintf("no node passes the edited check %s in %s (%s): %s: %s; the edit is not in force until a node passes it",
			t.Check, t.Zone, t.Edit, t.Node, t.Failure),
		Remedy: "revert the edit on the primary",
	}
}

func (t *Trial) log(to *slog.Logger) {
	p := t.Problem()
	to.Warn("edited check fails on every node", "event", string(p.Code), "check", t.Check, "zone", t.Zone, "reason", p.Text, "remedy", p.Remedy)
}

// IsPrevious reports whether a record declares the check as it was before the edit.
func (t *Trial) IsPrevious(rr wire.RR) bool {
	if rr.Type != wire.TypeTXT || wire.NameString(rr.Owner) != t.Check+"._check."+t.Zone {
		return false
	}
	text, _ := wire.JoinText(rr.Data)
	c, _ := steertxt.ParseCheck(text, steertxt.Origin{Apex: []byte(zonefile.Apex(t.Zone))})
	if c.SendsName {
		c = c.Overridden(t.Check, t.sentName)
	}
	return c.String() == t.Previous
}

// describeEdit lists the tags that differ.
func describeEdit(from, to *steertxt.Check) string {
	was, is := strings.Split(from.String(), "; "), strings.Split(to.String(), "; ")
	added, removed := tagsNotIn(was, is), tagsNotIn(is, was)
	if added == removed { // only hidden values differ
		return "another " + strings.ReplaceAll(added, "...", "")
	}
	return added + ", was " + removed
}

// tagsNotIn returns the tags that other lacks, without the values that can hold a token.
func tagsNotIn(other, tags []string) string {
	var list []string
	for _, tag := range tags {
		if slices.Contains(other, tag) {
			continue
		}
		if key, _, _ := strings.Cut(tag, "="); slices.Contains([]string{"path", "header", "send", "body"}, key) {
			tag = key + "=..."
		}
		list = append(list, tag)
	}
	return cmp.Or(humanize.Text(strings.Join(list, " ")), "the default")
}
