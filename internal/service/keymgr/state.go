package keymgr

import (
	"cmp"
	"slices"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
)

const (
	// margin is added to every wait, for servers that are not asked, such as other anycast instances.
	margin = time.Hour
	// maxFormerTTL limits the TTLs that are taken over from other signers, as resolvers do (RFC 8767 4).
	maxFormerTTL = 7 * 24 * 3600
	// leastDSTTL is assumed for a DS from a resolver, which shows only the time left in its cache, and
	// only one of the parent's servers.
	leastDSTTL = 48 * time.Hour
)

// role is what a key does in its zone.
type role string

const (
	csk  role = "csk"  // signs everything
	ksk  role = "ksk"  // signs DNSKEY, CDS and CDNSKEY
	zsk  role = "zsk"  // signs the rest
	next role = "next" // signs like a KSK until the parent has its DS, and then becomes the CSK
	// In an algorithm roll-over, these sign the data beside the CSK or ZSK, but are not published.
	incoming role = "incoming"
	outgoing role = "outgoing"
	other    role = "other"   // belongs to the signer that the zone is moving from
	old      role = "old"     // is published while caches may hold its signatures
	retired  role = "retired" // is remembered, so that neither it nor its tag is used again
)

type key struct {
	public
	Role role `json:"role"`
	// Offered is set if the parent should have the key's DS.
	Offered bool `json:"offered"`
}

func (k key) signsKeys() bool { return k.Role == csk || k.Role == ksk || k.Role == next }
func (k key) signsData() bool { return k.Role == csk || k.Role == zsk }
func (k key) signs() bool {
	return k.signsKeys() || k.signsData() || k.Role == incoming || k.Role == outgoing
}

func (k key) published() bool {
	return k.signsKeys() || k.signsData() || k.Role == old || k.Role == other
}
func (k key) inUse() bool { return k.Role != retired }

// state is what is stored for a zone. Its methods have no side effects and read no clock.
type state struct {
	Format int              `json:"format"`
	Zone   string           `json:"zone"`
	Phase  control.KeyPhase `json:"state"`
	Since  time.Time        `json:"since"`
	Keys   []key            `json:"keys"`
	// Waiting is set once the phase's condition was seen to hold, and Waited is the server's running
	// time since then. A deadline would let a wrong clock skip the wait.
	Waiting bool          `json:"waiting"`
	Waited  time.Duration `json:"waited-ns"`
	// Confirmed is set if the operator has checked the phase's condition.
	Confirmed bool `json:"confirmed"`
	// TTL is the zone's greatest TTL since it last was at rest.
	TTL time.Duration `json:"ttl-ns"`
	// Exposed is set if the parent may ever have had a DS, and HasDS if it had one at the last check.
	// DSTTL is the greatest TTL of that record.
	Exposed bool          `json:"exposed"`
	HasDS   bool          `json:"has-ds"`
	DSTTL   time.Duration `json:"ds-ttl-ns"`
	// Withdrawn is set if a parent that is signed here must have no DS, even if its file still has one.
	Withdrawn bool  `json:"withdrawn"`
	Doubt     doubt `json:"doubt,omitempty"`
	// Edition does not raise Format, because older releases can sign without it.
	Edition Edition `json:"edition,omitzero"`
}

func (s *state) apex() wire.Domain { return zonefile.Apex(s.Zone) }

// checkResult is the outcome of a check. why explains any but yes.
type checkResult struct {
	is          answer
	why, remedy string
}

func (v checkResult) String() string { return problem.Problem{Text: v.why, Remedy: v.remedy}.String() }

type answer uint8

const (
	unknown answer = iota
	yes
	no
	declined // a server does not serve the zone
)

// observation holds the results of one round of checks.
type observation struct {
	now     time.Time
	elapsed time.Duration // since the previous round, by the monotonic clock
	wanted  bool          // the zone has "dnssec: on"
	ttl     time.Duration // the zone's greatest TTL
	// servers tells whether all name servers answer what the state prescribes.
	servers checkResult
	// published is set if this server does.
	published bool
	parent    delegation
	// atProvider is yes if the DS names none of our keys, but resolvers get a valid zone from other servers.
	atProvider answer
}

// delegation is what is known of the zone's DS records.
type delegation struct {
	known bool
	why   string // if not known
	ds    []*dns.DS
	ttl   time.Duration
	local bool // the parent zone is served here
	// others tells whether the other name servers of such a parent answer the same records. ds has the
	// records of all, and theirs those that do not come from this server.
	others checkResult
	theirs []*dns.DS
	// filed lists the records in the file of such a parent, and byFile is set if geodns does not set them instead.
	filed  []*dns.DS
	byFile bool
}

// active reports whether the zone is signed.
func (s *state) active() bool {
	return s.Phase != "" && s.Phase != control.KeysOff && s.Phase != control.KeysStandby && s.Phase != control.KeysMoveDS
}

// arriving reports whether the keys wait for their zone to move here.
func (s *state) arriving() bool {
	return s.Phase == control.KeysStandby || s.Phase == control.KeysMoveDS
}

// sameStep reports whether two states have the same phase and keys.
func (s *state) sameStep(o *state) bool { return s.Phase == o.Phase && slices.Equal(s.Keys, o.Keys) }

// algorithm returns the algorithm of the CSK or ZSK.
func (s *state) algorithm() uint8 { return s.Keys[slices.IndexFunc(s.Keys, key.signsData)].Algorithm }

// format returns the oldest format that can hold s, so that older releases read all that they can.
func (s *state) format() int {
	if s.Doubt != "" || s.has(other) ||
		slices.ContainsFunc(s.with(key.signs), func(k key) bool { return k.Algorithm != s.with(key.signs)[0].Algorithm }) {
		return stateFormat
	}
	return 1
}

func (s *state) publishes(p public) bool { return slices.Contains(publics(s.with(key.published)), p) }

// dismiss returns s with other signers' keys noted as retired, so that they contradict it no more.
func (s state) dismiss(list []public) state {
	for _, p := range list {
		if !s.knows(p) {
			s.Keys = append(slices.Clone(s.Keys), key{public: p, Role: retired})
		}
	}
	return s
}

func (s *state) with(is func(key) bool) []key {
	return slices.DeleteFunc(slices.Clone(s.Keys), func(k key) bool { return !is(k) })
}

func (s *state) has(r role) bool {
	return slices.ContainsFunc(s.Keys, func(k key) bool { return k.Role == r })
}

func (s *state) knows(p public) bool {
	return slices.ContainsFunc(s.Keys, func(k key) bool { return k.public == p })
}

func (s *state) offered() []key {
	return s.with(func(k key) bool { return k.Offered && s.Phase != control.KeysLeaving })
}

// valid reports whether a state from a file can be used.
func (s *state) valid() bool {
	if !slices.Contains(control.KeyPhases(), s.Phase) {
		return false
	}
	if s.Phase == control.KeysRollDS && !s.has(next) {
		return false
	}
	return s.Phase == control.KeysOff || (len(s.with(key.signsKeys)) > 0 && len(s.with(key.signsData)) > 0)
}

// matches counts the DS records that name one of the chosen keys.
func (s *state) matches(list []*dns.DS, chosen func(key) bool) (n int) {
	for _, ds := range list {
		if slices.ContainsFunc(s.Keys, func(k key) bool { return chosen(k) && k.namedBy(s.Zone, ds) }) {
			n++
		}
	}
	return n
}

// enter returns s at the start of a phase, with each key passed through edit if that is not nil.
func (s state) enter(p control.KeyPhase, now time.Time, edit func(*key)) state {
	s.Phase = p
	s.Since = now
	s.Waiting = false
	s.Waited = 0
	s.Confirmed = false
	s.Keys = slices.Clone(s.Keys)
	for i := 0; i < len(s.Keys) && edit != nil; i++ {
		edit(&s.Keys[i])
	}
	s.Exposed = s.Exposed || len(s.offered()) > 0
	s.Withdrawn = p == control.KeysLeaving || (s.Withdrawn && len(s.offered()) == 0)
	return s
}

// begin returns s with its keys about to be published, or published again.
func (s state) begin(now time.Time) state {
	switch {
	case s.has(other):
		return s.enter(control.KeysMoveNS, now, nil)
	case s.has(incoming):
		return s.enter(control.KeysRollAlgorithm, now, nil)
	case s.has(next):
		return s.enter(control.KeysRollPublish, now, nil)
	case s.has(outgoing):
		return s.enter(control.KeysRollSign, now, nil)
	}
	return s.enter(control.KeysPublishing, now, nil)
}

// end returns the state of an unsigned zone.
func (s state) end(now time.Time) state {
	return state{Zone: s.Zone, Keys: s.Keys, Withdrawn: s.Withdrawn || s.Exposed}.enter(control.KeysOff, now, func(k *key) {
		k.Role = retired
		k.Offered = false
	})
}

// condition reports whether the phase's wait may run.
func (s *state) condition(o *observation) answer {
	is := o.servers.is // most phases wait only for the name servers
	p := &o.parent
	switch s.Phase {
	case control.KeysRollDS, control.KeysLeaving, control.KeysMoveNS:
		is = s.onlyOfferedDS(o)
	case control.KeysMoveDS:
		if p.known && s.matches(p.ds, key.signsKeys) == 0 {
			is = no // the parent has not added our DS
		} else if is == yes {
			is = p.others.is // all of its servers must have it
		}
	case control.KeysPublishing:
		if s.awaitsOldDS(p) {
			is = no
		}
	}
	switch {
	case is == yes, is == no:
		return is
	case s.Confirmed:
		return yes // the operator stands in for a check without a result
	}
	return unknown
}

// onlyOfferedDS reports whether the parent has changed to the DS records that s offers. A zone that is leaving offers none.
func (s *state) onlyOfferedDS(o *observation) answer {
	p := &o.parent
	leaving := s.Phase == control.KeysLeaving
	wanted := s.matches(p.ds, func(k key) bool { return k.Offered && !leaving })
	switch {
	case wanted < len(p.ds), s.Phase == control.KeysMoveNS && o.servers.is == no:
		return no
	// Without any DS, resolvers may have the old key as a trust anchor.
	case p.known && (wanted > 0 || leaving):
		return p.others.is
	}
	return unknown
}

// awaitsCaches reports whether the phase only needs its wait to pass.
func (s *state) awaitsCaches(o *observation) bool {
	return s.Waiting && (s.condition(o) == yes || s.Waited < s.wait())
}

// awaitsServers reports whether the phase's condition is that all name servers have the new version.
func (s *state) awaitsServers() bool {
	switch s.Phase {
	case control.KeysPublishing, control.KeysRollAlgorithm, control.KeysRollPublish, control.KeysRollSign:
		return true
	}
	return false
}

// awaitsOldDS reports whether the parent still has the DS of a key that is about to be removed. Its
// signer may still be answering.
func (s *state) awaitsOldDS(p *delegation) bool {
	return s.matches(p.ds, func(k key) bool { return k.Role == old }) > 0
}

// wait returns how long caches may hold what was answered before the phase's condition held
// (RFC 7583 3.3), or 0 if the phase has no wait.
func (s *state) wait() time.Duration {
	switch s.Phase {
	case control.KeysPublishing, control.KeysRollAlgorithm, control.KeysRollPublish, control.KeysRollSign:
		return s.TTL + margin
	case control.KeysMoveDS, control.KeysMoveNS:
		return max(s.TTL, cmp.Or(s.DSTTL, leastDSTTL)) + margin
	case control.KeysRollDS, control.KeysLeaving:
		return cmp.Or(s.DSTTL, leastDSTTL) + margin
	}
	return 0
}

// step returns the state that follows s after a round of checks.
func (s state) step(o *observation) state {
	if !s.active() && s.Phase != control.KeysMoveDS {
		return s
	}
	s.note(o)
	leaving := s.Phase == control.KeysLeaving
	switch {
	case s.Phase == control.KeysMoveDS:
		// The zone is not signed here yet, so its setting does not matter.
	case o.wanted && leaving:
		return s.begin(o.now) // DNSSEC was turned on again
	case !o.wanted && !s.Exposed:
		return s.end(o.now) // the parent has never had a DS
	case !o.wanted && !leaving && o.parent.known && !s.HasDS:
		return s.enter(control.KeysLeaving, o.now, nil) // the DS is gone, but caches may hold it
	case s.wait() == 0:
		return s.rest(o)
	}

	// The phase ends once its condition has held for the whole wait.
	is := s.condition(o)
	if s.Waiting {
		s.Waited += o.elapsed
	}
	// A check without a result does not interrupt the wait, but cannot end it either.
	s.Waiting = is == yes || (is == unknown && s.Waiting)
	if !s.Waiting {
		s.Waited = 0
	}
	switch {
	case is == yes && s.Waited >= s.wait():
		return s.advance(o)
	case s.Phase == control.KeysPublishing && !s.has(old) && s.validated(o, is):
		// This wait only holds back the DS, which the parent already has.
		return s.enter(control.KeysSecure, o.now, nil)
	}
	return s
}

// validated reports whether the parent has a DS for the keys of s, and no server is known to lack them or the DS. is is
// the phase's condition. A silent server does not count, as in the phase secure: after a takeover there usually is one.
func (s *state) validated(o *observation, is answer) bool {
	p := &o.parent
	onlySilence := o.published && o.servers.is == unknown && s.Doubt == ""
	parentAgrees := p.others.is == yes || (p.others.is == unknown && onlySilence)
	return s.matches(p.ds, key.signsKeys) > 0 && parentAgrees && (is == yes || onlySilence)
}

// note records the TTLs and the parent's DS.
func (s *state) note(o *observation) {
	s.TTL = max(s.TTL, o.ttl)
	if !o.parent.known {
		return
	}
	if s.HasDS = len(o.parent.ds) > 0; !s.HasDS {
		return
	}
	s.DSTTL = max(s.DSTTL, o.parent.ttl)
	if !o.parent.local {
		s.DSTTL = max(s.DSTTL, leastDSTTL)
	}
	s.Exposed = s.Exposed || s.matches(o.parent.ds, key.published) > 0
	if s.Phase == control.KeysPublishing && len(s.offered()) == 0 {
		s.Keys = slices.Clone(s.Keys)
		for i, k := range s.Keys {
			s.Keys[i].Offered = k.signsKeys() && s.matches(o.parent.ds, func(other key) bool { return other == k }) > 0
			s.Withdrawn = s.Withdrawn && !s.Keys[i].Offered
		}
	}
}

// rest chooses between the two phases without a wait.
func (s state) rest(o *observation) state {
	p := &o.parent
	named := s.matches(p.ds, key.signsKeys) > 0
	othersAgree := p.others.is == yes || (p.others.is == unknown && s.Confirmed)
	phase := s.Phase
	switch {
	case named && othersAgree, !p.known && s.Confirmed:
		phase = control.KeysSecure
		s.HasDS = true
	case p.known && !named:
		phase = control.KeysAwaitingDS
	}
	if phase != s.Phase {
		return s.enter(phase, o.now, nil)
	}
	return s
}

// advance returns the state after the phase's wait.
func (s state) advance(o *observation) state {
	switch s.Phase {
	case control.KeysMoveDS:
		return s.enter(control.KeysStandby, o.now, nil)
	case control.KeysRollAlgorithm:
		return s.enter(control.KeysRollPublish, o.now, func(k *key) {
			if k.Role == incoming {
				k.Role = next
			}
		})
	case control.KeysRollPublish:
		return s.enter(control.KeysRollDS, o.now, func(k *key) { k.Offered = k.Role == next })
	case control.KeysRollDS:
		algorithm := s.with(func(k key) bool { return k.Role == next })[0].Algorithm
		return s.enter(control.KeysRollSign, o.now, func(k *key) {
			switch {
			case k.Role == next:
				k.Role = csk
			case k.Algorithm == algorithm && k.published():
				k.Role = old
			case k.signsData(): // the DNSKEY of an algorithm goes before its signatures
				k.Role = outgoing
			default:
				k.Role = retired
			}
		})
	case control.KeysLeaving:
		return s.end(o.now)
	}
	// The other phases lead to rest: all caches know the current keys, so the former ones can go.
	s.TTL = o.ttl
	return s.enter(control.KeysAwaitingDS, o.now, func(k *key) {
		k.Offered = k.signsKeys()
		if k.Role == old || k.Role == outgoing || k.Role == other {
			k.Role = retired
		}
	}).rest(o)
}
