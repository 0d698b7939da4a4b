package role

import (
	"context"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/dns/lineage"
)

const (
	// HeardFor is how long a report counts.
	HeardFor = 3 * time.Second

	announceEvery = 500 * time.Millisecond
	stepEvery     = 50 * time.Millisecond
	// retryAfter is the pause after a member could not be asked for its versions or copies.
	retryAfter = time.Second
	// askTimeout limits a request for a member's versions.
	askTimeout = 5 * time.Second
	// handOverFor is how long the primary stops writing for a switchover.
	handOverFor = 30 * time.Second
)

// Options configures a RoleKeeper.
type Options struct {
	Name    string
	Host    Host
	Network Network
	Log     *slog.Logger
	// Role is the stored role.
	Role lineage.Role
	// Writing is true if this process continues one that was writing, as in an upgrade.
	Writing bool
	// Etcd is nil without fleet.etcd, and Carried unless an upgrade started this process.
	Etcd    Etcd
	Replica Replica
	Carried *Carried
}

// RoleKeeper owns a server's role. It is safe for concurrent use.
type RoleKeeper struct {
	// Auto is nil without fleet.etcd.
	Auto *Auto

	o        Options
	started  time.Time
	announce due.Signal
	// acting is held during a step or a command. It guards the fields up to mu.
	acting chan struct{}
	// promoted lets the primary write without hearing a member.
	promoted bool
	// forced lets the primary write without the versions of a member that it hears.
	forced  bool
	retryAt time.Time
	taken   []Copy   // by the last promotion
	skipped []string // the members that it could not ask
	// unchecked lets a term begin without etcd and a witness: with force, or from a primary without fleet.etcd.
	unchecked bool
	// refused is the last request for a switchover that timed out.
	refused uint64
	// compared holds, for each member whose versions were compared with ours, its report at that time.
	compared map[string]Report
	asking   map[string]bool
	answers  chan answer
	requests sync.WaitGroup

	mu           sync.Mutex
	state        State
	report       Report
	primaryHeard time.Time
	former       string
	replaced     time.Time
	obstacle     error // why the primary cannot begin to write
}

// New returns a RoleKeeper. The caller must put its State in force before it calls Run.
func New(o Options) *RoleKeeper {
	now := time.Now()
	k := &RoleKeeper{
		o: o, started: now, primaryHeard: now, announce: due.NewSignal(), acting: make(chan struct{}, 1),
		compared: map[string]Report{}, asking: map[string]bool{}, answers: make(chan answer),
		state: State{Writer: lineage.Writer{Role: o.Role}, Phase: Following, Since: now, Auto: o.Etcd != nil},
	}
	// A primary compares its versions before it writes, unless it continues after an upgrade or is the only member.
	writing := o.Writing || len(o.Host.Others()) == 0
	if k.state.Auto {
		k.Auto = newAuto(k)
		k.report.Process = k.Auto.id
		writing = k.Auto.term.Load() != nil // only an upgrade continues a term (rule 4)
	}
	if o.Role.Primary == o.Name {
		k.state.Run = NewID()
		k.state.Phase = Starting
		if writing {
			k.state.Phase = Writing
		}
	}
	k.report.Writer = k.state.Writer
	k.report.Phase = k.state.Phase
	k.report.Boot = NewID()
	return k
}

// NewID returns a random number that is not zero.
func NewID() uint64 { return rand.Uint64() | 1 }

// State returns the current state.
func (k *RoleKeeper) State() State {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.state
}

// View is what a server knows of the role.
type View struct {
	State
	// Heard holds the reports of the members that are heard.
	Heard map[string]Report
	// PrimaryHeard is when this server last heard the primary, or else when it started.
	PrimaryHeard time.Time
	// Former is the primary that this process last saw replaced, at Replaced.
	Former   string
	Replaced time.Time
	// HeardBy lists the other members that hear the primary.
	HeardBy []string
	// Obstacle is why the primary could not compare or fetch versions, or nil.
	Obstacle error
}

// View returns what is known now.
func (k *RoleKeeper) View() View {
	heard := k.heard()
	k.mu.Lock()
	v := View{State: k.state, Heard: heard, PrimaryHeard: k.primaryHeard, Obstacle: k.obstacle, Former: k.former, Replaced: k.replaced}
	k.mu.Unlock()
	for name, r := range heard {
		if r.HearsPrimary && r.Role == v.Role {
			v.HeardBy = append(v.HeardBy, name)
		}
	}
	slices.Sort(v.HeardBy)
	return v
}

// heard returns the reports of the listed members.
func (k *RoleKeeper) heard() map[string]Report {
	all := k.o.Network.Heard()
	listed := map[string]Report{}
	for _, name := range k.o.Host.Others() {
		if r, ok := all[name]; ok {
			listed[name] = r
		}
	}
	return listed
}

// direct returns the reports of the members that this server can reach itself.
func direct(heard map[string]Report) map[string]Report {
	heard = maps.Clone(heard)
	maps.DeleteFunc(heard, func(_ string, r Report) bool { return r.Relayed })
	return heard
}

// Run reports and follows the role until ctx is done.
func (k *RoleKeeper) Run(ctx context.Context) {
	var announcing sync.WaitGroup
	defer announcing.Wait()
	announcing.Go(func() { k.announceLoop(ctx) })
	if k.Auto != nil {
		k.Auto.run()
		defer k.Auto.Close()
	}
	for k.act(ctx) {
		wasSettled := k.settled()
		k.step(ctx)
		idle := wasSettled && k.settled()
		<-k.acting
		if idle {
			k.awaitNews(ctx)
		} else {
			due.Rest(ctx, stepEvery)
		}
	}
	k.acting <- struct{}{} // waits for a command, and refuses later ones
	k.requests.Wait()
}

// settled reports whether only a changed report can call for a prompt step. With etcd, the end of a lease can too.
func (k *RoleKeeper) settled() bool {
	phase := k.State().Phase
	comparing := len(k.asking) > 0 || time.Now().Before(k.retryAt)
	return k.Auto == nil && !comparing && (phase == Following || phase == Writing)
}

// awaitNews waits until a report changes, but not for long, because no signal tells that one has expired.
func (k *RoleKeeper) awaitNews(ctx context.Context) {
	select {
	case <-ctx.Done():
	case <-k.o.Network.Changed():
	case <-due.After(announceEvery):
	}
}

// act takes k.acting, unless ctx is done.
func (k *RoleKeeper) act(ctx context.Context) bool {
	if ctx.Err() != nil {
		return false
	}
	select {
	case k.acting <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

// announceLoop has a goroutine of its own, so that a server is heard while it fetches zones.
func (k *RoleKeeper) announceLoop(ctx context.Context) {
	for {
		heard := k.heard()
		k.mu.Lock()
		_, k.report.HearsPrimary = direct(heard)[k.state.Primary]
		if k.report.HearsPrimary {
			k.primaryHeard = time.Now()
		}
		r := k.report
		k.mu.Unlock()
		k.o.Network.Announce(r)
		select {
		case <-ctx.Done():
			return
		case <-k.announce:
		case <-due.After(announceEvery):
		}
	}
}

// tell edits the report, and sends it if that changes it.
func (k *RoleKeeper) tell(edit func(*Report)) {
	k.mu.Lock()
	defer k.mu.Unlock()
	was := k.report
	edit(&k.report)
	if k.report != was {
		k.announce.Wake()
	}
}

func (k *RoleKeeper) ownReport() Report {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.report
}

// step does what the reports require.
func (k *RoleKeeper) step(ctx context.Context) {
	heard := direct(k.learn())
	if k.Auto != nil {
		k.Auto.step(ctx)
		k.Auto.answerDepartures(ctx, heard)
	}
	switch k.State().Phase {
	case Following:
		k.follow(ctx, heard)
	case Starting, Gathering:
		k.establish(ctx, heard)
	case Writing:
		if !k.beginHandOver(heard) {
			k.watchMembers(ctx, heard)
		}
	case HandingOver:
		k.handOver(ctx, heard)
	}
}

// learn adopts the highest role that is reported, and returns the reports.
func (k *RoleKeeper) learn() map[string]Report {
	heard := k.heard()
	s := k.State()
	highest, namedInEtcd := k.highestRole(s.Role, heard)
	if highest == s.Role {
		return heard
	}
	// A server that cannot store the role must still stop writing. It learns the role again after a restart.
	if err := k.o.Host.Save(highest); err != nil {
		k.o.Log.Error("cannot store the term", "event", "term-store-failed", "term", highest.Term, "error", err)
	}
	// What an operator has allowed applies only to the role for which it was allowed.
	k.promoted = false
	k.forced = false
	k.unchecked = false
	switch {
	case highest.Primary != k.o.Name:
		k.enter(State{Writer: lineage.Writer{Role: highest}, Phase: Following})
	case namedInEtcd && s.Phase == Starting:
		// A restarted primary has got its new term. It keeps its zones and drains, unless a member is ahead.
		s.Role = highest
		k.enter(s)
	default:
		// This server is named the primary. After a switchover it has caught up, so it need not hear a member first.
		switchover := k.ownReport().Ready && highest.Term == s.Term+1
		former, formerHeard := heard[s.Primary]
		k.promoted = switchover
		// A former primary without fleet.etcd has stored the new term itself, so etcd does not have it.
		k.unchecked = switchover && formerHeard && !former.usesEtcd()
		k.enter(State{Writer: lineage.Writer{Role: highest}, Phase: Gathering, Exact: switchover})
	}
	return heard
}

// highestRole returns the highest of the current role, the one in etcd and those in the reports. namedInEtcd is true if
// etcd has a higher role than the current one, and names this process as its leader.
func (k *RoleKeeper) highestRole(current lineage.Role, heard map[string]Report) (highest lineage.Role, namedInEtcd bool) {
	highest = current
	if k.Auto != nil {
		if r, _ := k.Auto.register.last(); r.Role.Compare(highest) > 0 {
			highest = r.Role
			namedInEtcd = r.Leader == k.Auto.id
		}
	}
	for _, r := range heard {
		if r.Role.Compare(highest) > 0 {
			highest = r.Role
		}
	}
	return highest, namedInEtcd
}

// enter puts a state in force, and only then reports it.
func (k *RoleKeeper) enter(s State) {
	was := k.State()
	if s.Phase.Leads() && !was.Phase.Leads() {
		s.Run = NewID()
	}
	s.Since = time.Now()
	s.Auto = was.Auto
	if s.Role != was.Role {
		level, message := slog.LevelWarn, "the primary has changed"
		if s.Primary == was.Primary {
			message = "the primary has begun a new term"
		} else if was.Primary == "" && s.Term == 1 {
			level = slog.LevelInfo // a new fleet gets its first primary
		}
		k.o.Log.Log(context.Background(), level, message, "event", "primary-changed", "primary", s.Primary, "term", s.Term, "was", was.Primary)
		// Host.Enter can take long, so the role is reported at once, which stops the former primary. The phase is a
		// placeholder: members compare their versions only with a primary that reports Writing.
		k.tell(func(r *Report) {
			r.Role = s.Role
			r.Phase = Gathering
		})
	}
	if s.Auto {
		k.Auto.enter(s)
	} else {
		k.o.Host.Enter(s)
	}
	k.o.Log.Info("role changed", "event", "role-changed", "phase", s.Phase, "primary", s.Primary, "term", s.Term)
	k.mu.Lock()
	if s.Role != was.Role {
		k.primaryHeard = time.Now() // the former primary's silence does not count against the new one
	}
	if s.Primary != was.Primary {
		k.former = was.Primary
		k.replaced = s.Since
	}
	k.state = s
	k.obstacle = nil
	k.mu.Unlock()

	// The new state compares versions afresh, and without a pause.
	clear(k.compared)
	k.retryAt = time.Time{}
	k.tell(func(r *Report) {
		r.Writer = s.Writer
		r.Phase = s.Phase
		r.HandsTo = 0
	})
}

// enterPhase changes only the phase.
func (k *RoleKeeper) enterPhase(p Phase) {
	s := k.State()
	s.Phase = p
	k.enter(s)
}
