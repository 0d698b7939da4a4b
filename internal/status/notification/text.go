package notification

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"geodns/internal/base/humanize"
	"geodns/internal/control"
)

// This file puts a message into words. It says what is broken, who is hit and what to do, in that order.

// Limits that keep a message within one post of a chat.
const (
	maxLine = 600
	// maxStep is for the next step, whose conditions must not be cut off.
	maxStep = 1600
	maxText = 3500
	// A message names this many parts in its subject, in a line of its own, and in its JSON.
	maxPartsInSubject = 3
	maxPartsInLine    = 20
	maxParts          = 200
	maxEffects        = 3
)

// riskyCaveat keeps the end of a warning about a risky change from reading like a repair.
const riskyCaveat = "This warning also ends after an hour and at a restart. " +
	"Unless you have undone or accepted the change, run geodns zone history NAME for the zone in the first message."

// commandsLeftOut is the last line of a message that has no room for all its commands.
const commandsLeftOut = "Some commands do not fit here. Run geodns status to see them."

// label returns the first words, on which the rules of pagers match. They contain no text of users.
func (m *message) label() string {
	label := string(m.Event)
	switch {
	case m.Event == eventStarted:
		label = string(m.Incident.Level)
	case m.Event == eventWorsened, m.Event == eventRepeated, m.Event == eventTest && m.alert == critical:
		label = string(m.Incident.Level) + ", " + label
	}
	return strings.ToUpper(label)
}

// subject returns the first line, which may be all that a pager shows.
func (m *message) subject() string {
	text := m.Incident.Summarise().Headline
	switch m.Event {
	case eventWorsened:
		added, emptied := splitParts(m.New)
		text += listed(" New: ", added, maxPartsInSubject) + listed(" Now empty: ", emptied, maxPartsInSubject)
	case eventImproved:
		news := strings.TrimSpace(m.aftermath.Switches + " " + m.endedParts(maxPartsInSubject))
		text = cmp.Or(news, "The level is now "+string(m.Incident.Level)+".") + " Still open: " + text
	case eventEnded:
		text = strings.TrimSpace(m.aftermath.Switches + ` This alert is over: "` + firstSentence(m.Incident.Headline) + `"`)
		text += listed(" Another incident still affects ", slices.Concat(splitParts(m.absorbed)), maxPartsInSubject)
	}
	return fmt.Sprintf("%s (geodns on %s): %s", m.label(), m.Server, text)
}

// sentenceEnd does not match short or capitalised abbreviations, as in "St. Louis".
var sentenceEnd = regexp.MustCompile(` [a-z]\S{2,}\. `)

// firstSentence shortens a headline. Its further sentences are about the effects at the time, which are out of date.
func firstSentence(headline string) string {
	if at := sentenceEnd.FindStringIndex(headline); at != nil {
		return strings.TrimSpace(headline[:at[1]])
	}
	return headline
}

// splitParts returns the names that are empty apart from the other parts. It omits an empty name that is also among
// those, with a type.
func splitParts(all []string) (others, empty []string) {
	listed := map[string]bool{}
	for _, part := range all {
		if name, ok := control.CutEmptyPart(part); ok {
			empty = append(empty, name)
			continue
		}
		others = append(others, part)
		name, _, _ := strings.Cut(part, " ")
		listed[name] = true
	}
	return others, slices.DeleteFunc(empty, func(name string) bool { return listed[name] })
}

// endedParts returns the sentences about the parts that no longer count and have not switched, with up to limit names in each.
func (m *message) endedParts(limit int) string {
	others, refilled := splitParts(m.Ended)
	with := map[control.Outcome][]string{}
	for _, part := range others {
		outcome := m.aftermath.Outcomes[part]
		with[outcome] = append(with[outcome], part)
	}
	return strings.TrimSpace(listed("Recovered: ", with[control.OutcomeRecovered], limit) +
		listed(" Drained: ", with[control.OutcomeDrained], limit) +
		listed(" No longer steered: ", with[control.OutcomeRemoved], limit) +
		listed(" Ended for ", with[control.OutcomeUnknown], limit) +
		listed(" No longer empty: ", refilled, limit))
}

// listed returns a sentence with up to limit names, or "" if there are none.
func listed(start string, names []string, limit int) string {
	if len(names) == 0 {
		return ""
	}
	if len(names) > limit { // the list cannot be whole, so a few examples do
		limit = min(limit, maxPartsInSubject)
	}
	return start + humanize.List(names, limit) + "."
}

// lines returns the message as plain text, beginning with its subject.
func (m *message) lines() []string {
	return m.spellLines(func(command string) string { return command })
}

// spellLines is like lines, but passes each command that has its own line through spell.
func (m *message) spellLines(spell func(command string) string) []string {
	text := draft{spell: spell}
	b := m.Incident.Summarise()
	text.add(m.subject())
	if m.Event == eventEnded {
		text.addStep(m.aftermath.WayBack, m.Server)
		text.add(m.endedParts(maxPartsInLine))
	} else {
		text.add(b.Reach + " " + b.Impact)
		text.addStep(b.Next, m.Server)
		text.add(m.changedParts(b))
	}
	if m.Incident.Kind == control.KindRisky && (m.Event == eventEnded || len(m.Ended) > 0) {
		text.add(riskyCaveat)
	}
	text.add(b.Detail)
	text.add(m.effects())
	if !m.first.IsZero() { // the time in the detail is that of the latest failure
		text.add(m.first.UTC().Format("First reported on 2 Jan at 15:04 UTC."))
	}
	return text.lines
}

// changedParts lists the parts of an open incident that have failed or ended, unless the other lines name them all.
func (m *message) changedParts(b control.Brief) (text string) {
	failed := slices.Concat(splitParts(m.New))
	mayBeOmitted := len(failed) > maxPartsInSubject
	if m.Event == eventStarted {
		mayBeOmitted = len(failed) >= maxPartsInSubject && !b.NamesAllParts
	}
	if mayBeOmitted || m.Event == eventImproved {
		text = listed("Failed: ", failed, maxPartsInLine)
	}
	if m.Event != eventImproved {
		text += " " + m.aftermath.Switches
	}
	if m.Event != eventImproved || len(m.Ended) > maxPartsInSubject {
		text += " " + m.endedParts(maxPartsInLine)
	}
	return strings.Join(strings.Fields(text), " ")
}

// effects returns the worst consequences that add something to their cause. The JSON has them all.
func (m *message) effects() string {
	var list []string
	for _, x := range m.Consequences {
		if b := x.Summarise(); x.Kind != control.KindWarnings && !b.RestatesCause {
			list = append(list, cmp.Or(b.Effect, b.Headline))
		}
	}
	if more := len(list) - maxEffects; more > 0 {
		list = append(list[:maxEffects], fmt.Sprintf("The status lists %d more.", more))
	}
	return strings.Join(list, " ")
}

// draft collects the lines of a message, up to maxText.
type draft struct {
	spell func(command string) string
	lines []string
	size  int
}

func (d *draft) add(text string) { d.addUpTo(maxLine, text) }

func (d *draft) addUpTo(limit int, text string) {
	d.addWhole(clipClauses(humanize.Text(strings.TrimSpace(text)), limit))
}

// addWhole adds a line, and reports whether it fits. No line is added after one that does not.
func (d *draft) addWhole(text string) (fits bool) {
	d.size += len(text)
	if text != "" && d.size < maxText {
		d.lines = append(d.lines, text)
	}
	return d.size < maxText
}

// wholeClauses matches a text up to the end of its last clause. A dot alone may end a zone's name in a command.
var wholeClauses = regexp.MustCompile(`^(.*)(?:; |\. \p{Lu})`)

// clipClauses shortens a text by whole clauses, so that no half of a command stays, unless little else would.
func clipClauses(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	text = humanize.Clip(text, limit, "")
	if whole := wholeClauses.FindStringSubmatch(text); whole != nil && len(whole[1]) > limit/4 {
		text = whole[1]
	}
	return text + ".."
}

// addStep adds advice, if there is any. The line before its commands names the server, if they work only there.
func (d *draft) addStep(a *control.Advice, server string) {
	if a == nil {
		return
	}
	text := cmp.Or(a.Brief, strings.TrimSpace(a.Short+" "+a.Long))
	if len(a.Commands) > 0 {
		text = strings.TrimRight(text, ".:")
		if !a.NamesServer && slices.ContainsFunc(a.Commands, control.IsForOneServer) {
			text += " (on " + server + ")"
		}
		text += ":"
	}
	d.addUpTo(maxStep, text)
	for _, command := range a.Commands {
		if !d.addWhole(d.spell(humanize.Text(command))) {
			d.lines = append(d.lines, commandsLeftOut)
			return
		}
	}
	d.add(a.BriefRest)
}
