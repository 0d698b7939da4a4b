// Package region owns the table of ISO 3166-2 subdivisions: their names, and which contains which.
// It provides the codes for databases that have only names.
//
// Invariant: the table is constant, and a name that fits several subdivisions equally well gets no
// code. Codes are passed without their country, as in "CA" for US-CA.
package region

import (
	_ "embed"
	"slices"
	"strings"
	"sync"

	"geodns/internal/geo/towns"
)

// "make generate PART=world" regenerates the file. Each line has a code, its parent's code and its names,
// separated by tabs.
//
//go:embed regions.txt
var embedded string

// name identifies a name within a country. A bare name has no words such as "Province".
type name struct {
	country string
	key     uint32
	bare    bool
}

// parents maps a country and a code to the parent's code, which is "" at the top level.
var parents = sync.OnceValue(func() map[[2]string]string {
	all := make(map[[2]string]string, strings.Count(embedded, "\n"))
	for line := range strings.Lines(embedded) {
		country, code, parent, _ := parse(line)
		all[[2]string{country, code}] = parent
	}
	return all
})

// codes is separate from parents, because it takes much longer to build, and only Find needs it.
var codes = sync.OnceValue(func() map[name][]string {
	all := map[name][]string{}
	for line := range strings.Lines(embedded) {
		country, code, _, names := parse(line)
		for text := range strings.SplitSeq(names, "\t") {
			for _, n := range namesOf(country, text) {
				if !slices.Contains(all[n], code) {
					all[n] = append(all[n], code)
				}
			}
		}
	}
	return all
})

// parse splits a line of the file. The names stay separated by tabs.
func parse(line string) (country, code, parent, names string) {
	id, rest, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
	country, code, _ = strings.Cut(id, "-")
	parent, names, _ = strings.Cut(rest, "\t")
	return country, code, parent, names
}

// generic lists the words that sources add to a name or omit, as in "State of Berlin".
const generic = " and autonomous borough canton capital city co community county de del department departamento district division do " +
	"emirate estado gouvernorat governorate kraj krai kray land megye metropolitan municipality oblast of parish prefecture province " +
	"provincia region republic sheng shi state territory the voivodeship wilayat "

// namesOf returns the exact and the bare form of a name.
func namesOf(country, text string) [2]name {
	words := slices.DeleteFunc(strings.Fields(strings.ToLower(text)), func(w string) bool {
		return strings.Contains(generic, " "+strings.Trim(w, ",'’")+" ")
	})
	if len(words) == 0 {
		words = []string{text}
	}
	return [2]name{{country, towns.Key(text), false}, {country, towns.Key(strings.Join(words, "")), true}}
}

// Known reports whether a subdivision is in the table.
func Known(country, code string) bool {
	_, ok := parents()[[2]string{country, code}]
	return ok
}

// Path returns the subdivisions that contain the given one, widest first, followed by code itself.
func Path(country, code string) (path []string) {
	for ; code != ""; code = parents()[[2]string{country, code}] {
		path = slices.Insert(path, 0, code)
	}
	return path
}

// Find returns the code of the named subdivision, or "". If within is set, the subdivision must be
// part of that one; otherwise the top level is preferred.
func Find(country, within, text string) string {
	names := namesOf(country, text)
	for _, top := range [...]bool{true, false} {
		for _, n := range names {
			found := slices.DeleteFunc(slices.Clone(codes()[n]), func(code string) bool {
				path := Path(country, code)
				if top != (len(path) == 1) {
					return true
				}
				return within != "" && !slices.Contains(path[:len(path)-1], within)
			})
			if len(found) == 1 {
				return found[0]
			}
		}
	}
	return ""
}
