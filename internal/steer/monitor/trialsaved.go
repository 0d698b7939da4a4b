package monitor

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
)

// This file finds the previous checks at startup: of the trials that the last process saved, and of the checks that were
// edited while the server was stopped.

// SavedTrial names the check that decides in place of an edited one. The verdicts are saved under Previous.
type SavedTrial struct {
	Zone     string `json:"zone"`
	Check    string `json:"check"`
	For      string `json:"for,omitzero"` // as in steer.Check
	Previous string `json:"previous"`     // as in Key.Check
}

// ExportTrials returns the trials in a fixed order, to be restored after a restart.
func (m *Monitor) ExportTrials() (list []SavedTrial) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for t := range m.trials.members {
		for _, check := range m.trials.checksOf(t) {
			list = append(list, SavedTrial{Zone: check.zone, Check: check.name, For: t.sentName, Previous: t.fallback.key.Check})
		}
	}
	slices.SortFunc(list, func(a, b SavedTrial) int {
		return cmp.Or(cmp.Compare(a.Zone, b.Zone), cmp.Compare(a.Check, b.Check), cmp.Compare(a.For, b.For), cmp.Compare(a.Previous, b.Previous))
	})
	return slices.Compact(list)
}

// RestoreTrials supplies the saved trials that belong to the verdicts from Restore. Call it before Run.
func (m *Monitor) RestoreTrials(list []SavedTrial) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.kept.trials = list
}

// editsSince finds the edits at startup. Only a target without a saved verdict of its own can be edited.
func (ts *trials) editsSince(kept *keptVerdicts) (list []edit) {
	onTrial := indexTrials(kept)
	unused := ts.indexUnused(kept)
	for t := range ts.targets.all {
		if t.judged.State != health.Unknown {
			continue
		}
		from := t.closestOf(onTrial.find(t))
		resumes := from != nil
		if !resumes {
			from = t.guessPrevious(unused)
		}
		if from != nil {
			from.wasUp = kept.verdicts[from.key.stored()].State == health.Up
			list = append(list, edit{target: t, from: *from, resumes: resumes})
		}
	}
	return list
}

// savedKeys lists the keys of saved verdicts by what a target has in common with them.
type savedKeys map[savedSubject][]Key

type savedSubject struct {
	node, sent string
	check      checkName // zero if it is unknown
}

// add lists a key under its subject, and for any name.
func (s savedKeys) add(subject savedSubject, k Key) {
	s[subject] = append(s[subject], k)
	subject.sent = anySent
	s[subject] = append(s[subject], k)
}

// indexTrials returns the keys of the verdicts that saved trials gave.
func indexTrials(kept *keptVerdicts) savedKeys {
	byText := map[string][]SavedTrial{}
	for _, tr := range kept.trials {
		byText[tr.Previous] = append(byText[tr.Previous], tr)
	}
	index := savedKeys{}
	for k := range kept.verdicts {
		for _, tr := range byText[k.Check] {
			index.add(savedSubject{node: k.Node(), sent: tr.For, check: checkName{tr.Zone, tr.Check}}, k)
		}
	}
	return index
}

// find returns the keys that a target's trial had. Like targetSet.predecessor, it allows for an added or removed host=.
func (s savedKeys) find(t *target) []Key {
	for _, name := range t.names {
		subject := savedSubject{node: t.key.Node(), sent: t.sentName, check: checkName{name.zone, name.check}}
		if s[subject] == nil {
			subject.sent = ""
			if t.sentName == "" {
				subject.sent = anySent
			}
		}
		if keys := s[subject]; keys != nil {
			return keys
		}
	}
	return nil
}

// indexUnused returns the keys of the saved verdicts that no target has.
func (ts *trials) indexUnused(kept *keptVerdicts) savedKeys {
	index := savedKeys{}
	for k := range kept.verdicts {
		if ts.targets.hasSaved(k) {
			continue
		}
		subject := savedSubject{node: k.Node()}
		if check, ok := k.parseCheck(); ok && check.SendsName {
			subject.sent = check.SentName()
		}
		index.add(subject, k)
	}
	return index
}

// guessPrevious returns the check that a target had before the server was stopped, or nil. Saved verdicts don't name their
// checks, so it is the most similar unused one of the node. The check of another steered name is no candidate.
func (t *target) guessPrevious(unused savedKeys) *fallback {
	node := t.key.Node()
	if t.sentName == "" {
		return t.closestOf(unused[savedSubject{node: node, sent: anySent}])
	}
	return t.closestOf(slices.Concat(unused[savedSubject{node: node, sent: t.sentName}], unused[savedSubject{node: node}]))
}

// closestOf returns the check that differs from the target's in the fewest tags, or nil.
func (t *target) closestOf(keys []Key) (best *fallback) {
	least := math.MaxInt
	for _, k := range keys {
		distance := t.key.distanceTo(k)
		if isCloser := distance < least || (distance == least && k.Check < best.key.Check); !isCloser {
			continue
		}
		if check, ok := k.parseCheck(); ok {
			best, least = &fallback{key: t.key.withCheck(k.Check), check: check}, distance
		}
	}
	return best
}

// distanceTo returns the number of tags in which two checks differ.
func (k Key) distanceTo(other Key) int {
	tags, others := strings.Split(k.Check, "; "), strings.Split(other.Check, "; ")
	return countMissing(tags, others) + countMissing(others, tags)
}

// countMissing returns how many of the tags other lacks.
func countMissing(other, tags []string) (n int) {
	for _, tag := range tags {
		if !slices.Contains(other, tag) {
			n++
		}
	}
	return n
}

// parseCheck rebuilds the check of a saved key. ok is false unless the check has the same text again.
func (k Key) parseCheck() (check steertxt.Check, ok bool) {
	hostPrefix := hostKey(k.host(), "").Check
	text := strings.TrimPrefix(k.Check, hostPrefix)
	record, node, _ := strings.Cut(text, "; node=") // Check.Node is no tag
	check, _ = steertxt.ParseCheck([]byte(record), steertxt.Origin{Apex: []byte{0}})
	check.Node = node
	return check, check.String() == text
}
