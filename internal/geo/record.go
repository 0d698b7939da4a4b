package geo

import (
	"math"

	"github.com/oschwald/maxminddb-golang/v2/mmdbdata"
)

// record holds the relevant fields of a database record; not every layout has them all. A database
// has half a million records, so they are decoded by hand, which is four times as fast as
// reflection.
type record struct {
	country, registered, continent, subdivision, city string
	lat, lon                                          float64 // NaN if absent
	asn                                               uint64
}

// read decodes the record at a cursor. The database must have been verified.
func (r *record) read(c mmdbdata.Cursor) error {
	*r = record{lat: math.NaN(), lon: math.NaN()}
	_, err := each(c, r.field)
	return err
}

// visitor decodes one map entry and returns a cursor positioned after its value.
type visitor func(key []byte, value mmdbdata.Cursor) (mmdbdata.Cursor, error)

// each calls visit for every map entry and returns a cursor positioned after the map.
func each(c mmdbdata.Cursor, visit visitor) (mmdbdata.Cursor, error) {
	m, err := c.Map()
	if err != nil {
		return c, err
	}
	var next mmdbdata.Cursor
	for {
		key, value, more := m.Next(next)
		if !more {
			return m.End()
		}
		if next, err = visit(key, value); err != nil {
			return c, err
		}
	}
}

func (r *record) field(key []byte, v mmdbdata.Cursor) (mmdbdata.Cursor, error) {
	if (string(key) == "country" || string(key) == "continent" || string(key) == "city") && isText(v) {
		return r.flat(key, v)
	}
	switch string(key) {
	case "country":
		return each(v, stringField("iso_code", &r.country))
	case "registered_country":
		return each(v, stringField("iso_code", &r.registered))
	case "continent":
		return each(v, stringField("code", &r.continent))
	case "subdivisions":
		return r.firstSubdivision(v)
	case "city":
		return each(v, func(key []byte, v mmdbdata.Cursor) (mmdbdata.Cursor, error) {
			if string(key) == "names" {
				return each(v, stringField("en", &r.city))
			}
			return v.Skip()
		})
	case "location":
		return each(v, r.location)
	case "traits": // the Enterprise layout
		return each(v, r.readASN)
	}
	return r.flat(key, v)
}

// stringField returns a visitor that reads the string value of one key.
func stringField(name string, to *string) visitor {
	return func(key []byte, v mmdbdata.Cursor) (next mmdbdata.Cursor, err error) {
		if string(key) != name {
			return v.Skip()
		}
		*to, next, err = v.ReadString()
		return next, err
	}
}

// firstSubdivision reads only the top-level subdivision, which is listed first.
func (r *record) firstSubdivision(v mmdbdata.Cursor) (mmdbdata.Cursor, error) {
	list, err := v.Slice()
	if err != nil {
		return v, err
	}
	var next mmdbdata.Cursor
	for {
		i, value, more := list.Next(next)
		if !more {
			return list.End()
		}
		if i == 0 {
			next, err = each(value, stringField("iso_code", &r.subdivision))
		} else {
			next, err = value.Skip()
		}
		if err != nil {
			return v, err
		}
	}
}

func (r *record) location(key []byte, v mmdbdata.Cursor) (next mmdbdata.Cursor, err error) {
	switch string(key) {
	case "latitude":
		r.lat, next, err = v.ReadFloat()
	case "longitude":
		r.lon, next, err = v.ReadFloat()
	default:
		next, err = v.Skip()
	}
	return next, err
}

func (r *record) readASN(key []byte, v mmdbdata.Cursor) (next mmdbdata.Cursor, err error) {
	if string(key) != "autonomous_system_number" {
		return v.Skip()
	}
	r.asn, next, err = v.ReadUint()
	return next, err
}

func (r *record) place() Place {
	p := Place{Country: r.country, Continent: r.continent, Subdivision: r.subdivision, City: r.city, Lat: r.lat, Lon: r.lon, Source: Database}
	if r.asn <= math.MaxUint32 {
		p.ASN = uint32(r.asn)
	}
	// Databases either omit unknown coordinates or store them as 0,0.
	p.Located = !math.IsNaN(p.Lat) && !math.IsNaN(p.Lon) && (p.Lat != 0 || p.Lon != 0)
	if p.Country == "" {
		// Fall back to the country in which the network is registered.
		p.Country = r.registered
	}
	return p
}

// hasData reports whether a place has a location or an AS number.
func hasData(p *Place) bool {
	return p.Placed() || p.ASN != 0
}
