// Package fleet owns what name servers share: verdicts, load and status. hashicorp/memberlist, the
// engine, finds the servers, encrypts and delivers. Queries never touch this package.
//
// Invariant: a server sends only its own observations, never the result of a vote, and a peer's verdicts
// count only while its reports arrive. A server that hears nobody therefore answers as if it were alone.
//
// Reports go straight to every peer, each second and on change, because gossip is too slow for thousands
// of changes. Where a link is broken, a third server relays them unchanged. A report refers to targets by
// their position in the sender's roster, and to the roster by its hash. The engine's state exchange fetches
// a roster that is not known yet. The engine's own view of who is alive is not used: it is slow, and wrong
// after a partition. Clocks are never compared.
//
// Each server's traffic grows with the number of servers. Far larger fleets would need a few servers per site to
// report for it; the vote would not change, because it counts sites.
package fleet

import (
	"bytes"
	"context"
	"fmt"
	"log"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/handover"
	"geodns/internal/config"
	"geodns/internal/health"

	"github.com/hashicorp/memberlist"
)

const (
	reportEvery = time.Second
	reportGap   = 100 * time.Millisecond // the minimum interval between reports
	burstFor    = 5 * time.Millisecond   // how long a report waits for further changes
	heardFor    = 3 * time.Second        // how long a report counts
	rosterGap   = 10 * time.Second       // the minimum interval between changes of the roster
	joinEvery   = 5 * time.Second
	forgetAfter = 24 * time.Hour
	// startWait limits how long Start waits for the first reports.
	startWait = 2 * time.Second

	maxServers = 256
	maxTargets = health.MaxQuestions
)

// Voter is this server's health monitor.
type Voter interface {
	// Roster returns the targets that are voted on, in the same order on every server. The caller must
	// not change the list.
	Roster() []health.TargetID
	// Ballots returns this server's own verdicts. Unknown abstains.
	Ballots([]health.TargetID) []health.State
	// BallotsChanged signals that Ballots may return something new.
	BallotsChanged() <-chan struct{}
	// SetTallies receives what the peers report, for the targets on which that may have changed.
	SetTallies([]health.TargetID, []health.Tally)
}

// Options configures a Fleet.
type Options struct {
	Config              config.Fleet
	Name, Site, Release string
	Voter               Voter
	Log                 *slog.Logger
}

// Fleet is this server's membership. It is safe for concurrent use. All methods of a nil *Fleet do
// nothing and return zero values.
type Fleet struct {
	o         Options // mu guards Site and Config
	transport *transport
	keyring   *memberlist.Keyring
	engine    *memberlist.Memberlist // set by Start
	problems  problems
	// lookUpHost is replaced in tests.
	lookUpHost func(ctx context.Context, network, host string) ([]netip.Addr, error)

	stop      func() // ends the loops
	loops     sync.WaitGroup
	reporting sync.WaitGroup
	reportNow due.Signal
	countNow  due.Signal
	joinNow   due.Signal
	messages  chan DirectMessage
	commands  chan DirectMessage
	records   chan DirectMessage
	counting  sync.Mutex // keeps tallies in order on their way to the Voter

	// mu is taken in the engine's callbacks, so the engine must not be called while it is held.
	mu             sync.Mutex
	boot, sequence uint64
	summarizer     Summarizer
	summary        Summary
	voting         bool    // the zones are loaded
	roster         *roster // nil until the first report with verdicts
	peers          []*peer // sorted by site and name
	named          map[string]*peer
	dirty          map[*roster][]bool    // the targets to recount
	page           []health.State        // scratch space
	outbox         []message             // shared values that are not sent yet
	stops          map[string]Stop       // the last one of each server
	listeners      map[string]due.Signal // by topic
	renewals       renewals
	joins
	duplicate duplicate // of this server's name
}

// Open binds the sockets, unless they are inherited, but does not use them before Start. If it cannot bind
// them, the fleet keeps trying after Start. It returns nil if no fleet is configured.
func Open(o Options, inherited *handover.Sockets) (*Fleet, error) {
	if !o.Config.Enabled() {
		return nil, nil
	}
	f := &Fleet{
		o: o, problems: problems{log: o.Log}, keyring: &memberlist.Keyring{}, stop: func() {}, lookUpHost: net.DefaultResolver.LookupNetIP,
		reportNow: due.NewSignal(), countNow: due.NewSignal(), joinNow: due.NewSignal(), messages: make(chan DirectMessage, maxDirectMessages),
		commands: make(chan DirectMessage, maxCommandMessages), records: make(chan DirectMessage, maxDirectMessages),
		listeners: map[string]due.Signal{},
		boot:      rand.Uint64(), named: map[string]*peer{}, dirty: map[*roster][]bool{}, stops: map[string]Stop{},
		renewals: renewals{sent: map[string]sentPacket{}},
		joins:    joins{resolved: map[string][]netip.AddrPort{}, resolving: map[string]bool{}, conflicts: map[conflict]bool{}},
	}
	if err := f.setKeys(o.Config.Keys); err != nil {
		return nil, fmt.Errorf("cannot use fleet.key-file: %w", err)
	}
	f.transport = openTransport(o.Config.Listen, o.Config.Address(), inherited, &f.problems)
	f.transport.members.Store(&o.Config)
	f.transport.isMember = f.hasMemberAt
	return f, nil
}

// setKeys replaces the keys. The engine sends in clear text without a key, so it never has none.
func (f *Fleet) setKeys(keys []config.Secret) error {
	if len(keys) == 0 {
		return memberlist.ValidateKey(nil)
	}
	for _, k := range keys {
		if err := f.keyring.AddKey(k.Reveal()); err != nil {
			return err
		}
	}
	// RemoveKey shifts the list that the engine may be reading, unless the key is the last one.
	for _, k := range slices.Backward(keys) {
		_ = f.keyring.UseKey(k.Reveal())
	}
	for _, old := range slices.Backward(f.keyring.GetKeys()) {
		if !slices.ContainsFunc(keys, func(k config.Secret) bool { return bytes.Equal(k.Reveal(), old) }) {
			_ = f.keyring.RemoveKey(old)
		}
	}
	return nil
}

// Start joins the fleet, and waits briefly for the peers' verdicts, so that a server that cannot reach a
// healthy node does not act on that. Call it before the zones are loaded, and Vote afterwards. saved is
// the result of the previous process's Pause, or nil.
func (f *Fleet) Start(ctx context.Context, wait time.Duration, saved *Saved) (err error) {
	if f == nil {
		return nil
	}
	f.restore(saved)
	f.renewals.lackedAt = time.Now()
	// The process of a failed upgrade has used later numbers, but fewer than 1,000 a second.
	f.sequence = max(f.sequence, uint64(time.Now().UnixMilli()))
	if f.engine, err = memberlist.Create(f.engineConfig()); err != nil {
		return fmt.Errorf("cannot start the fleet: %w", err)
	}
	f.transport.start()
	alive, stop := context.WithCancel(context.Background())
	f.stop = stop
	f.reporting.Go(func() { f.reportLoop(alive) })
	for _, loop := range []func(context.Context){f.countLoop, f.expireLoop, f.joinLoop, f.relayLoop} {
		f.loops.Go(func() { loop(alive) })
	}
	until := time.Now().Add(min(wait, startWait))
	for !f.settled() && time.Now().Before(until) {
		if !due.Sleep(ctx, 5*time.Millisecond) {
			break
		}
	}
	f.count()
	return nil
}

func (f *Fleet) engineConfig() *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.Name = f.o.Name
	c.Transport = f.transport
	c.Keyring = f.keyring
	c.Logger = log.New(&f.problems, "", 0)

	d := delegate{f}
	c.Delegate = d
	c.Events = d
	c.Conflict = d
	c.Alive = d

	c.ProbeInterval = 2 * time.Second
	c.ProbeTimeout = time.Second
	c.TCPTimeout = 5 * time.Second
	c.DeadNodeReclaimTime = time.Second
	c.UDPBufferSize = packetSize
	c.EnableCompression = false
	return c
}

// Vote starts reporting this server's verdicts.
func (f *Fleet) Vote() {
	f.locked(func() {
		f.voting = true
		f.reportNow.Wake()
	})
}

// Summarize sets the source of this server's summary.
func (f *Fleet) Summarize(s Summarizer) { f.locked(func() { f.summarizer = s }) }

// locked calls do with f.mu held, unless f is nil.
func (f *Fleet) locked(do func()) {
	if f != nil {
		f.mu.Lock()
		defer f.mu.Unlock()
		do()
	}
}

// Reconfigure applies the keys, the servers to join and the site. It ignores a configuration without a
// fleet, because leaving takes a restart.
func (f *Fleet) Reconfigure(c config.Fleet, site string) {
	if f == nil || f.setKeys(c.Keys) != nil {
		return
	}
	f.transport.members.Store(&c)
	moved := false
	f.locked(func() {
		f.setJoin(c.Join)
		moved = site != f.o.Site
		if moved {
			f.o.Site = site
			for _, p := range f.peers {
				f.touch(p.roster)
			}
		}
	})
	if moved {
		_ = f.engine.UpdateNode(time.Millisecond) // the broadcast goes on after the timeout
	}
}

// Close stops the engine and closes the sockets. It does not tell the peers, so they report this server
// as silent, unless AnnounceStop came first.
func (f *Fleet) Close() {
	if f == nil {
		return
	}
	f.stop()
	f.reporting.Wait()
	if f.engine != nil {
		_ = f.engine.Shutdown()
	} else {
		_ = f.transport.Shutdown()
	}
	f.loops.Wait()
}
