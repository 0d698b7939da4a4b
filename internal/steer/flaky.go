package steer

import "geodns/internal/health"

// A flaky node works for some of its clients, so it is left out only while better nodes can take them. The
// Chooser first tries the stage Steady, at which flaky targets count as down. If that gives nothing, they are
// live like any other.

// avoidsFlaky reports whether the stage Steady can apply. A name has only one writer, flaky or not.
func (in *Inputs) avoidsFlaky(r *Rule) bool {
	return in.Slots != nil && in.Verdicts.Any(health.Flaky) && r.needsWriter == nil
}

// stageAt returns the stage at which a pass judges a site. A site keeps its flaky nodes if it needs them for its
// floor, unless it has no steady one.
func (r *Rule) stageAt(in *Inputs, s SiteID, p pass) Stage {
	if p.stage != Steady || !r.hasFloor() || r.up(in, s, V4, Steady, nil) {
		return p.stage
	}
	if r.anyAt(s, func(x *member) bool { return r.eligible(in, x, Steady) == Eligible }) {
		return Normal
	}
	return Steady
}

// Flaky reports whether the member is live, but answers avoid it where they can.
func (x *Member) Flaky() bool {
	return x.in.avoidsFlaky(x.rule) && x.At(Normal) == Eligible && x.At(Steady) != Eligible
}
