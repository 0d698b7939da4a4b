package geo

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// dialect holds what differs between the server and geodns geo build when they read the same file.
type dialect struct {
	// checkCity returns why a city name is not accepted, or nil.
	checkCity func(name string) error
	// anyColumnIsHeader is set if the name of any column makes the first line a header. Otherwise only
	// "prefix" does.
	anyColumnIsHeader bool
	// placeholderIsName is set if a header cell such as "-" counts as the name of an ignored column, so that
	// rows may have extra fields. Otherwise it counts as an empty cell.
	placeholderIsName bool

	// The rest are the formats of errors. The comments list their arguments.
	unknownColumn    string // the column
	duplicateColumn  string // the column
	extraFields      string // the numbers of fields and of columns
	unknownCountry   string // the code, a hint, and the code as written
	otherCountry     string // the subdivision and the country
	missingLongitude string
	missingLatitude  string
}

var serverDialect = dialect{
	checkCity:        checkShownCity,
	unknownColumn:    "unknown column %q; valid columns are " + strings.Join(ColumnNames(), ", "),
	duplicateColumn:  "duplicate column %q; list each column only once",
	extraFields:      "the line has %d fields, but the header has %d columns; quote values that contain commas, including decimal ones",
	unknownCountry:   "unknown country %[1]s%[2]s; use its ISO 3166-1 code",
	otherCountry:     "%s is not in country %s; correct the subdivision or the country",
	missingLongitude: "latitude without longitude; specify both or neither",
	missingLatitude:  "longitude without latitude; specify both or neither",
}

var buildDialect = dialect{
	checkCity:         checkStoredCity,
	anyColumnIsHeader: true,
	placeholderIsName: true,
	unknownColumn:     "unknown column %q; valid columns are prefix, country, subdivision, city, lat, lon, asn and continent",
	duplicateColumn:   "duplicate column %s; list each column only once",
	extraFields:       "the line has %d fields, but the header has %d columns; quote values that contain commas",
	unknownCountry:    "%[3]q is not a country code%[2]s; expected a two-letter ISO 3166-1 code, such as DE",
	otherCountry:      "subdivision %q is not in country %s; correct the subdivision or the country",
	missingLongitude:  "lat or lon is missing; specify both, or omit both to use the city, subdivision or country",
	missingLatitude:   "lat or lon is missing; specify both, or omit both to use the city, subdivision or country",
}

// maxStoredCity is the maximum length of a city name in a database that geodns geo build writes, in bytes.
const maxStoredCity = 255

// checkShownCity accepts the names that the server can display.
func checkShownCity(name string) error {
	if printable(name) {
		return nil
	}
	return fmt.Errorf("%q is not a valid city name: it must be UTF-8 without control characters, and at most %d bytes", clip(name), maxCity)
}

// checkStoredCity accepts more names than checkShownCity, because a database also serves other programs.
func checkStoredCity(name string) error {
	isControl := func(r rune) bool { return r < ' ' || r == 0x7f }
	if len(name) <= maxStoredCity && utf8.ValidString(name) && !strings.ContainsFunc(name, isControl) {
		return nil
	}
	return fmt.Errorf("invalid city name: it must be UTF-8 without control characters, and at most %d bytes", maxStoredCity)
}
