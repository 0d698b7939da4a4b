package role

import (
	"context"
	"errors"
	"sync"
	"time"

	"geodns/internal/dns/lineage"
)

const (
	// LeaseFor is how long etcd keeps a lease that is not renewed.
	LeaseFor = 10 * time.Second

	readEvery = time.Second
	// readingFor is how long a reading counts. That covers an election in etcd.
	readingFor = 4 * time.Second
)

// Process is one run of a member. An upgrade keeps the ID, and a restart does not, because the store may have
// been replaced.
type Process struct {
	Name string `json:"name"`
	ID   uint64 `json:"id"`
}

// Record is what the members agree on through etcd. Different releases exchange it as JSON.
type Record struct {
	lineage.Role
	// Leader is the ID of the only process that may lead this term.
	Leader uint64 `json:"leader"`
	// Set is the in-sync set, whose members have every acknowledged update. The primary that wrote it comes first.
	Set []Process `json:"set"`
	// Takeovers holds the Unix times of recent takeovers.
	Takeovers []int64 `json:"takeovers,omitempty"`
	// Kept lists earlier roles whose acknowledged updates have all reached this term, newest first.
	Kept []lineage.Role `json:"kept,omitempty"`
}

// maxKept limits Record.Kept.
const maxKept = 32

// keptByNext returns Kept for the term that continues r.
func (r Record) keptByNext() []lineage.Role {
	madeUp := r.Leader == 0 // etcd lacked the term; see basis
	if madeUp || len(r.Set) < 2 {
		return nil // the only server that had the updates may have lost them
	}
	return append([]lineage.Role{r.Role}, r.Kept[:min(len(r.Kept), maxKept-1)]...)
}

// Reading is what etcd held at one moment.
type Reading struct {
	Record
	Revision int64 // of the record, or 0 if there is none
	Lease    int64 // the primary's, or 0 if it has ended
}

// leasedTo reports whether a process has written its own set in a role, and still holds the lease.
func (r Reading) leasedTo(role lineage.Role, process uint64) bool {
	return r.Role == role && r.Lease != 0 && r.Set[0].ID == process
}

// ErrOutdated means that etcd refused a write, because the record has changed.
var ErrOutdated = errors.New("the state in etcd has just changed")

// Etcd holds the Record.
type Etcd interface {
	// Read may repeat its last result while a change is on its way to this server, unless ExpectChange, Write or Revoke
	// was called since. Like a delayed reply, that is safe, because each write names the revision that it replaces.
	Read(context.Context) (Reading, error)
	ExpectChange()
	// Write replaces the record if it still has that revision, and begins a new lease. After an error other than
	// ErrOutdated, it may have done so, or do so later.
	Write(ctx context.Context, revision int64, r Record) (Reading, error)
	Renew(ctx context.Context, lease int64) error
	Revoke(ctx context.Context, lease int64) error
}

// register remembers etcd's last reply.
type register struct {
	etcd Etcd
	// busy is held during a request, so that an older reply never replaces a newer one.
	busy chan struct{}

	mu      sync.Mutex
	reading Reading
	at      time.Time
	err     error // of the last request that failed
}

func newRegister(etcd Etcd) *register {
	return &register{etcd: etcd, busy: make(chan struct{}, 1), err: errors.New("etcd has not answered")}
}

// last returns the last reading, with an error if it is too old to act on.
func (g *register) last() (Reading, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if time.Since(g.at) > readingFor {
		return g.reading, g.err
	}
	return g.reading, nil
}

func (g *register) read(ctx context.Context) (Reading, error) {
	return g.request(func() (Reading, error) { return g.etcd.Read(ctx) })
}

// write replaces the record that was read as from.
func (g *register) write(ctx context.Context, from Reading, r Record) error {
	_, err := g.request(func() (Reading, error) { return g.etcd.Write(ctx, from.Revision, r) })
	return err
}

func (g *register) request(do func() (Reading, error)) (Reading, error) {
	g.busy <- struct{}{}
	defer func() { <-g.busy }()
	r, err := do()
	g.mu.Lock()
	defer g.mu.Unlock()
	if err == nil {
		g.reading, g.at = r, time.Now()
	} else {
		g.err = err
	}
	return r, err
}
