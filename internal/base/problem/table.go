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
	Code    Code
	Area    Area
	Meaning string // a sentence in Markdown, for the manual
	Ends    Ending // "" if the problem describes the present state
}

// Ending says in Markdown what ends a problem that is remembered. Only a real loss may wait for a person.
type Ending string

// table is filled by the declarations in codes.go, and never changes afterwards.
var table []Row

// present adds the code of a problem that is found again and again, and so ends with its cause.
func (a Area) present(code Code, meaning string) Code { return a.remembered(code, meaning, "") }

// remembered adds the code of a problem that is stored, or raised by an event.
func (a Area) remembered(code Code, meaning string, ends Ending) Code {
	table = append(table, Row{Code: code, Area: a, Meaning: meaning, Ends: ends})
	return code
}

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
