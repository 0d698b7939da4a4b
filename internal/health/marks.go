package health

// Mark is something that answers know of a target besides its State. A target is out if it is down or Flaky.
type Mark uint8

// Mark values.
const (
	// Reached means that the target is down, although some name server reaches it. It is used only when nothing is live.
	Reached Mark = iota
	// Flaky means that the target fails so many probes that answers should avoid it.
	Flaky
	// NeverPassed means that the target fails its probes, but counts as live, because no server has seen it pass.
	NeverPassed
	// Serving means that the target is out, but has recently given a right reply, even a late one.
	Serving
	// Busy means that the target is Serving, and has failed as nodes do under load: with late replies, or now and then.
	Busy
	// Restarted means that the target is out because it was stopped once or was Busy, and that it passes its probes again.
	Restarted
	// Accepting means that the target is down, but accepts connections.
	Accepting
	// JustStopped means that the target is down, but worked a moment ago, and so may be restarting. Each server derives
	// it from the verdicts, without a vote of its own.
	JustStopped
	// Deferring means that the target is a mail server that passes its check, but defers mail, as with a full queue.
	Deferring
	// Contested means that the target is down for this server, and up for as many other sites.
	Contested
	// Marks is the number of marks.
	Marks
)

// Has reports whether the target in slot has a mark.
func (v *Verdicts) Has(m Mark, slot uint32) bool { return v != nil && v.marks[m].has(slot) }

// Any reports whether some target has a mark.
func (v *Verdicts) Any(m Mark) bool { return v != nil && v.marks[m].count > 0 }

// Reached reports whether the target in slot has that mark.
func (v *Verdicts) Reached(slot uint32) bool { return v.Has(Reached, slot) }

// Flaky reports whether the target in slot has that mark.
func (v *Verdicts) Flaky(slot uint32) bool { return v.Has(Flaky, slot) }

// SetMark gives a slot a mark or removes it, and reports whether that is a change.
func (t *Table) SetMark(m Mark, slot uint32, has bool) (changed bool) {
	if changed = t.now.marks[m].set(slot, has); changed {
		t.last = nil
	}
	return changed
}

// VoteMark reports whether a target gets a mark that speaks for it. A ballot is Up for the mark. On a tie, some site
// has seen the target work.
func VoteMark(own State, t Tally) bool {
	return t.Servers.With(own).Up > 0 && t.majority(own) != Down
}
