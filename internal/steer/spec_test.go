package steer_test

import "slices"

// This file is the specification of steering. It says what clients need from an answer, and knows nothing
// of how the answer is chosen. spec_scene_test.go builds the zones, and spec_states_test.go runs them.

// rules lists what every answer must satisfy. A rule names the client or machine for which the answer is wrong, or returns "".
var rules = []struct {
	text  string
	check func(*view) string
}{
	{"a client that can reach a working machine with plain DNS reaches one", (*view).servesEveryClient},
	{"a client gets no last resort while it can reach a working machine", (*view).keepsLastResortLast},
	{"a machine that is dead or drained is answered only if some client needs it", (*view).leavesOutTheUseless},
	{"a flaky machine is not answered while a sound one serves every client", (*view).leavesOutTheFlaky},
	{"each priority has all its sound hosts, or as many as answers= allows", (*view).hasTheSoundHosts},
	{"a short answer has more hosts only for clients that need them", (*view).staysShort},
	{"a sender finds an address wherever plain DNS has one", (*view).bouncesNoSender},
	{"a backup that forwards finds a main server, and a working one if there is any", (*view).bouncesNoBackup},
	{"a main server is not left to backups that may forward only because it has lost IPv6", (*view).keepsMainOverIPv4},
	{"a failover keeps clients with both families at a sound first step", (*view).keepsToFirstStep},
	{"failback=manual keeps all clients at one step", (*view).keepsToOneStep},
}

// exemptions lists the choices of an operator that may leave a client unserved. docs/steering.md lists them too.
var exemptions = []struct {
	text    string
	applies func(v *view, c client) bool
}{
	{"the active step has no IPv6 address", func(v *view, c client) bool {
		return c == onlyIPv6 && v.activeStepLacks(c)
	}},
	{"failback=manual keeps all clients at one step", func(v *view, c client) bool {
		return v.manual && (v.activeStepLacks(c) || (v.gaveWay(c) && !v.someStepIsSound()))
	}},
	{"a CNAME has one host for all clients", func(v *view, c client) bool {
		lacksFamily := slices.ContainsFunc(v.answered(both), func(m machine) bool { return !m.has(c) })
		noWholeHost := v.floor > 0 || !slices.ContainsFunc(v.allowed(), machine.works)
		return v.kind == cname && (lacksFamily || (v.gaveWay(c) && noWholeHost))
	}},
	{"the sites of an only=yes have no IPv6 address", func(v *view, c client) bool {
		return v.confined && v.lastResort[onlyIPv6] && best(v.allowed(), onlyIPv6) == absent
	}},
}

// gaveWay reports whether the clients of the other family got at least what this client could have had. Of two families
// that work, IPv4 wins.
func (v *view) gaveWay(c client) bool {
	possible := min(best(v.allowed(), c), flaky)
	return c != both && v.got(both&^c) >= possible && (c == onlyIPv6 || possible == reached)
}

// unserved reports whether a client gets less than plain DNS gives it. A flaky machine counts as working.
func (v *view) unserved(c client) bool {
	possible := min(best(v.allowed(), c), flaky)
	if possible == reached && v.empty != "" {
		return false // empty= is preferred to a machine that most name servers cannot reach
	}
	return possible >= reached && v.got(c) < possible
}

// exemption returns the text of the first exemption that applies to a client, or "".
func (v *view) exemption(c client) string {
	for _, e := range exemptions {
		if e.applies(v, c) {
			return e.text
		}
	}
	return ""
}

func (v *view) servesEveryClient() string {
	return firstClient(func(c client) bool { return v.unserved(c) && v.exemption(c) == "" })
}

func (v *view) keepsLastResortLast() string {
	return firstClient(func(c client) bool {
		// A client with both families prefers IPv6, and tries IPv4 only if that gives it nothing.
		resorts := v.lastResort[c]
		if c == both {
			resorts = v.lastResort[onlyIPv6] || (v.lastResort[onlyIPv4] && v.got(onlyIPv6) < flaky)
		}
		return resorts && best(v.allowed(), c) >= flaky && v.exemption(c) == ""
	})
}

func (v *view) leavesOutTheUseless() string {
	if v.kind == mx || v.kind == srv {
		return v.firstHost(func(m machine) bool { return m.offers(both) <= down && !v.someoneNeeds(m) })
	}
	return firstClient(func(c client) bool {
		useless := func(m machine) bool { return m.offers(c) <= down }
		return best(v.allowed(), c) >= flaky && c != both && slices.ContainsFunc(v.answered(c), useless) && v.exemption(c) == ""
	})
}

// someoneNeeds reports whether a host that does not work has a reason to be in an MX or SRV answer.
func (v *view) someoneNeeds(m machine) bool {
	if best(v.allowed(), both) < flaky {
		return true
	}
	if v.kind == srv {
		return false
	}
	// Senders that know only hosts without their family would bounce the mail.
	for _, c := range []client{onlyIPv4, onlyIPv6} {
		hasBetter := slices.ContainsFunc(v.answered(both), func(other machine) bool {
			answeredAnyway := other.offers(both) >= flaky && !slices.ContainsFunc(v.machines, machine.works)
			return other.offers(c) > down || (other.has(c) && answeredAnyway)
		})
		if m.has(c) && !hasBetter {
			return true
		}
	}
	return slices.ContainsFunc(v.machines, func(backup machine) bool {
		mains := v.mainsOf(backup)
		return slices.Contains(mains, m) && best(mains, backup.client()) <= down
	})
}

func (v *view) leavesOutTheFlaky() string {
	servesAll := func(m machine) bool { return m.sound() && m.client() == v.families() }
	// A site keeps the flaky machines that it needs for floor=, and a backup needs even a flaky main server.
	if v.floor > 0 || v.forwards() || !slices.ContainsFunc(v.allowed(), servesAll) {
		return ""
	}
	return firstClient(func(c client) bool {
		return c != both && slices.ContainsFunc(v.answered(c), func(m machine) bool {
			mainWithoutIPv6 := v.kind == mx && v.isMain(m) && !m.works()
			return m.offers(c) == flaky && !mainWithoutIPv6
		})
	})
}

func (v *view) hasTheSoundHosts() string {
	if v.kind != mx && v.kind != srv {
		return ""
	}
	for _, m := range v.machines {
		unlike := func(other machine) bool { return other.priority != m.priority || !other.sound() }
		exist := len(slices.DeleteFunc(slices.Clone(v.machines), unlike))
		got := len(slices.DeleteFunc(slices.Clone(v.answered(both)), unlike))
		// Backups that forward must all see each other, or two of them could pass a message to and fro.
		if v.answers > 0 && !v.isBackup(m) {
			exist = min(exist, v.answers)
		}
		if got < exist {
			return m.name()
		}
	}
	return ""
}

func (v *view) staysShort() string {
	if v.answers == 0 || v.kind == addresses {
		return ""
	}
	return v.firstHost(func(m machine) bool {
		peers := slices.DeleteFunc(slices.Clone(v.answered(both)), func(other machine) bool { return other.priority != m.priority })
		// Hosts that are all alike leave no client with a need of its own.
		alike := !slices.ContainsFunc(peers, func(other machine) bool { return other.is != m.is || other.drained != m.drained })
		return len(peers) > v.answers && alike && !v.isBackup(m)
	})
}

func (v *view) isBackup(m machine) bool { return v.forwards() && !v.isMain(m) }

func (v *view) bouncesNoSender() string {
	if v.kind != mx || v.empty != "" {
		return ""
	}
	return firstClient(func(c client) bool { return best(v.machines, c) != absent && v.got(c) == absent })
}

func (v *view) bouncesNoBackup() string {
	// A backup that is left out still gets mail from caches, so the rule holds for all of them.
	for _, backup := range v.machines {
		mains := v.mainsOf(backup)
		found := slices.DeleteFunc(slices.Clone(mains), func(m machine) bool { return !slices.Contains(v.answered(both), m) })
		c := backup.client()
		missesWorkingMain := best(mains, c) >= flaky && best(found, c) < flaky
		if mains != nil && (len(found) == 0 || missesWorkingMain) {
			return backup.name()
		}
	}
	return ""
}

func (v *view) keepsMainOverIPv4() string {
	mains := slices.DeleteFunc(slices.Clone(v.machines), func(m machine) bool { return !v.isMain(m) })
	onlyLostIPv6 := func(m machine) bool { return m.offers(onlyIPv4) == up && m.offers(onlyIPv6) == down }
	// flaky=out asks for a flaky main server to be left out.
	if v.kind != mx || v.delivers || !slices.ContainsFunc(mains, onlyLostIPv6) || slices.ContainsFunc(mains, machine.works) {
		return ""
	}
	if !slices.ContainsFunc(v.answered(both), v.isMain) {
		return "a backup"
	}
	return ""
}

func (v *view) isMain(m machine) bool {
	return !slices.ContainsFunc(v.machines, func(other machine) bool { return other.priority < m.priority })
}

// mainsOf returns the hosts that a backup forwards to: those with the best priority among the ones that it can
// address. It returns nil for a host that does not forward.
func (v *view) mainsOf(backup machine) (mains []machine) {
	if !v.forwards() {
		return nil
	}
	for _, m := range v.machines {
		switch {
		case !m.has(backup.client()) || m.priority >= backup.priority:
		case mains == nil || m.priority < mains[0].priority:
			mains = []machine{m}
		case m.priority == mains[0].priority:
			mains = append(mains, m)
		}
	}
	return mains
}

func (v *view) keepsToFirstStep() string {
	if v.steps == "" || v.manual || !v.isSound(0) {
		return ""
	}
	preferred := v.answered(onlyIPv6)
	if len(preferred) == 0 {
		preferred = v.answered(onlyIPv4)
	}
	// With an order for each family, a first step without IPv6 says nothing about IPv6.
	if !v.ordersEachFamily() && slices.ContainsFunc(preferred, func(m machine) bool { return v.stepOf(m) != 0 }) {
		return both.String()
	}
	return ""
}

func (v *view) keepsToOneStep() string {
	if !v.manual || v.ordersEachFamily() {
		return ""
	}
	return v.firstHost(func(m machine) bool { return v.stepOf(m) != v.stepOf(v.answered(both)[0]) })
}
