package steer

// A failover step is identified by name. If the name disappears from the zone, as when a site is
// renamed, the step is matched by its addresses, since it is still the same database.

// addressesOf returns a step's addresses, concatenated in 16-byte form.
func (r *Rule) addressesOf(step int) string {
	var all []byte
	r.eachOf(&r.steps[step], func(x *member) {
		all = append(all, x.longID()...)
	})
	return string(all)
}

// longID is like id, but always has 16 bytes.
func (x *member) longID() string {
	if x.alias != nil {
		return x.id()
	}
	a := x.addr.As16()
	return string(a[:])
}

// stepOf returns the index of the previously active step, or -1 if it was removed.
func (r *Rule) stepOf(x *failoverMemory) int {
	if i := r.stepNamed(x.Step); i >= 0 || x.addresses == "" {
		return i
	}
	best := -1
	most := 0
	for i := range r.steps {
		same := 0
		r.eachOf(&r.steps[i], func(m *member) {
			if x.had(m.longID()) {
				same++
			}
		})
		if same > most {
			best, most = i, same
		}
	}
	return best
}

// had reports whether the previously active step had a member.
func (x *failoverMemory) had(id string) bool {
	for at := 0; at < len(x.addresses); at += len(id) {
		if x.addresses[at:at+len(id)] == id {
			return true
		}
	}
	return false
}

// ActiveStep returns the active failover step stored in x, under the step's current name.
func (r *Rule) ActiveStep(x *RuleState) FailoverState {
	s := x.Serves()
	if x != nil {
		if i := r.stepOf(&x.failoverMemory); i >= 0 {
			s.Step = r.steps[i].name
		}
	}
	return s
}
