package steertxt

import (
	"math"
	"net/netip"
	"strconv"
	"strings"
)

// maxCapacity is the limit for capacity= and fleet-capacity=, in answers per second.
const maxCapacity = 1e9

// ParseSite parses a _site record. The Site is valid only if none of the problems is an error.
func ParseSite(text []byte, o Origin) (Site, []Problem) {
	p := newParser(site, text, o)
	s := Site{Must: p.must, Tags: p.all}
	p.read(s.fields)
	p.slips(func(w *walker) { new(Site).fields(w) })
	return s, p.done()
}

func (s *Site) fields(w *walker) {
	eachField(w, "net", &s.Nets, (*parser).prefix, netip.Prefix.String)
	w.field("at", func(p *parser, t *Tag) { s.Lat, s.Lon, s.Placed = p.place(t) }, func() []string {
		return valueIf(s.Placed, strconv.FormatFloat(s.Lat, 'f', -1, 64)+","+strconv.FormatFloat(s.Lon, 'f', -1, 64))
	})
	eachField(w, "subdivision", &s.Subdivisions, (*parser).subdivision, itself)
	eachField(w, "country", &s.Countries, (*parser).countryTag, itself)
	eachField(w, "asn", &s.ASNs, (*parser).asn, func(n uint32) string { return strconv.FormatUint(uint64(n), 10) })
	eachField(w, "continent", &s.Continents, (*parser).continent, itself)
	yesField(w, "drain", &s.Drain)
	numberField(w, "capacity", &s.Capacity, 1, maxCapacity, 0)
	numberField(w, "fleet-capacity", &s.FleetCapacity, 1, maxCapacity, 0)
	textField(w, "name", &s.DisplayName)
	s.Overrides.fields(w)
}

func (p *parser) countryTag(t *Tag) (string, bool) { return p.country(t.Key, item{t.Value, t.ValueAt}) }

// place parses coordinates: latitude and longitude in degrees.
func (p *parser) place(t *Tag) (lat, lon float64, ok bool) {
	items := t.items()
	if len(items) != 2 {
		p.bad(t, t.Key+"="+quote(t.Value)+" is not a valid latitude,longitude pair",
			"use positive degrees for north and east, as in at=51.51,-0.13")
		return 0, 0, false
	}
	lat, okLat := p.degrees(items[0], "latitude", 90)
	lon, okLon := p.degrees(items[1], "longitude", 180)
	return lat, lon, okLat && okLon
}

func (p *parser) degrees(it item, what string, most float64) (float64, bool) {
	// Reject exponents, hexadecimal numbers, infinities and underscores.
	plain := strings.Trim(it.text, "0123456789.+-") == "" && len(it.text) <= 32
	f, err := strconv.ParseFloat(it.text, 64)
	limit := strconv.FormatFloat(most, 'f', -1, 64)
	switch {
	case !plain || err != nil:
		p.fail(it.at, "at", quote(it.text)+" is not a valid "+what, "use decimal degrees, as in 51.51 or -0.13")
	case math.Abs(f) > most:
		p.fail(it.at, "at", "the "+what+" "+it.text+" is outside the range -"+limit+" to "+limit,
			"put latitude (north) before longitude (east)")
	default:
		return f + 0, true // normalise -0 to 0
	}
	return 0, false
}

// subdivision reads an ISO 3166-2 code.
func (p *parser) subdivision(t *Tag) (string, bool) {
	c, sub, _ := strings.Cut(strings.ToUpper(t.Value), "-")
	if len(c) != 2 || sub == "" || len(sub) > 3 || !alphanumeric(sub, "") {
		p.bad(t, quote(t.Value)+" is not a valid subdivision code", "use an ISO 3166-2 code, as in US-CA")
		return "", false
	}
	c, ok := p.country(t.Key, item{c, t.ValueAt})
	return c + "-" + sub, ok
}

func (p *parser) continent(t *Tag) (string, bool) {
	switch c := strings.ToUpper(t.Value); c {
	case "AF", "AN", "AS", "EU", "NA", "OC", "SA":
		return c, true
	}
	p.bad(t, quote(t.Value)+" is not a valid continent code", "use AF, AN, AS, EU, NA, OC or SA")
	return "", false
}

func (p *parser) asn(t *Tag) (uint32, bool) {
	digits := t.Value
	if len(digits) > 2 && strings.EqualFold(digits[:2], "AS") {
		digits = digits[2:]
	}
	n, err := strconv.ParseUint(digits, 10, 32)
	// RFC 7607: AS 0 is reserved.
	if err != nil || n == 0 {
		p.bad(t, quote(t.Value)+" is not a valid AS number", "use a number from 1 to 4294967295")
		return 0, false
	}
	return uint32(n), true
}
