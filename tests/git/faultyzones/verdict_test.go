package faultyzones

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"geodns/internal/base/lists"
	"geodns/internal/control"
)

// trial is one client's use of a service.
type trial struct {
	client *client
	service
}

func (x trial) String() string {
	return fmt.Sprintf("%s %s for the %s", x.use, x.name, x.client.machine)
}

// judge fails the test if a client has lost something, or if a zone is held that is not in mayWait.
func (o *operator) judge(mayWait []string) {
	o.t.Helper()
	o.served = o.readServed()
	faults := o.judgeClients()
	held := o.listHeld()
	if wrong := lists.Filter(held, func(zone string) bool { return !slices.Contains(mayWait, zone) }); len(wrong) > 0 {
		faults = append(faults, fmt.Sprintf("%v are held, want them to follow git", wrong))
	}
	if len(faults) > 0 || o.t.Failed() {
		status, _ := o.server.Run("status") // a held change makes it fail
		o.t.Fatalf("%s\nheld: %v\nthe status:\n%s", strings.Join(faults, "\n"), held, status)
	}
	o.await(func() error { return o.compareStatus(o.served) })
}

// judgeClients tries all services with empty caches, and returns the faults.
func (o *operator) judgeClients() (faults []string) {
	o.stranger.restart()
	o.office.restart()
	if !o.stranger.validates("spare." + hub) {
		faults = append(faults, hub+" is not validated, want it secure")
	}
	// A record is deleted only when both git and the served version of its zone lack it.
	offered := slices.Concat(o.inGit.listServices(), o.served.listServices())
	isClean := o.isClean()
	working := map[trial]bool{}
	for _, x := range o.listTrials(offered) {
		result := o.try(x)
		isOffered := slices.Contains(offered, x.service)
		isHidden := x.client == o.stranger && o.served.isPrivate(x.name)
		switch {
		case result == works && isHidden && isClean:
			faults = append(faults, fmt.Sprintf("%v works, want it private", x))
		case result == works:
			working[x] = true
			if o.worked[x] {
				o.survivals++
			}
		case isHidden:
		case o.worked[x] && (isOffered || result == bogus):
			faults = append(faults, fmt.Sprintf("%v worked, and now gives %s", x, result))
		case isOffered && isClean:
			faults = append(faults, fmt.Sprintf("%v gives %s, want it to work after a correct commit", x, result))
		}
	}
	o.worked = working
	return faults
}

// listTrials returns those that have worked, and those of the offered services.
func (o *operator) listTrials(offered []service) []trial {
	trials := map[trial]bool{}
	maps.Copy(trials, o.worked)
	for _, s := range offered {
		trials[trial{o.stranger, s}] = true
		if s.use != mailFrom { // the receiver is a stranger
			trials[trial{o.office, s}] = true
		}
	}
	return slices.SortedFunc(maps.Keys(trials), func(a, b trial) int { return strings.Compare(a.String(), b.String()) })
}

func (o *operator) try(x trial) outcome {
	switch x.use {
	case mailTo:
		return x.client.mailTo(x.name)
	case mailFrom:
		return o.receiver.check(x.name)
	default:
		return x.client.visit(x.name)
	}
}

// readServed asks the server which version of each zone it has.
func (o *operator) readServed() zoneFiles {
	files := zoneFiles{}
	for _, zone := range listAllZones() {
		if txt, found := findRecord[*dns.TXT](o.askServer("version."+zone, dns.TypeTXT)); found {
			files[zone] = o.committed[txt.Txt[0]]
		}
	}
	return files
}

// compareStatus requires that the server reports exactly the zones that do not follow git.
func (o *operator) compareStatus(served zoneFiles) error {
	body, err := o.server.Get("status")
	var status control.Status
	if err = errors.Join(err, json.Unmarshal(body, &status)); err != nil {
		return err
	}
	got := lists.Map(status.Broken, func(z control.Zone) string { return strings.TrimSuffix(z.Name, ".") })
	slices.Sort(got)
	if want := served.listDifferences(o.inGit); !slices.Equal(got, want) {
		return fmt.Errorf("the status reports holds of %v, but the answers differ from git in %v", got, want)
	}
	return nil
}

func (o *operator) listHeld() []string { return o.served.listDifferences(o.inGit) }

// isClean reports whether a correct commit is served whole.
func (o *operator) isClean() bool { return !o.plan.hasMistake() && o.listHeld() == nil }

// listRemovals returns the subzones that are served, and gone from git.
func (o *operator) listRemovals() []department {
	return lists.Filter(departments, func(d department) bool { return o.served[d.zone()] != nil && o.inGit[d.zone()] == nil })
}

func (o *operator) listSignedSubzones() []department {
	return lists.Filter(departments, func(d department) bool { return !d.unsigned && o.served[d.zone()] != nil })
}

// listMayWait returns the zones that the server may hold after the new commit.
func (o *operator) listMayWait(wasClean bool) (zones []string) {
	removals := o.listRemovals()
	// Any zone may depend on a mistake, or on a later edit of a parent that waits.
	if o.plan.hasMistake() || (len(removals) > 0 && !wasClean) {
		return lists.Filter(listAllZones(), func(zone string) bool { return zone != bystander })
	}
	for _, d := range removals {
		zones = append(zones, d.zone(), d.parent)
	}
	return zones
}
