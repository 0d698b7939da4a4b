// Package country owns the table of country codes, names, continents and centres.
//
// Invariant: the table is constant and sorted by code, and every country has a name, a continent
// and a centre.
package country

import (
	"cmp"
	"iter"
	"slices"
)

// Country is a country, or a territory with a separate country code.
type Country struct {
	Code      string  // ISO 3166-1 alpha-2 in upper case, or EU or XK
	Continent string  // AF, AN, AS, EU, NA, OC or SA
	Name      string  // in English
	Lat, Lon  float64 // coordinates of the country's map label, in degrees
	Users     float64 // estimated Internet users in millions; 0 if few or unknown
}

// Lookup returns the country with the given upper-case code.
func Lookup(code string) (Country, bool) {
	i, ok := slices.BinarySearchFunc(countries[:], code, func(c Country, code string) int {
		return cmp.Compare(c.Code, code)
	})
	if !ok {
		return Country{}, false
	}
	return countries[i], true
}

// Territory returns the Country for a subdivision that also has a country code, such as US-PR.
func Territory(code, subdivision string) (Country, bool) {
	switch code + "-" + subdivision {
	case "US-AS", "US-GU", "US-MP", "US-PR", "US-UM", "US-VI", "CN-HK", "CN-MO", "CN-TW",
		"FR-BL", "FR-GF", "FR-GP", "FR-MF", "FR-MQ", "FR-NC", "FR-PF", "FR-PM", "FR-RE", "FR-TF", "FR-WF", "FR-YT",
		"NL-AW", "NL-BQ1", "NL-BQ2", "NL-BQ3", "NL-CW", "NL-SX":
		return Lookup(subdivision[:2])
	}
	return Lookup(numberedTerritories[code+"-"+subdivision])
}

// numberedTerritories holds the country codes of the territories whose subdivision code is a number.
var numberedTerritories = map[string]string{
	"CN-71": "TW", "CN-91": "HK", "CN-92": "MO",
	"FI-01":  "AX",
	"FR-971": "GP", "FR-972": "MQ", "FR-973": "GF", "FR-974": "RE", "FR-976": "YT",
	"NO-21": "SJ", "NO-22": "SJ",
}

// Centre returns the coordinates of a country's centre. They serve as a placeholder until
// towns.Locate finds more precise ones.
func Centre(code string) (lat, lon float64, ok bool) {
	c, ok := Lookup(code)
	return c.Lat, c.Lon, ok
}

// Continent returns the code of a country's continent, or "" for an unknown country.
func Continent(code string) string {
	c, _ := Lookup(code)
	return c.Continent
}

// ContinentName returns the English name for a continent code, or "" for an unknown code.
func ContinentName(code string) string { return continentNames[code] }

var continentNames = map[string]string{
	"AF": "Africa", "AN": "Antarctica", "AS": "Asia", "EU": "Europe", "NA": "North America", "OC": "Oceania", "SA": "South America",
}

// All yields all countries, sorted by code.
func All() iter.Seq[Country] { return slices.Values(countries[:]) }
