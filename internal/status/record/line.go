// Package record owns what a server remembers of the last 13 months. Package history tells the story from it.
//
// The record is a set of lines, in one file for each day. A line says what one server saw change. Servers only add lines,
// so the members of a fleet reach the same record by sending each other the lines that they lack.
//
// Invariant: a missing line never makes a fault look like health. Each line names the one before it, and a reader that
// lacks that one knows nothing until the next checkpoint.
package record

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"hash/crc32"
	"strconv"
	"time"
)

// Time is in Unix milliseconds. Zero means unknown.
type Time int64

// TimeOf converts a time, which may be zero.
func TimeOf(t time.Time) Time {
	if t.IsZero() {
		return 0
	}
	return Time(t.UnixMilli())
}

// UTC is the reverse of TimeOf.
func (t Time) UTC() time.Time {
	if t == 0 {
		return time.Time{}
	}
	return time.UnixMilli(int64(t)).UTC()
}

// Lengths of time.
const (
	Second Time = 1000
	Minute      = 60 * Second
	Hour        = 60 * Minute
	Day         = 24 * Hour
)

func (t Time) day() string   { return t.UTC().Format(time.DateOnly) }
func (t Time) month() string { return monthOf(t.day()) }

func monthOf(day string) string { return day[:len("2006-01")] }

// Kind says what a subject is.
type Kind string

// A server watches subjects of these kinds. Such a subject is up unless it has a fault.
const (
	Site Kind = "site"
	Node Kind = "node"
	Name Kind = "name"
	// UncheckedName is a steered name whose nodes are not probed, so its state is never known.
	UncheckedName Kind = "unchecked-name"
)

// Subjects of these kinds exist only while they have a fault.
const (
	SiteDrain Kind = "site-drain"
	NodeDrain Kind = "node-drain"
	// Incident has the ID of an incident that no other kind describes.
	Incident Kind = "incident"
	// Silence has the name of a server that is not heard.
	Silence Kind = "silence"
	// Alone means that the server hears no other site, and Isolated that its anchors have failed. They have no ID.
	Alone    Kind = "alone"
	Isolated Kind = "isolated"
)

// Subject is something that can have a fault.
type Subject struct {
	Kind Kind
	ID   string
}

// NameID returns the ID of a steered name's records of a type. Mail can fail while the web site at the same name works.
func NameID(name, recordType string) string {
	if recordType == "MX" || recordType == "SRV" {
		return name + " " + recordType
	}
	return name
}

// ListNameIDs returns all IDs that a name can have.
func ListNameIDs(name string) []string {
	return []string{name, NameID(name, "MX"), NameID(name, "SRV")}
}

// Label describes a site or node.
type Label struct {
	Title string `json:"title,omitzero"`
	// Site is the ID of a node's site.
	Site string `json:"site,omitzero"`
	// Place is the label of the site, which is how the servers name their own.
	Place string `json:"place,omitzero"`
}

// Details describes a fault.
type Details struct {
	// Unknown is set if the fault is only that the server cannot judge the subject.
	Unknown bool `json:"unknown,omitzero"`
	// Reason is why probes failed, the reason of a drain, or the headline of an incident.
	Reason string `json:"reason,omitzero"`
	// Names has the first of the NamesAll steered names that use the site or node.
	Names    []string `json:"names,omitzero"`
	NamesAll int      `json:"names-all,omitzero"`
	// MovedTo has the titles of the sites that got the clients.
	MovedTo []string `json:"moved-to,omitzero"`
	// Critical and Caused are about an incident: its level, and whether another one explains it.
	Critical bool `json:"critical,omitzero"`
	Caused   bool `json:"caused,omitzero"`
	// Planned is set if a silent server was stopped on purpose.
	Planned bool `json:"planned,omitzero"`
}

// Group is what happened to some subjects of one kind.
type Group struct {
	Kind Kind     `json:"kind"`
	IDs  []string `json:"ids,omitzero"`
	// Set identifies a long list of IDs. The server's later lines of that month omit the list.
	Set uint64 `json:"set,omitzero"`
	// At is when it happened, which is earlier than the line if probes took time to prove it.
	At Time `json:"at,omitzero"`
	Label
	Details
	// Count and Total are the number and the summed length of faults that are only counted. At is then their hour.
	Count int  `json:"count,omitzero"`
	Total Time `json:"total,omitzero"`
}

// Start begins a server's watch.
type Start struct {
	At Time `json:"at"`
	// LastRan is how long the watch before it is known to have gone on, if that has no Stop.
	LastRan Time `json:"last-ran,omitzero"`
	// Upgraded is set if another process has answered meanwhile. Stalled is set if the same process did not get to run.
	Upgraded bool `json:"upgraded,omitzero"`
	Stalled  bool `json:"stalled,omitzero"`
}

// Line is one entry of the record. Releases store and exchange it as JSON.
type Line struct {
	Server string `json:"server"`
	At     Time   `json:"at"`
	// Previous is the time of the server's line before this one.
	Previous Time   `json:"previous,omitzero"`
	Start    *Start `json:"start,omitzero"`
	// Stop ends the watch. Full does so until the next checkpoint, because the day has too many lines.
	Stop bool `json:"stop,omitzero"`
	Full bool `json:"full,omitzero"`
	// Checkpoint is set if Began has all faults. Such a line comes at each start and each day, with the server's Place.
	Checkpoint bool   `json:"checkpoint,omitzero"`
	Place      string `json:"place,omitzero"`
	// Inventory is set if Added has all that is watched, which is so in the first checkpoint of a month.
	Inventory bool    `json:"inventory,omitzero"`
	Added     []Group `json:"added,omitzero"`
	Removed   []Group `json:"removed,omitzero"`
	// Began also has the faults whose details have changed.
	Began   []Group `json:"began,omitzero"`
	Ended   []Group `json:"ended,omitzero"`
	Counted []Group `json:"counted,omitzero"`
	Events  []Event `json:"events,omitzero"`
}

// text is a line as it is stored and sent, without the line feed: a checksum, a space and JSON.
type text []byte

const checksumDigits = 8

func (l *Line) encode() text {
	data, _ := json.Marshal(l, jsontext.AllowInvalidUTF8(true)) // then no field can fail
	return seal(data)
}

func seal(data []byte) text { return fmt.Appendf(nil, "%08x %s", crc32.ChecksumIEEE(data), data) }

// checksum identifies a line within its day. ok is false if the line is damaged.
func (t text) checksum() (sum uint32, ok bool) {
	digits, data, _ := bytes.Cut(t, []byte(" "))
	stored, err := strconv.ParseUint(string(digits), 16, 32)
	sum = crc32.ChecksumIEEE(data)
	return sum, err == nil && len(digits) == checksumDigits && uint32(stored) == sum && !bytes.Contains(data, []byte("\n"))
}

// decode requires a valid checksum.
func (t text) decode() (l Line, ok bool) {
	err := json.Unmarshal(t[checksumDigits+1:], &l)
	return l, err == nil && l.At > 0 && (l.Start == nil || (l.Start.At > 0 && l.Start.At <= l.At+longestStepBack))
}
