package problem

import (
	"slices"
)

// Area is the part of the server that a code belongs to. Its value is a heading in the manual.
type Area string

const (
	OfServer     Area = "The server"
	OfStore      Area = "The store"
	OfZones      Area = "Zones"
	OfDelegation Area = "Delegations"
	OfAliases    Area = "Aliases"
	OfSteering   Area = "Steering and health"
	OfPrimary    Area = "A primary"
	OfSecondary  Area = "A secondary"
	OfFleet      Area = "The fleet's messages"
	OfRole       Area = "The fleet's primary"
	OfTakeover   Area = "Automatic takeover"
)

// Row describes one code.
type Row struct {
	Code     Code
	Area     Area
	Audience Audience
	edits    edits
	Meaning  string // a sentence in Markdown, for the manual
	Ends     Ending // "" if the problem describes the present state
}

// Ending says in Markdown what ends a problem that is remembered. Only a real loss may wait for a person.
type Ending string

// Audience says who learns of a problem, besides the readers of the status. There is no default: each row must choose.
type Audience struct {
	// Unready is true if the problem fails /readyz. The server is then degraded, which sends a message.
	Unready bool
	// Raises is the kind of incident that the problem becomes. That kind's level decides which receivers get a message.
	Raises string
	// LeftTo is a kind of incident that finds the same fault by itself, if the fault does harm or lasts.
	LeftTo string
}

var (
	// statusOnly sends no message. It is wrong for a certain loss of data.
	statusOnly = Audience{}
	unready    = Audience{Unready: true}
)

func raises(kind string) Audience { return Audience{Raises: kind} }

func leftTo(kind string) Audience { return Audience{LeftTo: kind} }

func (a Audience) andUnready() Audience {
	a.Unready = true
	return a
}

// edits says which files a remedy can ask to edit. A case in tests/monitoring/remedies fails if it edits others.
type edits struct{ config, zones bool }

var (
	editsNothing = edits{}
	editsConfig  = edits{config: true}
	editsZones   = edits{zones: true}
	editsBoth    = edits{config: true, zones: true}
)

// These are filled by the declarations in codes.go, and never change afterwards.
var (
	table []Row
	rows  = map[Code]Row{}
)

// present adds the code of a problem that is found again and again, and so ends with its cause.
func (a Area) present(code Code, audience Audience, e edits, meaning string) Code {
	return a.remembered(code, audience, e, meaning, "")
}

// remembered adds the code of a problem that is stored, or raised by an event.
func (a Area) remembered(code Code, audience Audience, e edits, meaning string, ends Ending) Code {
	rows[code] = Row{Code: code, Area: a, Audience: audience, edits: e, Meaning: meaning, Ends: ends}
	table = append(table, rows[code])
	return code
}

// Audience returns who learns of the problems with this code.
func (c Code) Audience() Audience { return rows[c].Audience }

// EditsConfig reports whether the remedy can ask for an edit of geodns.yaml, or of a file that git keeps beside it.
func (c Code) EditsConfig() bool { return rows[c].edits.config }

// EditsZones reports whether the remedy can ask for an edit in the zones directory.
func (c Code) EditsZones() bool { return rows[c].edits.zones }

// Table returns all rows, in the order of the manual.
func Table() []Row { return slices.Clone(table) }

// Codes returns the codes of the area.
func (a Area) Codes() (codes []Code) {
	for _, row := range table {
		if row.Area == a {
			codes = append(codes, row.Code)
		}
	}
	return codes
}
