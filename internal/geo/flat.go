package geo

import (
	"math"
	"strconv"
	"strings"

	"github.com/oschwald/maxminddb-golang/v2/mmdbdata"
)

// flat reads a top-level value that is not a map. Layouts such as IPinfo and ip-location-db store
// all values at the top level, often with numbers as strings.
func (r *record) flat(key []byte, v mmdbdata.Cursor) (mmdbdata.Cursor, error) {
	switch string(key) {
	case "country", "country_code":
		readCode(v, &r.country)
	case "continent", "continent_code":
		readCode(v, &r.continent)
	case "region_code":
		r.subdivision = text(v)
	case "city":
		r.city = text(v)
	case "latitude", "lat":
		r.lat = number(v)
	case "longitude", "lng":
		r.lon = number(v)
	case "asn":
		if n := number(v); n > 0 && n <= math.MaxUint32 {
			r.asn = uint64(n)
		}
	default:
		return r.readASN(key, v) // the ASN and ISP layouts
	}
	return v.Skip()
}

func isText(v mmdbdata.Cursor) bool {
	kind, err := v.Kind()
	return err == nil && kind == mmdbdata.KindString
}

// text returns the string at v, or "" if v is not a string.
func text(v mmdbdata.Cursor) string {
	s, _, _ := v.ReadString()
	return s
}

// readCode stores the value at v if it is a two-letter code. Some layouts use the same key for the
// full name, which is ignored.
func readCode(v mmdbdata.Cursor, to *string) {
	if s := text(v); len(s) == 2 {
		*to = s
	}
}

// number returns the numeric value at v, or NaN if it is not a number.
func number(v mmdbdata.Cursor) float64 {
	if isText(v) {
		if f, err := strconv.ParseFloat(strings.TrimPrefix(text(v), "AS"), 64); err == nil {
			return f
		}
	} else if f, _, err := v.ReadFloat(); err == nil {
		return f
	} else if n, _, err := v.ReadUint(); err == nil {
		return float64(n)
	}
	return math.NaN()
}
