package control

import (
	"cmp"
	"time"
)

// PeerGracePeriod is how long a secondary may lag or be unresponsive before it is reported as
// failing.
const PeerGracePeriod = time.Minute

// Peers is the response to GET /v1/peers: the sync status of the secondaries.
type Peers struct {
	Pairs int `json:"pairs"` // monitored (zone, secondary) pairs
	// SweepSeconds is the interval at which each pair is polled when nothing changes.
	SweepSeconds float64 `json:"sweep-seconds"`
	Peers        []Peer  `json:"peers"` // problems first
	// Primary is set on the other servers of fleet.servers.
	Primary string `json:"primary,omitempty"`
	// PrimarySilent is true if this server does not hear Primary.
	PrimarySilent bool `json:"primary-silent,omitempty"`
	// Members lists fleet.servers, and whether each could take over.
	Members []RoleServer `json:"members,omitempty"`
}

// Peer is the sync status of one secondary.
type Peer struct {
	Address string `json:"address"`        // includes the port
	Name    string `json:"name,omitempty"` // its entry in fleet.servers
	// Zones is the number of zones the secondary should have: the sum of the next four fields.
	Zones   int `json:"zones"`
	InSync  int `json:"in-sync"`
	Behind  int `json:"behind"` // outdated, missing or different
	Ahead   int `json:"ahead"`
	Unknown int `json:"unknown"`
	// Differs counts the zones in Behind that have our serial, but other records. SerialOnly counts
	// those in InSync whose records could not be compared.
	Differs    int `json:"differs"`
	SerialOnly int `json:"serial-only"`
	// LagSeconds is the age of the oldest version that the secondary has not received, or how long
	// a zone that it needs has been missing. It is 0 if the secondary is up to date.
	LagSeconds float64   `json:"lag-seconds"`
	Answered   time.Time `json:"answered"` // time of the last response
	Silent     time.Time `json:"silent"`   // when it stopped responding, or zero
	// Error is the current error, if any. LastError is the most recent one.
	Error       string      `json:"error"`
	LastError   string      `json:"last-error"`
	LastErrorAt time.Time   `json:"last-error-at"`
	Errors      uint64      `json:"errors"` // since startup
	Convergence Convergence `json:"convergence"`
	// List holds the zones that are out of sync or cannot be polled, worst first. It is limited to
	// 20 by default; ListAll is the total.
	List    []PeerZone `json:"list"`
	ListAll int        `json:"list-all"`
}

// Label returns the name of the secondary, or else its address.
func (p *Peer) Label() string { return cmp.Or(p.Name, p.Address) }

// Convergence holds statistics on how long new zone versions take to reach a secondary.
// Because poll intervals double, the values can be up to twice the true delay.
type Convergence struct {
	Seconds float64   `json:"seconds"` // latest sample
	At      time.Time `json:"at"`      // time of the latest sample, or zero
	P50     float64   `json:"p50"`     // over the most recent samples, at most 1000
	P99     float64   `json:"p99"`
	Samples int       `json:"samples"`
	// Counts and Sum are the histogram since startup, for the metrics.
	Counts []uint64 `json:"-"`
	Sum    float64  `json:"-"`
}

// The states of a zone at a secondary.
const (
	PeerInSync  = "in-sync"
	PeerBehind  = "behind"
	PeerMissing = "missing" // the secondary has no copy
	PeerDiffers = "differs" // the secondary has our serial, but other records
	PeerAhead   = "ahead"   // the secondary has a newer serial
	PeerUnknown = "unknown" // no serial reported yet
)

// PeerZone is the state of a zone on a secondary.
type PeerZone struct {
	Zone   string    `json:"zone"` // with a trailing dot
	State  string    `json:"state"`
	Serial *uint32   `json:"serial"` // the secondary's serial, or null if unknown
	Ours   uint32    `json:"ours"`
	Since  time.Time `json:"since"` // when the zone entered this state
	Error  string    `json:"error"` // error in the secondary's last response
}

// Repair returns the advice for a zone in the state PeerDiffers.
func (z *PeerZone) Repair() string {
	return "on the secondary, save its version (" + OnPrimary().CommandOn("zone export", z.Zone) + "), then run " + z.RepairCommand()
}

// RepairCommand ends the result of Repair. It has no flags for a socket, because it runs on another server.
func (z *PeerZone) RepairCommand() string {
	return OnPrimary().CommandOn("zone retransfer --full", z.Zone)
}
