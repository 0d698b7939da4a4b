package review

import (
	"bytes"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"geodns/internal/analyze/forecast"
	"geodns/internal/base/bulkinput"
	"geodns/internal/base/humanize"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/geo/country"
)

// MaxFileSize limits an expectation file, in bytes.
const MaxFileSize = 64 << 20

// The words for sets of clients.
const (
	worldWord    = "world"
	unknownWord  = forecast.Unknown
	networksWord = "networks"
)

// anySite in down= and drained= stands for each site in turn.
const anySite = "any"

// The verbs of an expectation.
const (
	gets     = "gets"
	only     = "only"
	includes = "includes"
	never    = "never"
)

const lineForm = "write CLIENTS NAME TYPE [down=SITE] [drained=SITE] [except=CLIENTS], then gets, only, " +
	"includes or never, then the answers; for example: EU www A down=any only fra dub"

// expectation is one line of a file.
type expectation struct {
	line         int
	text         string
	from, except []selector
	clients      string // the text of from and except
	forecast.Question
	forecast.Outage
	verb  string
	words []string
}

// selector is a set of clients. Only one of the fields after text is set, or none for a word.
type selector struct {
	text      string
	prefix    netip.Prefix
	countries []string
	continent string
}

// matches reports whether a selector includes a client. A prefix includes the cells that it covers.
func (s *selector) matches(c *forecast.Client) bool {
	switch {
	case s.prefix.IsValid() && c.Networks != nil:
		return !slices.ContainsFunc(c.Networks, func(p netip.Prefix) bool {
			return p.Bits() < s.prefix.Bits() || !s.prefix.Contains(p.Addr())
		})
	case s.prefix.IsValid():
		return c.Exact && s.prefix.Contains(c.Prefix.Addr())
	case s.countries != nil:
		return slices.Contains(s.countries, c.Country)
	case s.continent != "":
		return s.continent == c.Continent
	case s.text == unknownWord:
		return c.Country == "" && c.Continent == "" && c.Networks == nil
	case s.text == networksWord:
		return c.Networks != nil
	}
	return true
}

// parse reads the expectations for the zone with the given apex. It reports up to humanize.MaxListed
// invalid lines.
func parse(file string, data []byte, apex wire.Domain) (list []expectation, err error) {
	if data = bulkinput.Decode(data); bytes.IndexByte(data, 0) >= 0 {
		return nil, fmt.Errorf("%s:1: the file is binary; save it as UTF-8 text", file)
	}
	var errs []error
	for i, line := range strings.Split(string(data), "\n") {
		x := expectation{line: i + 1}
		fields, err := splitLine(line)
		if err == nil && len(fields) > 0 {
			err = x.parse(fields, apex)
		}
		if err != nil {
			if t, found := humanize.FindTypography(line); found {
				err = fmt.Errorf("found %s; %s", t.Found, t.Remedy)
			}
			if errs = append(errs, fmt.Errorf("%s:%d: %s", file, x.line, humanize.Text(err.Error()))); len(errs) == humanize.MaxListed {
				break
			}
		} else if len(fields) > 0 {
			list = append(list, x)
		}
	}
	return list, errors.Join(errs...)
}

// splitLine splits a line at white space outside quotes, and drops its comment.
func splitLine(line string) (fields []string, err error) {
	for {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' || line[0] == ';' {
			return fields, nil
		}
		end, quoted := 0, false
		for ; end < len(line) && (quoted || (line[end] != ' ' && line[end] != '\t')); end++ {
			if line[end] == '\\' && end+1 < len(line) {
				end++
			} else if line[end] == '"' {
				quoted = !quoted
			}
		}
		if quoted {
			return nil, errors.New("a quote is not closed; add the closing \"")
		}
		last := len(fields) - 1
		afterComma := last >= 0 && strings.HasSuffix(fields[last], ",")
		if afterComma && (last == 0 || strings.Contains(fields[last], "=")) {
			fields[last] += line[:end] // a list with spaces after its commas
		} else {
			fields = append(fields, line[:end])
		}
		line = line[end:]
	}
}

func (x *expectation) parse(fields []string, apex wire.Domain) (err error) {
	x.text = humanize.Text(strings.Join(fields, " "))
	if len(fields) < 4 {
		return errors.New("the line is incomplete; " + lineForm)
	}
	x.clients = strings.ToLower(fields[0])
	if x.from, err = parseClients(fields[0]); err != nil {
		return err
	}
	name, err := parseName(fields[1], apex)
	if err != nil {
		return err
	}
	if x.Type, err = zonefile.ParseType(fields[2]); err != nil {
		return fmt.Errorf("%q is not a record type; %s", fields[2], lineForm)
	}
	x.Name = string(name)
	if wire.MetaType(x.Type) {
		return fmt.Errorf("%s cannot be tested; use a record type, such as A", fields[2])
	}
	for fields = fields[3:]; len(fields) > 0 && strings.Contains(fields[0], "="); fields = fields[1:] {
		if err := x.condition(fields[0]); err != nil {
			return err
		}
	}
	if len(fields) > 0 {
		x.verb = strings.ToLower(fields[0])
	}
	if len(fields) > 1 && x.verb == gets && strings.EqualFold(fields[1], only) {
		x.verb, fields = only, fields[1:]
	}
	if !slices.Contains([]string{gets, only, includes, never}, x.verb) {
		return fmt.Errorf("expected gets, only, includes or never, but found %q; %s", x.verb, lineForm)
	}
	for _, field := range fields[1:] {
		if strings.HasPrefix(field, `"`) {
			x.words = append(x.words, field)
		} else if _, found := humanize.FindTypography(field); found {
			return errors.New("invalid character") // parse names it
		} else if strings.Contains(field, "=") {
			return fmt.Errorf("%s must come before %s; put record data in quotes", field, x.verb)
		} else {
			x.words = append(x.words, forecast.Split(field)...)
		}
	}
	if len(x.words) == 0 {
		return fmt.Errorf("nothing follows %s; list sites, nodes, addresses or hosts, or a response such as NXDOMAIN", x.verb)
	}
	return nil
}

func (x *expectation) condition(field string) (err error) {
	key, value, _ := strings.Cut(strings.ToLower(field), "=")
	names := forecast.Split(value)
	for i, name := range names {
		if a, err := netip.ParseAddr(name); err == nil {
			names[i] = a.String()
		}
	}
	switch {
	case len(names) == 0:
		return fmt.Errorf("%s has no value; write it without spaces, as in down=fra,dub", field)
	case key == "down" && x.Down == "":
		x.Down = strings.Join(names, ",")
	case key == "drained" && x.Drained == "":
		x.Drained = strings.Join(names, ",")
	case key == "except" && x.except == nil:
		x.clients += " " + value
		x.except, err = parseClients(value)
	default:
		return fmt.Errorf("%s= is unknown or repeated; use each of down=, drained= and except= at most once", key)
	}
	return err
}

// parseName parses a name that is relative to the apex, unless it ends with a dot or with the apex.
func parseName(text string, apex wire.Domain) ([]byte, error) {
	if name, err := zonefile.ParseNameLower(text, []byte{0}); err == nil && len(apex) > 1 && wire.HasSuffix(name, []byte(apex)) {
		return name, nil
	}
	return zonefile.ParseNameLower(text, []byte(apex))
}

func parseClients(list string) (out []selector, err error) {
	for _, text := range forecast.Split(list) {
		s := selector{text: strings.ToLower(text)}
		tag, code, tagged := strings.Cut(s.text, "=")
		if !tagged {
			tag, code = "", s.text
		}
		code = strings.ToUpper(code)
		_, isCountry := country.Lookup(code)
		if a, err := netip.ParseAddr(text); err == nil && a.Zone() == "" {
			s.prefix = netip.PrefixFrom(a.Unmap(), a.Unmap().BitLen())
		} else if p, err := netip.ParsePrefix(text); err == nil && !p.Addr().Is4In6() && p.Bits() > 0 {
			s.prefix = p.Masked()
		} else if (tag == "" || tag == "group") && (code == "EU" || code == "EEA") {
			s.countries = country.Members(code)
		} else if (tag == "" || tag == "country") && isCountry {
			s.countries = []string{code}
		} else if tag == "continent" && country.ContinentName(code) != "" {
			s.continent = code
		} else if !slices.Contains([]string{worldWord, unknownWord, networksWord}, s.text) {
			return nil,
				fmt.Errorf("%q is not a valid client; "+
					"use an address, a prefix, a country code such as GB, EU, EEA, continent=AS, world, unknown or networks", text)
		}
		out = append(out, s)
	}
	if out == nil {
		return nil, errors.New("the list of clients is empty; " + lineForm)
	}
	return out, nil
}
