package faultyzones

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/tests/harness"
)

const hub = "example.org"

// version is what a commit says about one zone.
type version struct {
	// number is served as the address of the name "version".
	number int
	// generation is part of the names of the hub's hosts and site, which the customers point to.
	generation int
	fault      string
}

// firm is a clone with a hub and its customers, and the name servers.
type firm struct {
	*harness.Fleet
	t      *testing.T
	random *rand.Rand

	zones []string // the hub comes first
	inGit map[string]version
	// served is the model of the primary. It lacks a new zone that is held.
	served  map[string]version
	count   int
	primary *harness.Machine
}

// faults has what each mistake appends to the zone's file and to its expectations.
var faults = map[string]struct{ records, lines string }{
	"typo":          {records: "bad A 192.0.2.20."},
	"no-host":       {records: "shop MX 10 missing"},
	"lost-site":     {records: `version._steer TXT "v=steer2; policy=failover; order=typo; check=none"`},
	"wrong-address": {records: "fixed A 192.0.2.66"},
	"wrong-line":    {lines: "world fixed A gets 192.0.2.66"},
	"invalid-line":  {lines: "world fixed A nonsense"},
}

func pick[T comparable](random *rand.Rand, list ...T) T { return list[random.IntN(len(list))] }

func startFirm(t *testing.T, random *rand.Rand, members int, flags string) *firm {
	t.Logf("set-up: %d members, flags %q", members, flags)
	f := &firm{
		Fleet: harness.NewFleetOf(t, target, hub, members, flags), t: t, random: random,
		zones: []string{hub}, inGit: map[string]version{hub: {}}, served: map[string]version{},
	}
	f.Clone.Set("risky-changes: " + pick(random, "strict", "strict", "warn"))
	if flags != "" {
		f.Clone.Set(`zone: {"*": {dnssec: on}}`)
	}
	for range 3 {
		f.edit("add")
	}
	f.write()
	f.Push()
	f.Install(f.Members...)
	for _, m := range f.Members {
		m.Start()
	}
	f.promote(f.Members[0])
	f.follow()
	f.await(func() error { return f.checkAnswers(f.primary) }) // it makes the keys first
	f.judge()
	return f
}

func (f *firm) promote(m *harness.Machine) {
	f.await(func() error { // it needs to hear the other member first
		_, err := m.Run("promote")
		return err
	})
	f.primary = f.AwaitPrimary()
}

func (f *firm) await(check func() error) {
	f.t.Helper()
	if err := harness.Retry(90*time.Second, 100*time.Millisecond, check); err != nil {
		f.t.Fatal(err)
	}
}

// change gives a zone a new version.
func (f *firm) change(zone string, edit func(*version)) {
	v := f.inGit[zone]
	edit(&v)
	f.count++
	v.number = f.count
	f.inGit[zone] = v
}

func (f *firm) addCustomer() string {
	zone := fmt.Sprintf("customer%d.example", len(f.zones))
	f.zones = append(f.zones, zone)
	f.change(zone, func(v *version) { v.generation = f.inGit[hub].generation })
	return zone
}

// edit changes the model of the clone.
func (f *firm) edit(act string) {
	fault, where, _ := strings.Cut(act, ":")
	switch {
	case act == "add":
		f.addCustomer()
	case act == "withdraw":
		f.withdraw()
	case act == "config":
		f.count++
		f.Clone.Set(fmt.Sprintf("shrink-limit: %d%%", 60+f.count%30))
	case where == "hub":
		f.change(hub, func(v *version) { v.fault = fault })
	case where == "customer":
		f.change(pick(f.random, f.zones[1:]...), func(v *version) { v.fault = fault })
	case where == "new":
		f.change(f.addCustomer(), func(v *version) { v.fault = fault })
	default:
		f.editAll(act)
	}
}

// withdraw deletes the newest zone, if it has never been served.
func (f *firm) withdraw() {
	last := len(f.zones) - 1
	if _, served := f.served[f.zones[last]]; !served {
		f.Clone.MustShell("rm zones/" + f.zones[last] + ".*")
		delete(f.inGit, f.zones[last])
		f.zones = f.zones[:last]
	}
}

func (f *firm) editAll(act string) {
	for _, zone := range f.zones {
		switch {
		case act == "rename":
			f.change(zone, func(v *version) { v.generation++ })
		case act == "mend" && f.inGit[zone].fault != "":
			f.change(zone, func(v *version) { v.fault = "" })
		case act == "edit" && f.random.IntN(4) > 0:
			f.change(zone, func(*version) {})
		case act != "mend" && act != "edit":
			f.t.Fatalf("got the act %q, want a known one", act)
		}
	}
}

func addressOf(v version) string { return fmt.Sprintf("198.18.%d.%d", v.number/250, v.number%250+1) }

// write makes the clone's files follow the model.
func (f *firm) write() {
	for _, zone := range f.zones {
		v := f.inGit[zone]
		text := "$TTL 30\n@ SOA ns1.example.org. hostmaster 1 3600 600 1209600 30\n"
		for _, m := range f.Members {
			text += "@ NS " + m.Name + "." + hub + ".\n"
		}
		text += "fixed A 192.0.2.1\nversion A " + addressOf(v) + "\n" + faults[v.fault].records + "\n"
		f.Clone.Write("zones/"+zone+".zone", text+f.describeHosts(zone, v))
		f.Clone.Write("zones/"+zone+".expect", "world fixed A gets 192.0.2.1\n"+faults[v.fault].lines+"\n")
	}
}

// describeHosts returns the records that tie a zone to others. Each customer depends on the hub in one way, so that no
// rule can stand in for another.
func (f *firm) describeHosts(zone string, v version) (text string) {
	if zone != hub {
		ways := []string{
			"www ALIAS web%d.example.org.\n",
			"www CNAME web%d.example.org.\n",
			"www A 192.0.2.80\n" + `www._steer TXT "v=steer2; policy=failover; check=none; with=example.org; order=site%d"` + "\n",
		}
		return fmt.Sprintf(ways[slices.Index(f.zones, zone)%len(ways)], v.generation)
	}
	for _, m := range f.Members {
		text += m.Name + " A " + m.Addr + "\n"
	}
	text += fmt.Sprintf("www A 192.0.2.80\nweb%d A 192.0.2.80\n", v.generation)
	if v.fault == "lost-site" { // the customers that use the site do not load beside this version
		return text
	}
	return text + fmt.Sprintf(`site%d._site TXT "v=site1; net=192.0.2.0/24"`+"\n", v.generation)
}

// follow brings the model of the primary up to date. A renaming reaches all served zones at once, or none.
func (f *firm) follow() {
	isStuck := func(zone string) bool {
		v, served := f.served[zone]
		return served && f.inGit[zone].fault != "" && v.generation != f.inGit[zone].generation
	}
	if slices.ContainsFunc(f.zones, isStuck) {
		return
	}
	for zone, v := range f.inGit {
		if v.fault == "" {
			f.served[zone] = v
		}
	}
}

func (f *firm) push() {
	f.write()
	f.Push()
	defer f.watchNames()()
	for _, i := range f.random.Perm(len(f.Members)) {
		f.pull(f.Members[i])
	}
	f.follow()
}

func listChores() map[string]func(*firm) {
	return map[string]func(*firm){
		"restart": (*firm).restart, "promote": (*firm).promoteOther, "rebuild": (*firm).rebuild,
		"rename-and-promote": (*firm).renameAndPromote,
	}
}

// findOther returns the member that is not the primary, or nil.
func (f *firm) findOther() *harness.Machine {
	if i := slices.IndexFunc(f.Members, func(m *harness.Machine) bool { return m != f.primary }); i >= 0 {
		return f.Members[i]
	}
	return nil
}

func (f *firm) restart() {
	f.primary.Restart()
	f.primary = f.AwaitPrimary()
}

func (f *firm) promoteOther() {
	if m := f.findOther(); m != nil {
		f.primary.MustRun("status", "--wait-safe=90s")
		f.promote(m)
		f.pull(m) // the timer's next run
	}
}

// rebuild replaces a member's disk.
func (f *firm) rebuild() {
	if m := f.findOther(); m != nil {
		m.Stop()
		m.MustShell("rm -rf state/* zones .git")
		f.Install(m)
		m.Start()
	}
}

// renameAndPromote leaves a commit of all zones to the next primary.
func (f *firm) renameAndPromote() {
	m := f.findOther()
	if m == nil {
		return
	}
	f.edit("rename")
	f.write()
	f.Push()
	f.pull(m)
	f.promoteOther()
	f.pull(f.findOther())
	f.follow()
}
