package faultyzones

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// The zones beside the hub. Each customer points to the hub's hosts in one way, so that no rule can stand in for another.
const (
	intranet      = "corp.example"
	cnameCustomer = "cname.example"
	aliasCustomer = "alias.example"
	poolCustomer  = "pool.example"
	// bystander changes in every commit, and depends on no other zone.
	bystander = "bystander.example"
)

var (
	customers = []string{cnameCustomer, aliasCustomer, poolCustomer}
	topZones  = append([]string{hub, intranet, bystander}, customers...)
)

// department is a group of names that is either in its parent's file, or a subzone.
type department struct {
	label, parent string
	// These describe the subzone.
	private, unsigned, undelegated bool
}

var departments = []department{
	{label: "lab", parent: hub},
	{label: "shop", parent: hub, unsigned: true},
	{label: "vpn", parent: hub, private: true},
	{label: "staff", parent: hub, private: true, unsigned: true, undelegated: true},
	{label: "dev", parent: intranet, private: true},
}

func (d department) zone() string { return d.label + "." + d.parent }

// pointer is a record whose target is a shared host.
type pointer struct{ zone, kind string }

// webPointers has the pointers to each host but "mail", by their names in an act.
var webPointers = map[string]pointer{
	"own-cname":     {hub, "CNAME"},
	"own-alias":     {hub, "ALIAS"},
	"own-pool":      {hub, "pool"},
	"cname":         {cnameCustomer, "CNAME"},
	"alias":         {aliasCustomer, "ALIAS"},
	"pool":          {poolCustomer, "pool"},
	"private-cname": {intranet, "CNAME"},
}

// The mistakes in a split. A forgotten record stays in the parent's file, where the subzone hides it.
const (
	forgottenDelegation = "no-delegation"
	forgottenAddress    = "no-address"
	forgottenMX         = "no-mx"
)

var (
	validSPF  = []string{"address", "host", "mx", "ten", "outside"}
	brokenSPF = []string{"syntax", "second", "missing", "eleventh"}
)

// link is one pointer to one host.
type link struct{ host, pointer string }

// plan is what a commit says.
type plan struct {
	commit int
	// generations has the number in the name of each shared host. It lacks the retired hosts.
	generations map[string]int
	// subzones has the labels of the departments that are split off.
	subzones map[string]bool
	spf      string

	// forgotten has the generation that a pointer has stayed at.
	forgotten map[link]int
	// slips has the mistake in the split of a department.
	slips     map[string]string
	typos     map[string]bool
	privateMX bool
}

func newPlan() plan {
	return plan{
		generations: map[string]int{"web": 0, "api": 0, "mail": 0},
		subzones:    map[string]bool{},
		spf:         "address",
		forgotten:   map[link]int{},
		slips:       map[string]string{},
		typos:       map[string]bool{},
	}
}

func (p *plan) clone() plan {
	c := *p
	c.generations = maps.Clone(p.generations)
	c.subzones = maps.Clone(p.subzones)
	c.forgotten = maps.Clone(p.forgotten)
	c.slips = maps.Clone(p.slips)
	c.typos = maps.Clone(p.typos)
	return c
}

func (p *plan) hasMistake() bool {
	return len(p.forgotten)+len(p.slips)+len(p.typos) > 0 || p.privateMX || slices.Contains(brokenSPF, p.spf)
}

// edit applies one part of an act, such as "rename:web:alias".
func (p *plan) edit(part string) error {
	verb, rest, _ := strings.Cut(part, ":")
	object, mistake, _ := strings.Cut(rest, ":")
	switch verb {
	case "add":
		p.generations[object] = p.commit
	case "rename":
		p.rename(object, mistake)
	case "retire":
		delete(p.generations, object)
		maps.DeleteFunc(p.forgotten, func(l link, _ int) bool { return l.host == object })
	case "split":
		p.subzones[object] = true
		if mistake != "" {
			p.slips[object] = mistake
		}
	case "merge":
		p.merge(object)
	case "spf":
		p.spf = object
	case "private-mx":
		p.privateMX = true
	case "typo":
		p.typos[object] = true
	case "repair":
		p.repair()
	default:
		return fmt.Errorf("got the act %q, want a known one", part)
	}
	return nil
}

func (p *plan) rename(host, forgottenPointer string) {
	if forgottenPointer != "" {
		l := link{host, forgottenPointer}
		p.forgotten[l] = p.generationOf(l)
	}
	p.generations[host] = p.commit
}

func (p *plan) generationOf(l link) int {
	if generation, ok := p.forgotten[l]; ok {
		return generation
	}
	return p.generations[l.host]
}

func (p *plan) merge(label string) {
	delete(p.subzones, label)
	delete(p.slips, label)
	for _, d := range departments {
		if d.label == label {
			delete(p.typos, d.zone())
		}
	}
}

func (p *plan) repair() {
	clear(p.forgotten)
	clear(p.slips)
	clear(p.typos)
	p.privateMX = false
	if slices.Contains(brokenSPF, p.spf) {
		p.spf = "host"
	}
}
