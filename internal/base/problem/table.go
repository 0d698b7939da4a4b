package problem

import (
	"slices"
)

// Area is the part of the server that a code belongs to. Its value is a heading in the manual.
type Area string

const (
	OfServer    Area = "The server"
	OfStore     Area = "The store"
	OfZones     Area = "Zones"
	OfAliases   Area = "Aliases"
	OfSteering  Area = "Steering and health"
	OfPrimary   Area = "A primary"
	OfSecondary Area = "A secondary"
	OfFleet     Area = "The fleet's messages"
	OfRole      Area = "The fleet's primary"
	OfTakeover  Area = "Automatic takeover"
)

// Row describes one code.
type Row struct {
	Code    Code
	Area    Area
	Meaning string // a sentence in Markdown, for the manual
}

// table is filled by the declarations in codes.go, and never changes afterwards.
var table []Row

func (a Area) add(code Code, meaning string) Code {
	table = append(table, Row{Code: code, Area: a, Meaning: meaning})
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
