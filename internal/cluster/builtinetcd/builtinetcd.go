// Package builtinetcd runs the built-in etcd: it founds a cluster, keeps this server's etcd process running, and has the
// primary keep the cluster's members equal to the voters in fleet.servers. etcd does all agreeing, and package role
// uses the cluster like an outside one.
//
// Invariants:
//
//   - A server without data never starts under an identity that has run before, because it would vote without
//     remembering its votes. It asks the primary to remove that identity, and joins again as a learner.
//   - Data is deleted only once the cluster has gone on without it, or a newer cluster has been founded.
//   - A cluster is founded only if no member knows of one, or by a person.
package builtinetcd

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/cluster/etcd"
	"geodns/internal/cluster/fleet"
	"geodns/internal/cluster/role"
	"geodns/internal/config"
)

const (
	// A step follows after busyEvery while something is changing, and otherwise after idleEvery.
	busyEvery = 200 * time.Millisecond
	idleEvery = time.Second
	// listLasts is how long a list of the cluster's members counts.
	listLasts = 5 * time.Second
	// discardAfter is the number of failures in a row after which the data counts as unusable, as after a restore.
	discardAfter = 3
	// discardEvery keeps a failure with another cause, such as a port in use, from changing the cluster all the time.
	discardEvery = 20 * time.Second
	// joinWithin is how long a learner that does not start keeps the next one waiting.
	joinWithin = 10 * time.Second
)

// report is what a member with the built-in etcd tells the others. Different releases exchange it as JSON.
type report struct {
	// Token identifies the cluster that the sender uses, or is "" if it knows of none.
	Token string `json:"token"`
	// Reaches is true if the sender reaches a majority of that cluster.
	Reaches bool `json:"reaches"`
	// List is a digest of the sender's voters and first primary.
	List uint64 `json:"list"`
	// Discards is the sender's ID in etcd, if it has no usable data for that ID.
	Discards uint64 `json:"discards,omitempty"`
}

var topic = fleet.Topic[report]{Name: "etcd", Key: "etcd", Lasts: role.HeardFor}

// Options configures a Voter.
type Options struct {
	// Dir holds the token, the certificates and etcd's data.
	Dir string
	// Listen and Address are the fleet's addresses at the start. etcd's ports follow them.
	Listen, Address netip.AddrPort
	// Fleet returns the section in force.
	Fleet   func() *config.Fleet
	Carrier fleet.Carrier
	Client  *etcd.Client
	Log     *slog.Logger
}

// Role is this server's role.
type Role interface {
	View() role.View
	// BecomeFirstPrimary does what geodns promote does in a new fleet, once the zones are loaded.
	BecomeFirstPrimary() error
}

// Voter is this server's part in the built-in etcd. A server that does not vote has one too, to find the cluster.
type Voter struct {
	o        Options
	role     Role
	wake     due.Signal
	stop     func()
	work     sync.WaitGroup
	refound  atomic.Bool
	own      atomic.Pointer[report]
	standing atomic.Pointer[standing]

	// These belong to the goroutine that calls step.
	disk        disk
	token       string
	founding    bool // token is new, and its cluster has not answered yet
	credentials *credentials
	connected   []netip.AddrPort
	process     supervisor
	members     []etcd.Member // the last list
	listedAt    time.Time
	discards    uint64
	discardedAt time.Time
	addedAt     time.Time // of the last learner
	attendance  attendance
}

// New reads the saved token, and connects the client to that cluster.
func New(o Options) *Voter {
	v := &Voter{o: o, wake: due.NewSignal(), stop: func() {}, disk: disk{dir: o.Dir}, process: supervisor{log: o.Log}}
	v.attendance = attendance{}
	v.token = v.disk.loadToken()
	v.own.Store(&report{})
	v.standing.Store(&standing{})
	v.connect()
	return v
}

// Start begins the work, which lasts until Close. It needs no zones, so that an upgrade interrupts etcd only briefly.
func (v *Voter) Start(r Role) {
	ctx, stop := context.WithCancel(context.Background())
	v.role, v.stop = r, stop
	v.tell()
	v.work.Go(func() {
		for ok := true; ok; ok = due.Rest(ctx, idleEvery/2) { // a step can wait for etcd for longer than a report lasts
			topic.Set(v.o.Carrier, *v.own.Load())
		}
	})
	v.work.Go(func() {
		defer v.process.end()
		for ctx.Err() == nil {
			pause := idleEvery
			if settled := v.step(ctx); !settled {
				pause = busyEvery
			}
			select {
			case <-ctx.Done():
			case <-v.wake:
			case <-due.After(pause):
			}
		}
	})
}

// Close stops the work and the etcd process. It can be called repeatedly, and on nil.
func (v *Voter) Close() {
	if v != nil {
		v.stop()
		v.work.Wait()
	}
}

// FoundAgain gives up the cluster for a new one. Unless all members are heard, this server must have begun a
// new term without etcd.
func (v *Voter) FoundAgain() {
	v.refound.Store(true)
	v.wake.Wake()
}

// step does what the reports and the cluster's list require. It returns false if more is likely to follow soon.
func (v *Voter) step(ctx context.Context) (settled bool) {
	view := v.role.View()
	reports := v.heard(view)
	v.chooseCluster(view, reports)
	v.connect()
	v.runProcess(false)
	listed := v.token != "" && v.list(ctx)
	if listed {
		v.connect()
		v.runProcess(true)
	}
	v.tell()
	reports[v.o.Fleet().Self] = *v.own.Load()
	v.standing.Store(v.assess(view, reports))
	if !listed {
		return !v.founding && v.token != ""
	}
	if view.Term == 0 && v.isFirst() && v.allNew(view, reports) {
		if err := v.role.BecomeFirstPrimary(); err != nil {
			v.o.Log.Debug("cannot become the first primary yet", "event", "first-promotion-failed", "error", err)
		}
	}
	changes := plan(v.members, v.o.Fleet(), reports, v.token)
	if view.Phase == role.Writing {
		v.change(ctx, changes)
	}
	return len(changes) == 0 && v.discards == 0
}

// heard returns the reports of the listed members that this server can reach.
func (v *Voter) heard(view role.View) map[string]report {
	reports := topic.ByServer(v.o.Carrier)
	for name := range reports {
		if r, ok := view.Heard[name]; !ok || r.Relayed {
			delete(reports, name)
		}
	}
	return reports
}

// tell updates this server's report. A cluster is announced only once a restart would find it again.
func (v *Voter) tell() {
	r := report{Reaches: time.Since(v.listedAt) <= listLasts, List: digest(v.o.Fleet()), Discards: v.discards}
	if !v.founding {
		r.Token = v.token
	}
	if was := v.own.Swap(&r); *was != r {
		topic.Set(v.o.Carrier, r)
	}
}

// list asks the cluster for its members. An answer proves that a majority works.
func (v *Voter) list(ctx context.Context) bool {
	members, err := v.o.Client.Members(ctx)
	if err != nil {
		return false
	}
	v.members, v.listedAt = members, time.Now()
	if v.disk.saveToken(v.token) == nil { // a full disk shows in the store's problems
		v.founding = false
	}
	return true
}

// connect points the client at the cluster's voters. Without a recent list, it also tries those that should vote.
func (v *Voter) connect() {
	f := v.o.Fleet()
	if v.token == "" {
		v.o.Client.Disconnect(errors.New("automatic takeover is not set up yet"))
		return
	}
	var voters []netip.AddrPort
	for _, m := range v.members {
		if !m.Learner {
			voters = append(voters, fleetAddressOf(m))
		}
	}
	if time.Since(v.listedAt) > listLasts {
		voters = append(voters, v.o.Address)
		for _, m := range f.Voters() {
			voters = append(voters, m.Fleet)
		}
	}
	if v.founding {
		voters = []netip.AddrPort{v.o.Address}
	}
	slices.SortFunc(voters, netip.AddrPort.Compare)
	voters = slices.Compact(voters)
	current := v.credentials.madeFor(f.Keys, v.token)
	if current && slices.Equal(voters, v.connected) {
		return
	}
	if !current {
		v.credentials = newCredentials(f.Keys, v.token)
	}
	v.connected = voters
	v.o.Client.Connect(v.clientURLs(voters), v.credentials.clientTLS(), v.o.Listen.Addr())
}

// clientURLs returns the URLs of some voters. This server's comes first, at a local address, because a NAT may not
// loop traffic back.
func (v *Voter) clientURLs(voters []netip.AddrPort) (urls []string) {
	for _, at := range voters {
		if at == v.o.Address {
			urls = slices.Insert(urls, 0, clientURL(local(v.o.Listen)))
		} else {
			urls = append(urls, clientURL(at))
		}
	}
	return urls
}

// local returns an address at which this machine reaches its own listener.
func local(listen netip.AddrPort) netip.AddrPort {
	switch listen.Addr() {
	case netip.IPv4Unspecified():
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), listen.Port())
	case netip.IPv6Unspecified():
		return netip.AddrPortFrom(netip.IPv6Loopback(), listen.Port())
	}
	return listen
}

// runProcess starts or stops etcd on this server. listed is true if v.members has just been read.
func (v *Voter) runProcess(listed bool) {
	if v.token == "" {
		return
	}
	data := v.disk.dataDir(v.token, v.o.Address)
	hasData := hasLog(data)
	own := slices.IndexFunc(v.members, func(m etcd.Member) bool { return fleetAddressOf(m) == v.o.Address })
	start := Spec{Name: v.o.Fleet().Self, Dir: data, Token: v.token, Listen: v.o.Listen, Address: v.o.Address}
	switch {
	case v.founding:
		start.Founds = true
	case !listed && !hasData: // only the list can say whether it may join
		return
	case !listed:
	case own < 0: // the cluster has gone on without this server
		v.discards = 0
		v.process.end()
		v.disk.removeData("")
		return
	case v.members[own].ID == v.discards: // the primary has yet to remove it
		if !hasData {
			return
		}
		if v.process.failure == nil { // the data has proved to work after all
			v.discards = 0
		}
	case v.process.failures() >= discardAfter && time.Since(v.discardedAt) > discardEvery && hasData,
		v.members[own].Started && !hasData:
		v.o.Log.Warn("this server's etcd data is missing or unusable: asking the primary to add this server again", "event", "voter-discarded")
		v.discards, v.discardedAt = v.members[own].ID, time.Now()
		return
	case v.discards != 0: // it was removed and added again between two steps
		v.discards = 0
		v.process.end()
		v.disk.removeData("")
		return
	case !hasData:
		start.Members = v.members
	}
	v.disk.removeData(data)
	v.process.keep(start, v.credentials)
}
