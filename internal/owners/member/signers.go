package member

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/plain"
	"geodns/internal/base/problem"
	"geodns/internal/cluster/fleet"
	"geodns/internal/cluster/role"
	"geodns/internal/config"
	"geodns/internal/control"
	"geodns/internal/dns/zone"
	"geodns/internal/owners/keys"
)

// Signing keys travel in the fleet's encrypted connections, which the sender opens to the listed address.
// The primary sends them to every signer. A signer sends them to a primary that lacks some, as after the
// loss of its disk. The receiver's report acknowledges each parcel.

var topicKeys = fleet.Topic[keyReport]{Name: "keys", Key: "keys", Lasts: role.HeardFor}

const (
	// The keys are compared after keysEvery, or after keysShare times as long as that took.
	keysEvery  = 250 * time.Millisecond
	keysShare  = 20
	resendKeys = 3 * time.Second
	// keysArriveWithin is how long a new member may lack keys before that is a problem.
	keysArriveWithin = 5 * resendKeys
	// maxParcel keeps a parcel of RSA keys within the fleet's limit for a connection.
	maxParcel = 100
	// maxAcknowledged keeps a keyReport within the size of a shared value.
	maxAcknowledged = 4
)

// parcel holds the keys of some zones.
type parcel struct {
	ID    uint64      `json:"id"`
	Zones []keys.Copy `json:"zones"`
}

// keyReport is what a member tells the others about its keys.
type keyReport struct {
	// Boot identifies the process. A new one may have lost its disk, and gets all keys again.
	Boot uint64 `json:"boot"`
	// Stored holds the last parcel that was stored from each sender.
	Stored map[string]uint64 `json:"stored,omitempty"`
	// Lacks is true if a signed zone's keys are missing.
	Lacks bool `json:"lacks,omitempty"`
	// Unsure is true if a zone has not arrived yet, so that it is unknown which keys it needs.
	Unsure bool `json:"unsure,omitempty"`

	compared bool // Lacks is known
}

// signers tracks which keys the other members have.
type signers struct {
	mu    sync.Mutex
	peers map[string]*signer
	own   keyReport
	// lacking holds since when each member has lacked keys.
	lacking map[string]time.Time
}

// signer is what one member has acknowledged.
type signer struct {
	boot     uint64
	run      uint64            // of this server, when it sent them
	stored   map[string]string // keys.Copy.Tags, by zone
	sent     parcel            // not acknowledged yet
	sentAt   time.Time
	complete *holdings // the last of which it had all keys
}

// holdings is the keys that this server has for one set of zones.
type holdings struct {
	inputs
	revision uint64                   // of the keys
	tags     func() map[string]string // keys.KeyKeeper.Holdings, called on demand
}

// Unstored implements keys.Signers.
func (m *Member) Unstored(name, tags string) (names []string) {
	m.signers.mu.Lock()
	defer m.signers.mu.Unlock()
	for _, other := range m.fleet().Others() {
		if p := m.signers.peers[other.Name]; other.Signer && (p == nil || p.stored[name] != tags) {
			names = append(names, other.Name)
		}
	}
	return names
}

// UnstoredOnSuccessors implements keys.Signers.
func (m *Member) UnstoredOnSuccessors(name, tags string) (names []string) {
	if m.takeover != nil && !m.Writing() {
		// A primary that starts again has heard no successor yet, and one may have signed the zone with another key.
		return m.Unstored(name, tags)
	}
	heard := m.keeper.View().Heard
	for _, signer := range m.Unstored(name, tags) {
		// Its flaw does not count, because that may pass at any moment.
		if r := heard[signer]; r.Candidate && r.Fitness >= role.Complete {
			names = append(names, signer)
		}
	}
	return names
}

// MayMakeKeys implements keys.Signers.
func (m *Member) MayMakeKeys() error {
	f := m.fleet()
	switch {
	case !m.Writing():
		return errors.New("this server makes no keys until it accepts changes as the primary")
	case !f.Member(f.Self).Signer && slices.ContainsFunc(f.Servers, func(s config.Member) bool { return s.Signer }):
		return errors.New(`this server is not a signer; add "signer: true" to its entry in fleet.servers, or promote a signer`)
	}
	return nil
}

// copyKeys sends and receives keys until ctx is done.
func (m *Member) copyKeys(ctx context.Context) {
	var sending sync.WaitGroup
	defer sending.Wait()
	m.editReport(func(r *keyReport) {
		r.Boot = role.NewID()
		r.Stored = map[string]uint64{}
		r.Unsure = true
	})
	sending.Go(func() { m.receiveLoop(ctx) })
	have := new(holdings)
	for pause := time.Duration(0); due.Rest(ctx, pause); {
		begin := time.Now()
		now := m.inputs()
		revision := m.Keys.Revision()
		if now != have.inputs || revision != have.revision {
			tags := sync.OnceValue(func() map[string]string { return m.Keys.Holdings(m.zones()) })
			have = &holdings{inputs: now, revision: revision, tags: tags}
			m.noteMissingKeys()
		}
		m.sendKeys(&sending, have)
		pause = max(keysEvery, min(resendKeys, keysShare*time.Since(begin)))
	}
}

// receiveLoop stores the parcels that arrive, until ctx is done. It sends the report after each, and every second.
func (m *Member) receiveLoop(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case letter := <-m.Fleet.Inbox():
			m.receiveKeys(letter)
		case <-due.After(time.Second):
		}
		m.shareKeyReport()
		m.signers.noteLacking(m.keyReports())
	}
}

// keyReports returns the reports of the members that are heard, including this server's.
func (m *Member) keyReports() map[string]keyReport {
	self := m.fleet().Self
	reports := topicKeys.ByServer(m.Fleet)
	m.editReport(func(r *keyReport) { reports[self] = *r })
	return reports
}

func (m *Member) shareKeyReport() {
	m.editReport(func(r *keyReport) { topicKeys.Set(m.Fleet, *r) })
}

// noteMissingKeys puts into the report whether this server has the keys of all zones.
func (m *Member) noteMissingKeys() {
	unsure := m.awaitsZones() // first, so that a zone that arrives now counts in one of the two
	lacks := slices.ContainsFunc(m.zones(), func(z *zone.Zone) bool { return !m.Keys.HasKeysOf(z) })
	m.editReport(func(r *keyReport) {
		r.Lacks = lacks
		r.Unsure = unsure
		r.compared = true
	})
}

// awaitsZones reports whether a zone of the primary, or its catalog, is not here.
func (m *Member) awaitsZones() bool {
	if !m.fleet().Follows() {
		return false
	}
	for s := range m.World.Load().Zones.Each {
		if s.Zone == nil && m.Settings.FromMembers(s.Apex()) {
			return true
		}
	}
	return m.servedCatalog() == nil
}

func (m *Member) editReport(edit func(*keyReport)) {
	m.signers.mu.Lock()
	defer m.signers.mu.Unlock()
	edit(&m.signers.own)
}

// receiveKeys stores a parcel, and acknowledges it in the report.
func (m *Member) receiveKeys(letter fleet.Letter) {
	f := m.fleet()
	s := m.Settings.Role()
	if f.Member(letter.From) == nil || !f.Member(f.Self).Signer {
		return
	}
	fromPrimary := letter.From == s.Primary
	if !fromPrimary && s.Phase != role.Writing { // only the primary accepts keys from a secondary
		return
	}
	var p parcel
	if json.Unmarshal(letter.Data, &p) != nil {
		return
	}
	if err := m.Keys.StoreCopies(p.Zones, fromPrimary); err != nil {
		m.Log.Error("cannot store the signing keys from another server", "event", "key-copy-failed", "from", letter.From, "error", err)
		return
	}
	m.editReport(func(r *keyReport) {
		if len(r.Stored) >= maxAcknowledged { // a sender that misses its acknowledgement sends the parcel again
			clear(r.Stored)
		}
		r.Stored[letter.From] = p.ID
	})
}

// sendKeys notes the acknowledgements, and sends each receiver its next parcel.
func (m *Member) sendKeys(sending *sync.WaitGroup, have *holdings) {
	f := m.fleet()
	s := m.Settings.Role()
	reports := topicKeys.ByServer(m.Fleet)
	isPrimary := s.Phase == role.Writing || s.Phase == role.HandingOver
	for _, other := range f.Others() {
		r, heard := reports[other.Name]
		if !other.Signer || !heard {
			continue
		}
		primaryLacksKeys := s.Phase == role.Following && other.Name == s.Primary && r.Lacks
		if !isPrimary && !primaryLacksKeys {
			continue
		}
		p, zones := m.nextParcel(other.Name, r, have)
		if len(zones) == 0 {
			continue
		}
		data, _ := json.Marshal(m.pack(other.Name, p, zones))                  // it has only strings and numbers
		sending.Go(func() { _ = m.Fleet.Send(other.Name, other.Fleet, data) }) // it is sent again without an acknowledgement
	}
}

// nextParcel notes the acknowledgement in a member's report, and returns the zones whose keys are due to be sent to it.
func (m *Member) nextParcel(name string, r keyReport, have *holdings) (p *signer, zones []string) {
	run := m.Settings.Role().Run
	self := m.fleet().Self
	tags := have.tags()
	var acknowledged []string
	defer func() { m.Keys.CopiesStored(acknowledged) }() // it runs once the lock is released
	m.signers.mu.Lock()
	defer m.signers.mu.Unlock()
	if m.signers.peers == nil {
		m.signers.peers = map[string]*signer{}
	}
	p = m.signers.peers[name]
	if p == nil || p.needsAllKeys(r, run) {
		p = &signer{boot: r.Boot, run: run, stored: map[string]string{}}
		m.signers.peers[name] = p
	}
	if p.inFlight() && r.Stored[self] == p.sent.ID {
		acknowledged = p.acknowledge()
	}
	awaitsAcknowledgement := p.inFlight() && time.Since(p.sentAt) < resendKeys
	if p.complete == have || awaitsAcknowledgement {
		return p, nil
	}
	for z, want := range tags {
		if len(zones) < maxParcel && p.stored[z] != want {
			zones = append(zones, z)
		}
	}
	if zones == nil {
		p.complete = have // saves the comparison until the keys or zones change
	}
	return p, zones
}

// inFlight reports whether a parcel has been sent and not acknowledged.
func (p *signer) inFlight() bool { return p.sent.ID != 0 }

// needsAllKeys reports whether the member's acknowledgements no longer count. run is this server's current one.
func (p *signer) needsAllKeys(r keyReport, run uint64) bool {
	restarted := p.boot != r.Boot
	roleChanged := p.run != run
	// A member that still lacks keys has lost them, or had no zone to check them against.
	stillLacks := r.Lacks && !p.inFlight() && time.Since(p.sentAt) > resendKeys
	return restarted || roleChanged || stillLacks
}

// acknowledge notes the parcel in flight as stored, and returns its zones.
func (p *signer) acknowledge() (zones []string) {
	for _, c := range p.sent.Zones {
		p.stored[c.Zone] = c.Tags
		zones = append(zones, c.Zone)
	}
	p.sent = parcel{}
	p.complete = nil
	return zones
}

// pack reads the keys of some zones, and notes them as sent.
func (m *Member) pack(to string, p *signer, zones []string) parcel {
	out := parcel{ID: role.NewID()}
	for _, name := range zones {
		if c, err := m.Keys.CopyOf(name); err == nil {
			out.Zones = append(out.Zones, c)
		} else {
			m.Log.Debug("cannot copy a zone's keys", "event", "key-copy-skipped", "zone", name, "to", to, "error", err)
		}
	}
	m.signers.mu.Lock()
	defer m.signers.mu.Unlock()
	p.sent = out
	p.sentAt = time.Now()
	return out
}

// keysOfMembers returns control.RoleServer.Keys for each member, or nil if no zone is signed.
func (m *Member) keysOfMembers() map[string]string {
	if !slices.ContainsFunc(m.zones(), keys.NeedsKeys) {
		return nil
	}
	f := m.fleet()
	reports := m.keyReports()
	all := map[string]string{}
	for _, s := range f.Servers {
		switch r, heard := reports[s.Name]; {
		case heard && !r.Lacks && !r.Unsure:
			all[s.Name] = control.KeysAll
		case !s.Signer:
			all[s.Name] = control.KeysNone
		case heard && r.Lacks:
			all[s.Name] = control.KeysSome
		default:
			all[s.Name] = control.KeysUnknown
		}
	}
	return all
}

// leftKeys reports the private keys on a server that is not a signer, while a signer is the primary and has all keys.
func (m *Member) leftKeys(r *control.Role) []problem.Problem {
	safe := func(s control.RoleServer) bool { return s.Name == r.Primary && s.Signer && s.Keys == control.KeysAll }
	if self := m.fleet().Member(r.Self); self == nil || self.Signer || !slices.ContainsFunc(r.Servers, safe) {
		return nil
	}
	zones := slices.Sorted(maps.Keys(m.Keys.Holdings(m.zones())))
	if len(zones) == 0 {
		return nil
	}
	return []problem.Problem{{
		Code: problem.KeysLeft, Text: "this server is not a signer, but has the private keys of " + plain.List(zones, plain.MaxListed),
		Remedy: "delete their files in " + m.Settings.Config().KeyDirectory() + `, or set "signer: true"`,
	}}
}

// noteLacking records since when each member has reported missing keys.
func (s *signers) noteLacking(reports map[string]keyReport) {
	s.mu.Lock()
	defer s.mu.Unlock()
	lacking := map[string]time.Time{}
	for name, r := range reports {
		if r.Lacks {
			lacking[name] = cmp.Or(s.lacking[name], time.Now())
		}
	}
	s.lacking = lacking
}

// overdue reports whether a member has lacked keys for longer than their delivery takes.
func (s *signers) overdue(name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	since, lacks := s.lacking[name]
	return lacks && time.Since(since) >= keysArriveWithin
}

// problems reports a primary that cannot sign, or else the signers whose keys are overdue.
func (s *signers) problems(r *control.Role) []problem.Problem {
	var names []string
	for _, x := range r.Servers {
		if x.Keys == control.KeysNone && x.Name == r.Primary {
			return []problem.Problem{{
				Code: problem.KeysNotCopied,
				Text: fmt.Sprintf("the primary %s is not a signer, so signed zones cannot change and their signatures will expire",
					x.Name),
				Remedy: "run geodns promote on a server that has the keys",
			}}
		}
		if x.Keys == control.KeysSome && s.overdue(x.Name) {
			names = append(names, x.Name)
		}
	}
	if names == nil {
		return nil
	}
	return []problem.Problem{{
		Code: problem.KeysNotCopied,
		Text: fmt.Sprintf("some signing keys have not reached %s, so a promotion there would block signed zones",
			strings.Join(names, ", ")),
		Remedy: "check that a signer with the keys is running, and that TCP reaches the fleet's port",
	}}
}
