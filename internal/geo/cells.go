package geo

import (
	"fmt"
	"math"
	"net/netip"
	"strconv"
	"strings"
)

// This file names the columns of a networks file, and parses single cells.

// Column identifies a column of a networks file or geofeed.
type Column int

// The columns, in the order of docs/geo.md.
const (
	ColPrefix Column = iota
	ColCountry
	ColSubdivision
	ColCity
	ColLat
	ColLon
	ColASN
	ColContinent
	ColIgnored // has no location data
)

// ColumnNames returns the canonical names, indexed by Column.
func ColumnNames() []string {
	return []string{"prefix", "country", "subdivision", "city", "lat", "lon", "asn", "continent"}
}

// ColumnName returns the canonical name of a header column, as in docs/geo.md, and whether the
// column is ignored.
func ColumnName(text string) (name string, ignored bool) {
	switch name = strings.NewReplacer(" ", "", "_", "", "-", "").Replace(strings.ToLower(text)); name {
	case "ipprefix", "iprange":
		return "prefix", false
	case "alpha2code", "countrycode":
		return "country", false
	case "region", "regioncode":
		return "subdivision", false
	case "latitude":
		return "lat", false
	case "longitude":
		return "lon", false
	case "", "zip", "zipcode", "postal", "postalcode", "postcode", "source", "date", "asked", "doubt":
		return name, true
	}
	return name, false
}

// ParseCell stores a coordinate, an AS number or a continent in p, and ignores the other columns.
func ParseCell(p *Place, c Column, text string) (err error) {
	switch c {
	case ColLat:
		p.Lat, err = parseDegrees(text, 90, "latitude")
	case ColLon:
		p.Lon, err = parseDegrees(text, 180, "longitude")
	case ColASN:
		n, err := strconv.ParseUint(strings.TrimPrefix(strings.ToUpper(text), "AS"), 10, 32)
		if err != nil || n == 0 {
			return fmt.Errorf("%q is not an AS number; expected a value such as 64500 or AS64500", clip(text))
		}
		p.ASN = uint32(n)
	case ColContinent:
		if p.Continent = strings.ToUpper(text); !isContinent(p.Continent) {
			return fmt.Errorf("%q is not a continent code; expected AF, AN, AS, EU, NA, OC or SA", clip(text))
		}
	}
	return err
}

// plainNumber replaces a spreadsheet's decimal comma and minus sign.
var plainNumber = strings.NewReplacer(",", ".", "\u2212", "-")

func parseDegrees(text string, limit float64, what string) (float64, error) {
	d, err := strconv.ParseFloat(plainNumber.Replace(text), 64)
	if err != nil || !(math.Abs(d) <= limit) {
		return 0, fmt.Errorf("%q is not a valid %s; expected degrees between -%g and %g, such as 51.51", clip(text), what, limit, limit)
	}
	return d + 0, nil // adding 0 turns -0 into 0, so that equal places are encoded identically
}

// ParsePrefix parses a prefix or a single address (RFC 8805 section 2.1.1.1). IPv4-mapped addresses are
// treated as IPv4. hint is added to the remedy for invalid syntax.
func ParsePrefix(text, hint string) (p netip.Prefix, err error) {
	if strings.Contains(text, "/") {
		p, _ = netip.ParsePrefix(text)
	} else if a, _ := netip.ParseAddr(text); a.Zone() == "" {
		p = netip.PrefixFrom(a, a.BitLen())
	}
	switch {
	case !p.IsValid():
		return p, fmt.Errorf("%q is not a valid prefix; use CIDR notation, such as 192.0.2.0/24 or 2001:db8::/32%s", clip(text), hint)
	case p != p.Masked(): // RFC 4632 section 3.1
		return p, fmt.Errorf("%s has host bits set; use %v", clip(text), p.Masked())
	case p.Addr().Is4In6():
		return netip.PrefixFrom(p.Addr().Unmap(), p.Bits()-96), nil
	}
	return p, nil
}
