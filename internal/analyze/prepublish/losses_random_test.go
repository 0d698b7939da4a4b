package prepublish

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"geodns/internal/base/lists"
	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/tests/harness/suite"
)

// model has the zones of a small firm. Each maps a full name to its one record, such as "CNAME web.example.".
type model map[string]map[string]string

const (
	modelAddress = "A 192.0.2.1"
	modelTypo    = "A 192.0.2.300"
	modelCut     = "NS ns1.example.\n NS ns2.example."
	modelChild   = "lab.example"
)

func modelNames() []string {
	return []string{"web.example", "www.example", "db.lab.example", "www.lab.example", "shop.a", "www.a"}
}

func (m model) clone() model {
	next := model{}
	for zone, records := range m {
		next[zone] = maps.Clone(records)
	}
	return next
}

func (m model) files() tree {
	zones := tree{}
	for zone, records := range m {
		zones[zone] = ""
		for _, name := range slices.Sorted(maps.Keys(records)) {
			zones[zone] += name + ". " + records[name] + "|"
		}
	}
	return expand(zones)
}

// findZone returns the zone that answers for a name, or "" if that is delegated, but missing.
func (m model) findZone(name string) string {
	switch {
	case strings.HasSuffix(name, ".a"):
		return "a"
	case strings.HasSuffix(name, modelChild) && m[modelChild] != nil:
		return modelChild
	case strings.HasSuffix(name, modelChild) && m["example"][modelChild] != "":
		return ""
	}
	return "example"
}

// hasAddress is a naive resolver for a client that may query every zone.
func (m model) hasAddress(name string) bool {
	for range modelNames() {
		kind, target, _ := strings.Cut(m[m.findZone(name)][name], " ")
		if kind != "CNAME" && kind != "ALIAS" {
			return kind == "A"
		}
		name = strings.TrimSuffix(target, ".")
	}
	return false
}

// edit makes one random change. Pointers lead to earlier names, so they form no loop.
func (m model) edit(random *rand.Rand, pointers []string) {
	names := modelNames()
	i := random.IntN(len(names))
	name, zone := names[i], m.findZone(names[i])
	switch choice := random.IntN(12); {
	case choice == 0 && m[modelChild] == nil:
		m[modelChild] = map[string]string{}
		for _, name := range names[2:4] {
			if record := m["example"][name]; record != "" && random.IntN(4) > 0 {
				m[modelChild][name] = record
			}
			if random.IntN(4) > 0 {
				delete(m["example"], name)
			}
		}
	case choice == 1:
		m["example"][modelChild] = modelCut
	case choice == 2:
		delete(m["example"], modelChild)
	case zone == "":
	case choice == 3:
		m[zone]["bad."+zone] = modelTypo
	case choice < 6:
		for zone := range m {
			delete(m[zone], "bad."+zone)
		}
	case choice < 8:
		delete(m[zone], name)
	case choice < 10 || i == 0:
		m[zone][name] = modelAddress
	default:
		m[zone][name] = pointers[random.IntN(len(pointers))] + " " + names[random.IntN(i)] + "."
	}
}

// TestRandomCommitsLoseNothing requires that a name keeps its address for as long as its record stays in the files.
func TestRandomCommitsLoseNothing(t *testing.T) {
	suite.Slow(t)
	database := smallDatabase(t)
	holds := 0
	for seed := range suite.Seeds(t, suite.Count(t, 40, 1000)) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			holds += runRandomCommits(t, rand.New(rand.NewPCG(seed, 0)), database)
		})
	}
	if holds == 0 {
		t.Error("no commit was held, want some")
	}
}

func runRandomCommits(t *testing.T, random *rand.Rand, database string) (holds int) {
	settings, pointers := []string{"", signedParent}[random.IntN(2)], []string{"ALIAS", "CNAME"}
	if random.IntN(3) == 0 {
		settings = "zone: {lab.example: {query-allow: [10.0.0.0/8]}}\n"
		pointers = pointers[1:] // an ALIAS takes no private address
	}
	inGit := model{
		"example": {"web.example": modelAddress, "www.example": "CNAME web.example.", "db.lab.example": modelAddress},
		"a":       {"shop.a": pointers[0] + " www.example.", "www.a": "CNAME db.lab.example."},
	}
	served := inGit.clone()
	e := &edit{t: t, level: "strict", database: database, settings: settings, before: inGit.files()}
	r := e.start(false)
	r.gate = []publish.Gate{publish.Edited, publish.SameTests}[random.IntN(2)]
	for range 12 {
		for range 1 + random.IntN(3) {
			inGit.edit(random, pointers)
		}
		e.after = inGit.files()
		e.scanAll(r)
		e.before = e.after
		next := inGit.clone()
		held := lists.Filter(r.Dir.States(), func(s zonedir.State) bool { return !s.Broken.IsZero() })
		for _, s := range held {
			zone := strings.TrimSuffix(s.Zone, ".")
			if next[zone] = served[zone]; served[zone] == nil {
				delete(next, zone)
			}
			holds++
		}
		for _, name := range modelNames() {
			home := served.findZone(name)
			stays := inGit[home][name] != "" || inGit[modelChild][name] != ""
			if served.hasAddress(name) && stays && !next.hasAddress(name) {
				t.Fatalf("%s has lost its address; settings: %q\nserved: %v\nin git: %v\nheld: %v", name, settings, served, inGit, held)
			}
		}
		served = next
	}
	return holds
}
