package prepublish

import (
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/maxmind/mmdbwriter"
	"github.com/maxmind/mmdbwriter/mmdbtype"

	"geodns/internal/analyze/check"
	"geodns/internal/analyze/offline"
	"geodns/internal/analyze/review"
	"geodns/internal/base/riskychange"
	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/config"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/dnssec/dnssectest"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// This file submits one change in each way that geodns offers.

// tree holds the files of a zones directory, by name.
type tree map[string]string

// edit is a change of example.zone.
type edit struct {
	t *testing.T
	// level is the value of risky-changes, and database the path of geo.database.
	level, database string
	before, after   tree
	// settings is added to the configuration.
	settings string
}

// outcome is what an operator sees of a change.
type outcome string

const (
	accepted outcome = "accepted"
	warned   outcome = "warned"
	refused  outcome = "refused"
	// held is a refusal that leaves a pull successful, because the change may be intended.
	held outcome = "held"
)

// smallDatabase writes a database of cities, which loads far faster than the built-in data.
func smallDatabase(t *testing.T) string {
	w, err := mmdbwriter.New(mmdbwriter.Options{DatabaseType: "Test-City"})
	must(t, err)
	for prefix, code := range map[string]mmdbtype.String{"5.0.0.0/8": "DE", "8.0.0.0/8": "US"} {
		_, network, err := net.ParseCIDR(prefix)
		must(t, err, w.Insert(network, mmdbtype.Map{"country_code": code, "city": mmdbtype.String("Somewhere")}))
	}
	f, err := os.Create(filepath.Join(t.TempDir(), "world.mmdb"))
	must(t, err)
	_, err = w.WriteTo(f)
	must(t, err, f.Close())
	return f.Name()
}

func (files tree) write(t *testing.T, dir string) {
	for name, text := range files {
		must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
}

// with returns a copy of the tree in which one file has another text.
func (files tree) with(name, text string) tree {
	next := maps.Clone(files)
	next[name] = text
	return next
}

// only returns the lines of example.zone that another tree lacks.
func (files tree) only(other tree) string {
	theirs := strings.Split(other["example.zone"], "\n")
	lines := strings.Split(files["example.zone"], "\n")
	return strings.Join(slices.DeleteFunc(lines, func(line string) bool { return slices.Contains(theirs, line) }), "\n")
}

// install writes a configuration with its zones, and returns its path.
func (e *edit) install(files tree) string {
	dir := e.t.TempDir()
	must(e.t, os.Mkdir(filepath.Join(dir, "zones"), 0o700))
	files.write(e.t, filepath.Join(dir, "zones"))
	tree{"fleet.key": config.NewFleetKey(), "geodns.yaml": `
zones: zones
store: store.db
risky-changes: ` + e.level + `
geo: {database: ` + e.database + `}
fleet:
  key-file: fleet.key
  servers:
    - {name: ns1, address: 192.0.2.53, site: a}
    - {name: ns2, address: 198.51.100.53, site: b}
` + e.settings}.write(e.t, dir)
	return filepath.Join(dir, "geodns.yaml")
}

func (e *edit) load(path string) *config.Config {
	cfg, err := config.Load(path)
	must(e.t, err)
	return cfg
}

type signsAll struct{}

func (signsAll) For(wire.Domain, *zone.Zone) (*dnssec.Keys, error) {
	return dnssectest.Keys(dnssec.Ed25519, 1), nil
}

// start serves the files from before the change.
func (e *edit) start(signed bool) *rig {
	var keys publish.Keyring
	if signed {
		keys = signsAll{}
	}
	r := serveWith(e.t, e.load(e.install(e.before)), keys)
	if z := r.Publisher.Serving(wire.Domain(apex)); z.Signed() != signed {
		e.t.Fatalf("the zone is signed: got %t, want %t", z.Signed(), signed)
	}
	return r
}

// served returns the outcome of a change that the server has not refused.
func (r *rig) served() outcome {
	if r.judge.Problems() != nil {
		return warned
	}
	return accepted
}

// byFile edits the zone file of a running server.
func (e *edit) byFile(signed bool) outcome { return e.start(signed).loadFiles(e.after) }

// loadFiles writes some files, and loads example.zone.
func (r *rig) loadFiles(files tree) outcome {
	files.write(r.t, r.Settings.Start.Zones)
	results, err := r.Dir.Scan(zonedir.ScanOptions{All: true, Names: []string{"example.zone"}})
	must(r.t, err)
	x := &results[0]
	r.lastFile = x
	if x.Zone == nil {
		return refused
	}
	r.Publisher.Publish([]publish.Change{x.Change()})
	if x.Served != nil {
		x.Served()
	}
	return r.served()
}

// byUpdate sends the difference to a running server.
func (e *edit) byUpdate(signed bool) outcome {
	r := e.start(signed)
	if r.send(e.before.only(e.after), e.after.only(e.before)) != nil {
		return refused
	}
	return r.served()
}

// byCheck runs geodns check on the new files. Warnings count if the old files have fewer of them.
func (e *edit) byCheck() outcome {
	before, err := offline.Check(e.install(e.before), nil, check.Options{})
	must(e.t, err)
	after, err := offline.Check(e.install(e.after), nil, check.Options{})
	must(e.t, err)
	switch {
	case after.Errors() > 0:
		return refused
	case after.Warnings() > before.Warnings():
		return warned
	}
	return accepted
}

// test runs geodns test. It returns nil if a zone file has errors.
func (e *edit) test(files tree) []review.Result {
	v, err := offline.Source{}.Open(e.install(files), ".")
	must(e.t, err)
	defer v.Close()
	if v.Broken != nil {
		return nil
	}
	results, err := v.Test(nil)
	must(e.t, err)
	return results
}

func (e *edit) byTest() outcome {
	results := e.test(e.after)
	if results == nil || slices.ContainsFunc(results, func(r review.Result) bool { return r.Status == review.Failed }) {
		return refused
	}
	return accepted
}

// byPull loads the zone file as a server does after geodns pull. The pull fails if the outcome is refused.
func (e *edit) byPull() outcome {
	r := e.start(false)
	r.gate = publish.SameTests
	if e.before["example.expect"] != e.after["example.expect"] {
		r.gate = publish.NewTests
	}
	got := r.loadFiles(e.after)
	if got == refused && !r.lastFile.IsFaulty() {
		return held
	}
	return got
}

// addsFault compares all that geodns check and geodns test find in both versions of all files.
func (e *edit) addsFault() bool {
	path := e.install(e.before)
	cfg := e.load(path)
	find := func() []riskychange.Flaw {
		report, err := offline.Check(path, nil, check.Options{})
		must(e.t, err)
		v, err := offline.Source{}.Open(path, ".")
		must(e.t, err)
		defer v.Close()
		results, _ := v.Test(nil) // there are none without expectations, or if the tested zone does not load
		return append(report.Flaws, review.Flaws(results)...)
	}
	var c riskychange.Change
	c.Before.Flaws = find()
	e.after.write(e.t, cfg.Zones)
	c.After.Flaws = find()
	gate := riskychange.Policy{Level: max(cfg.RiskyChanges, riskychange.Commits)}
	isFault := func(f riskychange.Flaw) bool { return gate.Refuses(f.RefusedFrom) && !f.Confirmable }
	return slices.ContainsFunc(riskychange.Decide(c, gate).Flaws, isFault)
}
