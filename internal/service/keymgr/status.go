package keymgr

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/base/fold"
	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
	"geodns/internal/change/publish"
	"geodns/internal/config"
	"geodns/internal/control"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

const (
	// overdueAfter is how late a renewal may be before it is reported.
	overdueAfter = 24 * time.Hour
	// expiresSoon takes its place for another signer, whose schedule is unknown.
	expiresSoon = control.ExpiryLead
	// stuckAfter is how long name servers may lack the new keys before that is reported.
	stuckAfter = time.Hour
)

// command returns a command line that applies to the zone.
func (s *state) command(verb string, flags ...string) string {
	return control.OnPrimary().CommandOn("dnssec "+verb, cmp.Or(strings.TrimSuffix(s.Zone, "."), "."), flags...)
}

// describe returns what must happen before the next phase, and what the operator must do for that.
func (s *state) describe(o *observation) (waits, todo string) {
	p := &o.parent
	switch s.Phase {
	case control.KeysMoveDS, control.KeysMoveNS:
		return s.describeMove(o)
	case control.KeysStandby:
		if s.has(other) {
			todo = problem.AnyWorkflow.Apply(`set "dnssec: on", remove any "secondary" entry,`)
		}
		return `this server to become the zone's primary, with "dnssec: on"`, cmp.Or(todo, "nothing until then")
	case control.KeysPublishing, control.KeysRollAlgorithm, control.KeysRollPublish, control.KeysRollSign:
		return s.describePublishing(o)
	case control.KeysAwaitingDS:
		waits, todo = "the parent to publish the DS", "submit the DS record to the registrar, unless the parent reads CDS records"
	case control.KeysRollDS:
		waits = "the parent to publish only the new DS"
		todo = "replace all DS records at the registrar with the new one, unless the parent reads CDS records"
	case control.KeysLeaving:
		waits, todo = "the parent to remove the DS", "remove all DS records at the registrar, unless the parent reads CDS records"
	case control.KeysSecure:
		if p.why != "" {
			todo = "a wrong DS would go unnoticed, because the parent cannot be checked (" + p.why + ")"
		}
		return "", todo
	default:
		return "", ""
	}
	// The remaining phases wait for the parent. What is known about it refines the advice.
	switch {
	case s.awaitsCaches(o):
		return "the old DS to expire from caches", ""
	case p.known && p.others.is == no:
		todo = p.others.String()
	case p.known && p.others.is == unknown:
		todo = "the parent's name server " + p.others.String() + s.confirmHint()
	case p.local:
		todo = "nothing if the parent zone is signed by this server; otherwise change the DS records in it"
	case !p.known && p.why != "":
		todo += "; the parent cannot be checked (" + p.why + ")" + s.confirmHint()
	case s.Phase == control.KeysRollDS && p.known && len(p.ds) == 0:
		todo += "; if resolvers use a trust anchor instead, replace that and run " + s.command("confirm")
	}
	return waits, todo
}

// describePublishing is describe for the phases that wait for the name servers.
func (s *state) describePublishing(o *observation) (waits, todo string) {
	switch is := s.condition(o); {
	case s.Phase == control.KeysPublishing && s.awaitsOldDS(&o.parent):
		return "the parent to remove the DS of a former key",
			"replace all DS records at the registrar with the output of " + s.command("ds")
	case s.awaitsCaches(o):
		if s.Phase == control.KeysPublishing && len(s.offered()) == 0 {
			todo = "after that, run " + s.command("ds")
		} else if s.Phase == control.KeysRollPublish || s.Phase == control.KeysRollAlgorithm {
			todo = "back up the new key with " + s.command("export") + " DIRECTORY, and leave the DS at the registrar as it is for now"
		}
		return "older answers to expire from caches", todo
	case o.servers.why == "", o.servers.why == stillSigning:
		return "all name servers to have the new version", ""
	case is == unknown:
		todo = "; remove a retired server from the NS records and transfer.notify" + s.confirmHint()
		if o.servers.remedy != "" {
			todo = s.confirmHint()
		}
	}
	return "all name servers to have the new version", o.servers.String() + todo
}

func (s *state) confirmHint() string {
	return "; if you have checked it yourself, run " + s.command("confirm")
}

// problems lists what is wrong with an active state, ending with the faults of its children. bogus is set if
// resolvers reject the zone.
func (s *state) problems(o *observation, faults []string, setting config.Signing, fileless bool, now time.Time) (list []string, bogus bool) {
	on := setting.On
	algorithm := setting.Algorithm
	list, bogus = s.dsProblems(o.parent.ds)
	if bogus && o.atProvider == yes {
		list, bogus = []string{signedAtProvider}, false
	}
	hadDS := s.DSTTL > 0
	if on && s.Phase == control.KeysAwaitingDS && hadDS && !s.HasDS {
		list = append(list, "the parent has removed the DS, so resolvers do not validate the zone; submit it again, see "+s.command("ds"))
	}
	// A commit that removes a zone removes its setting too. The missing file has its own warning.
	leaving := s.Phase == control.KeysLeaving || fileless
	if !on && !leaving && s.Exposed {
		list = append(list, `the zone is still signed, because the parent may have a DS; to turn DNSSEC off safely, run `+
			s.command("off")+`, and otherwise set "dnssec: on"; to move the zone to another signer, follow docs/moving-away.md instead`)
	}
	if algorithm != 0 && !slices.ContainsFunc(s.with(key.signs), func(k key) bool { return k.Algorithm == algorithm }) {
		list = append(list, fmt.Sprintf("algorithm %s is ignored, because the zone is signed with %s; remove the setting, or run %s",
			algorithmName(algorithm), algorithmName(s.algorithm()), s.command("roll", "--algorithm", algorithmName(algorithm))))
	}
	v := o.servers
	otherServerFails := v.is != yes && v.why != "" && v.why != stillSigning && v.why != notServed
	if otherServerFails && now.Sub(s.Since) > stuckAfter {
		if s.awaitsServers() && !s.Waiting {
			_, todo := s.describe(o)
			list = append(list, "the keys cannot advance: "+todo)
		} else if v.is == no && s.Phase != control.KeysMoveNS { // describeMove reports that case
			list = append(list, v.String())
		}
		// The result may be one of the faults, which is listed only once.
		faults = slices.DeleteFunc(slices.Clone(faults), func(text string) bool { return text == v.why })
	}
	return append(list, faults...), bogus
}

// dsProblems is the part of problems that compares the parent's DS records with the keys.
func (s *state) dsProblems(ds []*dns.DS) (list []string, bogus bool) {
	// A server that resumes a roll-over from the zone repeats the wait, although the CDS may already ask for the new DS.
	readyForDS := func(k key) bool { return k.signsKeys() && (k.Role != next || k.Offered) }
	switch {
	case len(ds) == 0:
	case s.matches(ds, key.signsKeys) == 0:
		return []string{s.wrongDS(ds[0])}, true
	case s.Phase == control.KeysRollPublish && s.matches(ds, readyForDS) == 0:
		list = append(list,
			"the parent has only the new key's DS, too early, so resolvers that have cached the old keys reject the zone; "+
				"add the output of "+s.command("ds")+" at the registrar again")
	}
	return list, false
}

// wrongDS describes a DS that names none of the zone's keys. Most often, one field was mistyped.
func (s *state) wrongDS(ds *dns.DS) string {
	for _, k := range s.with(key.signsKeys) {
		field := "digest"
		switch own := k.record(s.Zone).ToDS(ds.DigestType); {
		case ds.KeyTag == k.tag() && ds.Algorithm != k.Algorithm:
			field = "algorithm"
		case ds.KeyTag == k.tag():
		case own != nil && strings.EqualFold(own.Digest, ds.Digest):
			field = "tag"
		default:
			continue
		}
		return fmt.Sprintf(
			"the parent's DS for key %d has a wrong %s, so validating resolvers reject the zone; replace it with the output of %s",
			k.tag(), field, s.command("ds"))
	}
	return fmt.Sprintf("the parent's DS names key %d, which does not sign the zone, so validating resolvers reject it; "+
		"run geodns dnssec import with that key, or remove the DS at the registrar", ds.KeyTag)
}

func (k *KeyKeeper) entries() []*entry {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Collect(maps.Values(k.zones.byName))
}

// status returns a zone's status. It leaves out the records and keys unless full is set.
func (k *KeyKeeper) status(e *entry, full bool) control.Signing {
	k.mu.Lock()
	s := e.state
	o := e.seen
	refusal, unsaved, lost := e.refusal, e.unsaved, e.lost
	withheld := e.gate.withheld()
	ev := e.gate.seen
	spare := k.spareOnly(e)
	k.mu.Unlock()

	apex := e.apex
	now := time.Now()
	setting := k.setting(s.Zone)
	z := k.Publisher.Serving(apex)
	local := !k.Settings.Secondary(apex)
	out := control.Signing{
		Zone: s.Zone, State: cmp.Or(s.Phase, control.KeysOff), Since: s.Since, Problems: []string{},
		Keys: []control.PublicKey{}, DS: []string{}, DNSKEY: []string{},
	}
	if full && spare != nil && !dnssec.Managed(z) {
		addRecords(&out, spare, &o)
		out.State, out.Since = spare.Phase, spare.Since
		out.Todo = "for the next step, run this command on the primary" + humanize.Aside(k.Settings.Role().Primary)
		return out
	}
	if full {
		addRecords(&out, &s, &o)
	}
	if k.isRemoved(&s) {
		if s.active() {
			out.Todo = "nothing, because the zone is not served here; if it will not return, run " + s.command("off", "--force")
		}
		return out
	}
	out.Problems = append(out.Problems, humanize.Top(withheld)...)
	if local && s.active() && s.Doubt != contradicted {
		k.addProblems(&out, &s, &o, setting, now)
	} else if !local && s.active() {
		// The zone has become a secondary, so its keys are not in use.
		s.Phase = control.KeysStandby
		out.State = control.KeysStandby
		out.Problems = append(out.Problems, s.droppedDS(k.Snapshot.Load())...)
	}
	if s.Phase == control.KeysStandby && z != nil {
		out.Problems = append(out.Problems, s.standbyProblems(z)...)
	}
	addProgress(&out, &s, &o, now)
	if s.Phase == control.KeysStandby && k.awaitsFile(apex) {
		out.WaitsFor = "the zone to be added"
		out.Todo = `to sign with these keys, add the zone's file, with "dnssec: on" in geodns.yaml`
	}

	signer := k.Publisher.Signer.Status(apex)
	if k.Snapshot.Load().Zones.Named(apex) == nil {
		refusal = nil // For is no longer called for a removed zone
	} else if !errors.Is(signer.Err, publish.ErrPending) {
		refusal = cmp.Or(refusal, signer.Err)
	}
	if z != nil {
		addExpiry(&out, z, &signer.Survey, local, now)
	}
	if out.State == control.KeysElsewhere && dnssec.Managed(z) {
		out.SignedBy = k.Settings.PrimaryOf(apex)
	}
	if local && refusal != nil {
		addRefusal(&out, s.Phase, refusal, now)
	}
	out.Problems = append(out.Problems, k.describeContainment(z, ev)...)
	if unsaved != nil {
		out.Problems = append(out.Problems, unsaved.Error())
	}
	if lost != nil && out.State != control.KeysBlocked { // it would repeat why the zone is blocked
		out.Problems = append(out.Problems, lost.Error())
		out.KeyOnlyInMemory = local && errors.Is(lost, errFileLost)
	}
	return out
}

// awaitsFile reports whether a zone is unknown here, and a file on this server could add it.
func (k *KeyKeeper) awaitsFile(apex wire.Domain) bool {
	return k.Snapshot.Load().Zones.Named(apex) == nil && !k.Settings.Secondary(apex) && k.Settings.Role().Phase.Writes()
}

// isRemoved reports whether a zone has left this server, and its keys only wait for it to return. A zone that gets
// SERVFAIL has not left, and the keys of a zone that moves here may come before it.
func (k *KeyKeeper) isRemoved(s *state) bool {
	return !s.arriving() && k.Snapshot.Load().Zones.Named(s.apex()) == nil
}

// addProblems adds what is wrong with a zone that is signed here.
func (k *KeyKeeper) addProblems(out *control.Signing, s *state, o *observation, setting config.Signing, now time.Time) {
	faults := k.faults.of(s.apex(), k.Snapshot.Load(), k.Settings.Config())
	fileless := k.lacksFile(s.apex())
	list, bogus := s.problems(o, faults, setting, fileless, now)
	out.Problems = append(out.Problems, list...)
	out.Bogus = bogus || (s.HasDS && len(faults) > 0 && o.atProvider != yes)
}

// standbyProblems returns a problem if the served version has a key-signing key that the standby keys lack.
func (s *state) standbyProblems(z *zone.Zone) []string {
	lacking := slices.DeleteFunc(keysOf(z), func(p public) bool { return !p.entry() || s.knows(p) })
	if len(lacking) == 0 {
		return nil
	}
	return []string{"the standby keys lack key " + tagsText(lacking) + "; export the keys on the primary again, and import them here"}
}

// addProgress adds what the zone waits for, until when, and what the operator must do.
func addProgress(out *control.Signing, s *state, o *observation, now time.Time) {
	if s.Waiting && s.Waited < s.wait() {
		out.Until = cmp.Or(o.now, now).Add(s.wait() - s.Waited).Truncate(time.Second)
	}
	out.WaitsFor, out.Todo = s.describe(o)
	if out.Todo == "" && s.Doubt == unanswered {
		out.Todo = "the keys are not confirmed yet; check dnssec.resolver or, if the zone has no other keys, run " + s.command("confirm")
	}
}

// addRefusal adds why a local zone is not being signed.
func addRefusal(out *control.Signing, phase control.KeyPhase, refusal error, now time.Time) {
	switch {
	case errors.Is(refusal, errMoving), errors.Is(refusal, errStandby) && phase == control.KeysMoveDS:
		// The status of the move already says what to do.
	case errors.Is(refusal, errRehearsal):
		out.Problems = append(out.Problems, refusal.Error())
		out.WaitsFor = "the parent to remove the DS"
	case errors.Is(refusal, errParentUnknown):
		out.Problems = append(out.Problems, refusal.Error())
		out.WaitsFor = "the parent to answer"
	case errors.Is(refusal, errStandby):
		out.Todo = errStandby.Error()
	case errors.Is(refusal, publish.ErrPending):
		out.State = control.KeysChecking
		out.WaitsFor = "the parent and the name servers to show their keys"
		out.Until = time.Time{}
		out.Todo = ""
	default:
		text := "cannot sign: "
		if out.Expires.After(now) {
			text = "cannot sign, so changes are refused and validation fails from " + out.Expires.UTC().Format(time.DateOnly) + ": "
		}
		if e, ok := errors.AsType[publish.SignError](refusal); ok {
			refusal = e.Err
		}
		out.Problems = append(out.Problems, text+refusal.Error())
		out.State = control.KeysBlocked
		out.WaitsFor = ""
		out.Until = time.Time{}
		out.Todo = ""
	}
}

// addExpiry adds what follows from the signatures of the served version.
func addExpiry(out *control.Signing, z *zone.Zone, v *dnssec.Survey, local bool, now time.Time) {
	if !z.Signed() {
		return
	}
	if out.State == control.KeysOff {
		out.State = control.KeysElsewhere
	}
	sigs, _ := z.ApexNode().Signatures(wire.TypeSOA)
	first, _, _ := wire.NextRecord(sigs.Records)
	ofSOA := dnssec.Head(first)
	out.Lifetime = ofSOA.Expiration().Sub(ofSOA.Inception())
	if ofSOA.Inception().After(now) {
		out.Problems = append(out.Problems, "by this server's clock, the signatures are not valid yet; check its clock and the signer's")
	}
	out.Expires = v.Expires
	if v.Expires.IsZero() {
		return
	}
	left := v.Expires.Sub(now)
	renewalLate := dnssec.Managed(z) && now.Sub(v.Renewal) > overdueAfter
	out.Overdue = left < expiresSoon || renewalLate
	if !out.Overdue {
		return
	}
	remedy := "re-sign the zone file"
	if !local {
		remedy = "check the primary, and transfers from it"
	} else if dnssec.Managed(z) {
		remedy = "see the runbook expiring-signatures.md"
	}
	text := "signatures were not renewed, and expire in " + humanize.Age(left)
	if left <= 0 {
		text = "signatures expired " + humanize.Age(-left) + " ago"
		// A zone that no DS refers to is not validated.
		validated := out.State != control.KeysPublishing && out.State != control.KeysAwaitingDS
		out.Bogus = out.Bogus || validated
	}
	out.Problems = append(out.Problems, text+"; "+remedy)
}

func addRecords(out *control.Signing, s *state, o *observation) {
	for _, one := range s.with(key.inUse) {
		out.Keys = append(out.Keys, control.PublicKey{Tag: one.tag(), Algorithm: algorithmName(one.Algorithm), Role: string(one.Role)})
	}
	for _, one := range s.offered() {
		rr := one.record(s.Zone)
		out.DS = append(out.DS, s.Zone+" IN DS "+rdataText(rr.ToDS(dns.SHA256)))
		out.DNSKEY = append(out.DNSKEY, s.Zone+" IN DNSKEY "+rdataText(rr))
	}
	if o.parent.known {
		out.ParentDS = []string{}
	}
	for _, ds := range o.parent.ds {
		out.ParentDS = append(out.ParentDS, s.Zone+" IN DS "+rdataText(ds))
	}
}

// Signings returns the status of all zones that are signed, or have keys, sorted by name.
func (k *KeyKeeper) Signings() []control.Signing {
	k.awaitAll()
	return k.all(true)
}

// Brief is like Signings, but leaves out the records, the keys and the removed zones.
func (k *KeyKeeper) Brief() []control.Signing { return k.all(false) }

func (k *KeyKeeper) all(full bool) []control.Signing {
	entries := k.entries()
	k.mu.Lock()
	if !full {
		entries = slices.DeleteFunc(entries, func(e *entry) bool { return k.isRemoved(&e.state) })
	}
	for s := range k.Snapshot.Load().Zones.Each {
		if s.Zone != nil && s.Zone.Signed() {
			if name := s.Domain(); k.zones.byName[name] == nil {
				entries = append(entries, &entry{apex: name, state: state{Zone: name.String()}})
			}
		}
	}
	k.mu.Unlock()
	list := []control.Signing{}
	for _, e := range entries {
		if s := k.status(e, full); s.State != control.KeysOff || len(s.Problems) > 0 {
			list = append(list, s)
		}
	}
	slices.SortFunc(list, func(a, b control.Signing) int { return strings.Compare(a.Zone, b.Zone) })
	return list
}

func warning(s *control.Signing, problem string) string {
	return "DNSSEC of " + s.Zone + ": " + problem
}

// warnings returns a line for each problem of some zones. A problem that many of them share is one line.
func (k *KeyKeeper) warnings(zones []*entry) []string {
	var lines []fold.Line
	for _, e := range zones {
		s := k.status(e, false)
		for _, text := range s.Problems {
			lines = append(lines, fold.Line{Domain: s.Zone, Text: warning(&s, text)})
		}
	}
	return humanize.Top(fold.Lines(lines))
}
