package drill

import (
	"encoding/binary"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/resolver"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// Sampling limits for a running drill.
const (
	// MaxWatched is the maximum number of names sampled.
	MaxWatched = 200
	maxClients = 8 // sample clients per name
	fewDraws   = 4
	manyDraws  = 16
	// lookEvery is how often to poll for a new Snapshot. sampleEvery is how often to sample an
	// unchanged one.
	lookEvery   = 10 * time.Millisecond
	sampleEvery = 100 * time.Millisecond
	// followTime is what a secondary may add to a shared failover. The primary may start its part of the drill later,
	// and its decision comes by transfer.
	followTime = 5 * time.Second
)

type phase int

const (
	before phase = iota
	during
	after
	phases
)

// watch holds the measurements for one name and type.
type watch struct {
	plan    *Name
	subject *subject
	// follower is set if the name's published records are measured too.
	follower *Follower
	// mayReturn is set for a follower on a secondary. The primary can end its part first, and publish the site again.
	mayReturn bool
	clients   []steer.Client
	// known maps each record's RDATA to its site.
	known   map[string]origin
	promise time.Duration
	excuse  string // why the name is not expected to leave the site, or ""
	counts  [phases]map[string]uint64
	recent  map[string]uint64 // counts for the last second

	// draws is the number of queries per client in each sample. Several are needed to catch
	// randomised answers that still point to the site.
	draws int

	outBefore                       int           // see countOut
	firstOut, gone, firstBack, back time.Duration // negative until observed
	lastGone                        time.Duration // is like gone, but is kept when the site returns to the answers
}

// origin is the site a record belongs to.
type origin struct {
	site string
	lost bool // steering should leave the record out during the outage
}

func newWatch(n *Name, ofFleet bool, c *steer.Chooser) *watch {
	w := &watch{
		plan: n, subject: n.subject, known: map[string]origin{}, recent: map[string]uint64{}, draws: fewDraws,
		firstOut: -1, gone: -1, firstBack: -1, back: -1, lastGone: -1,
	}
	for i := range w.counts {
		w.counts[i] = map[string]uint64{}
	}
	for i := range n.Moves {
		if i < maxClients {
			w.clients = append(w.clients, n.Moves[i].first)
		}
		if len(n.Moves[i].From.Sites) > 1 {
			w.draws = manyDraws
		}
	}
	if len(w.clients) == 0 {
		w.clients, w.draws = []steer.Client{{V4: true}}, manyDraws
	}
	set := slices.Collect(wire.Records(w.subject.set().Records))
	if w.subject.rule.Kind() == steer.Aliases {
		set = nil
		for _, m := range w.subject.Before.Members(w.subject.rule, wire.TypeCNAME) {
			set = append(set, m.WireHost())
		}
	}
	planned := censusOf(w.subject.After, w.subject.rule, w.subject.typ, c)
	kept := w.subject.listKept(&planned)
	members := w.subject.Before.Members(w.subject.rule, w.subject.typ)
	for i, f := range w.subject.fates[:min(len(w.subject.fates), len(set))] {
		isKept := slices.Contains(kept, members[i].Host)
		w.known[string(set[i])] = origin{findSite(&members[i]), f.Noticed && !isKept}
	}
	w.promise = time.Duration(n.Converge.Server * float64(time.Second))
	awaitsPrimary := w.subject.followsPrimary() && w.subject.losesActiveStep()
	switch {
	case n.Waits == ForCommand:
		w.excuse = "only geodns failback moves it (failover=manual)"
	case n.Waits == ForMajority:
		w.excuse = "this server hears fewer than half of the sites, so only geodns failback moves it"
	case w.promise == 0:
		w.excuse = "no health check covers this name's records at the site"
	case n.Then != "" || n.After.Live == 0:
		w.excuse = "no other node is live: " + n.Then
	case kept != nil && !w.dropsRecords():
		w.excuse = "its hosts stay in the answer by design, and clients try the next"
	case awaitsPrimary && !ofFleet:
		w.excuse = "the primary decides this failover"
	case awaitsPrimary:
		w.promise += followTime
	}
	return w
}

// findSite returns the label of a record's site. A host is where its first address is.
func findSite(m *steer.Member) string {
	if addresses := m.Addresses(); m.Site == nil && len(addresses) > 0 {
		return addresses[0].SiteName()
	}
	return m.SiteName()
}

// dropsRecords reports whether some record should leave the answers.
func (w *watch) dropsRecords() bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(w.known)), func(o origin) bool { return o.lost })
}

// followsPrimary reports whether the name is a failover that another server decides.
func (x *subject) followsPrimary() bool {
	return x.rule.Shared() && x.Before.ActiveStep(x.rule).Follows
}

// losesActiveStep reports whether a failover points to records that the outage takes down.
func (x *subject) losesActiveStep() bool {
	for i, m := range x.Before.Members(x.rule, x.typ) {
		if m.Stray() || !x.fates[i].Noticed {
			continue
		}
		if step, _ := x.rule.StepAt(m.Step()); step == x.Before.ActiveStep(x.rule).Step {
			return true
		}
	}
	return false
}

// answersOf returns the counts per site in descending order.
func answersOf(counts map[string]uint64) []Answers {
	out := []Answers{}
	for _, site := range heaviest(counts) {
		out = append(out, Answers{site, counts[site]})
	}
	return out
}

// sampler queries the resolver as clients would.
type sampler struct {
	watches  []*watch
	namesAll int // includes those that are not watched
	resolver resolver.Resolver
	query    wire.Query
	reply    *wire.Reply
	chooser  *steer.Chooser
	last     *snapshot.Snapshot
	lastAt   time.Time
}

func newSampler(p *Plan, ofFleet bool) *sampler {
	s := &sampler{reply: wire.NewReply(), chooser: steer.NewChooser()}
	for i := range p.Names {
		s.watches = append(s.watches, newWatch(&p.Names[i], ofFleet, s.chooser))
	}
	s.namesAll = p.NamesAll + s.watchFollowers(p)
	if len(s.watches) > MaxWatched { // the plan begins with the names that cannot move
		slices.SortStableFunc(s.watches, func(a, b *watch) int { return strings.Compare(a.excuse, b.excuse) })
		s.watches = s.watches[:MaxWatched]
	}
	return s
}

// sample queries the watched names if the Snapshot has changed or a sample is due. since is the time
// elapsed in this phase.
func (s *sampler) sample(snap *snapshot.Snapshot, now time.Time, since time.Duration, ph phase) {
	fresh := snap != s.last
	if !fresh && now.Sub(s.lastAt) < sampleEvery {
		return
	}
	s.last = snap
	s.lastAt = now
	for _, x := range s.watches {
		atLostSite := x.publishesSite(snap)
		for i := range x.draws * len(x.clients) {
			atLostSite = s.ask(snap, x, &x.clients[i/x.draws], ph) || atLostSite
		}
		x.note(atLostSite, since, ph)
		if fresh || since == 0 {
			x.noteOut(x.countOut(snap, s.chooser), since, ph)
		}
	}
}

// note updates the times at which the site left the answers and returned to them. atLostSite is true if
// the current sample included the site.
func (w *watch) note(atLostSite bool, since time.Duration, ph phase) {
	switch {
	case ph == during && atLostSite && w.mayReturn:
	case ph == during && atLostSite:
		w.gone = -1
	case ph == during && w.gone < 0:
		w.gone = since
		w.lastGone = since
	case ph == after && atLostSite && w.firstBack < 0:
		w.firstBack = since
	}
}

// noteOut records when the first of the site's records goes out, and when all are back.
func (w *watch) noteOut(out int, since time.Duration, ph phase) {
	switch {
	case ph == before:
		w.outBefore = out
	case ph == during && out > w.outBefore && w.firstOut < 0:
		w.firstOut = since
	case ph == after && out > w.outBefore:
		w.back = -1
	case ph == after && w.back < 0:
		w.back = since
	}
}

// countOut returns how many of the records that the outage takes down are out now. The report must not wait for the
// end of a real fault elsewhere, or for a record that an edit has removed.
func (x *subject) countOut(snap *snapshot.Snapshot) (out int) {
	in, r := x.findIn(snap)
	if r == nil {
		return 0
	}
	isDrilled := map[string]bool{}
	for i, m := range x.Before.Members(x.rule, x.typ) {
		isDrilled[m.Name()] = x.fates[i].Noticed
	}
	for _, m := range in.Members(r, x.typ) {
		if isDrilled[m.Name()] && m.Health() != steer.Eligible {
			out++
		}
	}
	return out
}

// findIn returns the name's rule in a later Snapshot, or nil if it is no longer steered.
func (x *subject) findIn(snap *snapshot.Snapshot) (steer.Inputs, *steer.Rule) {
	z := snap.Zones.Get(x.Zone.Apex())
	if z == nil || z.Steering == nil || z.Zone == nil {
		return steer.Inputs{}, nil
	}
	rel := x.rule.Owner
	return steer.Inputs{LiveProgram: z.Steering, Verdicts: snap.Verdicts}, z.Steering.Find(z.Zone.Hash(rel), rel, x.typ)
}

// ask resolves one client's query, counts the record that the client tries first, and reports whether any record
// points to the lost site.
func (s *sampler) ask(snap *snapshot.Snapshot, x *watch, c *steer.Client, ph phase) (atLostSite bool) {
	if !s.query.SetQuestion(x.subject.owner, x.subject.typ, wire.ClassIN) {
		return false
	}
	s.resolver.Resolve(snap, &s.query, resolver.Request{Source: *c, Draw: rand.Uint64()}, s.reply)
	first := noData
	best := math.Inf(1)
	for i := range s.reply.Answer {
		if set := &s.reply.Answer[i]; set.Type == x.subject.typ {
			each(set, func(data []byte) {
				o := x.known[string(data)]
				atLostSite = atLostSite || o.lost
				if rank := drawRank(set.Type, data); rank < best {
					best = rank
					first = o.site
				}
			})
		}
	}
	x.counts[ph][first]++
	x.recent[first]++
	return atLostSite
}

// drawRank returns a record's place in one client's order of attempts, lowest first. Clients try MX and SRV hosts by
// priority, and draw lots among equals. Other records all have the same rank.
func drawRank(t wire.Type, data []byte) float64 {
	if t != wire.TypeMX && t != wire.TypeSRV {
		return 0
	}
	priority := float64(binary.BigEndian.Uint16(data))
	weight := 1.0
	if t == wire.TypeSRV {
		const leastWeight = 0.01 // RFC 2782 gives a weight of 0 a very small chance
		weight = max(float64(binary.BigEndian.Uint16(data[2:])), leastWeight)
	}
	// The lot is under 1, and its chance to be the lowest is proportional to the weight.
	wait := rand.ExpFloat64() / weight
	lot := wait / (1 + wait)
	return priority + lot
}

// noData is the placeholder site name under which empty answers are counted.
const noData = "no data"

// each calls f with each record's data, in answer order.
func each(set *wire.Set, f func(data []byte)) {
	list := slices.Collect(wire.Records(set.Records))
	if set.Pick == nil {
		for i := range list {
			f(list[(set.First+i)%len(list)])
		}
		return
	}
	for _, i := range set.Pick {
		f(list[i])
	}
}

// recent returns the answer counts per site since the last call, summed over all names.
func (s *sampler) recent() []Answers {
	sum := map[string]uint64{}
	for _, x := range s.watches {
		for site, n := range x.recent {
			sum[site] += n
		}
		clear(x.recent)
	}
	return answersOf(sum)
}

// progress returns how many names are expected to fail over, how many have done so and how many
// have recovered.
func (s *sampler) progress() (names, gone, back int) {
	for _, x := range s.watches {
		if !x.judged() {
			continue
		}
		names++
		if x.gone >= 0 {
			gone++
		}
		if x.back >= 0 {
			back++
		}
	}
	return names, gone, back
}

// judged reports whether the name is expected to fail over within a deadline.
func (w *watch) judged() bool { return w.excuse == "" }

// wasLateBeforeHarm reports whether the name had missed its deadline when a real fault ended the drill.
func (w *watch) wasLateBeforeHarm(lasted time.Duration) bool {
	if w.lastGone >= 0 {
		return w.lastGone > w.promise
	}
	return lasted-lookoutEvery > w.promise // the lookout can find a fault that much later
}

// allRecovered reports whether no name has more records out at the site than before the drill.
func (s *sampler) allRecovered() bool {
	return !slices.ContainsFunc(s.watches, func(x *watch) bool { return x.back < 0 })
}

// result summarises the measurements for one name and decides whether it failed over in time.
// lasted is the duration of the outage.
func (w *watch) result(lasted time.Duration, end ending) Measured {
	n := w.plan
	m := Measured{
		Zone: n.Zone, Name: n.Name, Type: n.Type, Promise: millis(w.promise),
		FirstOut: millisOf(w.firstOut), Gone: millisOf(w.gone), FirstBack: millisOf(w.firstBack), Back: millisOf(w.back),
		Before: answersOf(w.counts[before]), During: answersOf(w.counts[during]), After: answersOf(w.counts[after]),
	}
	switch {
	case n.Waits == ForCommand && w.gone < 0:
		m.Result = Waited
		m.Why = w.excuse
	case !w.judged():
		m.Result, m.Why = NotJudged, w.excuse
	case w.gone >= 0 && w.gone <= w.promise:
		m.Result = Held
	case w.gone < 0 && end.harm != "" && !w.wasLateBeforeHarm(lasted):
		m.Result, m.Why = NotJudged, "a real fault ended the drill"
	case w.gone < 0 && lasted < w.promise:
		m.Result, m.Why = NotJudged, "the drill ended before the failover deadline"
	default:
		m.Result = Broken
	}
	return m
}

func millis(d time.Duration) float64 { return float64(d.Microseconds()) / 1e3 }

func millisOf(d time.Duration) *float64 {
	if d < 0 {
		return nil
	}
	return new(millis(d))
}
