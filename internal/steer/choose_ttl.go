package steer

// TTL returns an answer's TTL in seconds: the zone's value, unless the policy replaces or caps it.
func (r *Rule) TTL(zone uint32, unsteady bool) uint32 { return r.Spec.AnswerTTL(zone, unsteady) }

// TTL returns an answer's TTL in seconds: Rule.TTL, capped at the next scheduled change to the
// rule's answers. clock is the latest time at which the answer may be sent, in Unix milliseconds.
func (lp *LiveProgram) TTL(r *Rule, zone uint32, unsteady bool, clock int64) uint32 {
	ttl := r.TTL(zone, unsteady)
	if lp.Until.Len() > 0 || lp.Now.Len() > 0 {
		ttl = lp.capped(r, ttl, clock)
	}
	return ttl
}

func (lp *LiveProgram) capped(r *Rule, ttl uint32, clock int64) uint32 {
	until := int64(0)
	if lp.Until.Len() > 0 {
		until = lp.Until.At(r.Number)
	}
	if ramp := lp.ramp(r); ramp != nil && (until == 0 || ramp.end < until) {
		until = ramp.end
	}
	if until == 0 {
		return ttl
	}
	left := max(0, (until-clock)/1000)
	return uint32(min(int64(ttl), left))
}

// CurrentTTL returns the TTL of a rule's answers, given current health. See LiveProgram.TTL for the
// arguments.
func (in *Inputs) CurrentTTL(r *Rule, zone uint32, clock int64) uint32 {
	return in.TTL(r, zone, r.unsteady(in), clock)
}
