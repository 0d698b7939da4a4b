package prepublish

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"geodns/internal/change/publish"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer/conditions"
	"geodns/tests/harness/suite"
)

// In these tables, HERE is the active site and SPARE the standby. HERE.1 is an address inside the site's net=, and HERE.200
// one outside it.

const (
	zoneTop = "$TTL 60\n@ SOA ns h 1 3600 600 604800 60\n@ NS ns\nns A 203.0.113.53\n$GENERATE 1-20 h$ A 203.0.113.$\n"
	sites   = `lon._site TXT "v=site1; net=192.0.2.0/25; net=2001:db8:1::/48"
nyc._site TXT "v=site1; net=198.51.100.0/25; net=2001:db8:2::/48"
`
	byHand    = "failover=manual; failback=manual"
	policy    = `imap._steer TXT "v=steer2; policy=failover; order=lon,nyc; ` + byHand + `; check=none"` + "\n"
	addresses = "imap A HERE.1\nimap A SPARE.1\n"
	dualStack = "imap AAAA HERE::1\nimap AAAA SPARE::1\n"
	mailboxes = addresses + policy
)

func swap(text string, pairs ...string) string { return strings.NewReplacer(pairs...).Replace(text) }

// failoverEdit has the outcomes under strict, with the first choice active and with the second.
type failoverEdit struct {
	name, before, after string
	atFirst, atSecond   outcome
}

func listFailoverEdits() []failoverEdit {
	const base = sites + mailboxes
	pop := swap(mailboxes, "imap", "pop")
	automatic := swap(base, byHand, "failback=10m")
	shared := swap(base, byHand, "failback=manual")
	onlyA := swap(base, "order", "type=A; order")
	byAddress := swap(base, "lon,nyc", "192.0.2.1,198.51.100.1", addresses, "imap A 192.0.2.1\nimap A 198.51.100.1\n")
	hosts := sites + "at-HERE A HERE.1\nat-SPARE A SPARE.1\nimap CNAME at-lon\n"
	byHost := hosts + swap(policy, "order", "cname=lon:at-lon; cname=nyc:at-nyc; order")
	return []failoverEdit{
		{"active address leaves net", base, swap(base, "HERE.1", "HERE.200"), refused, refused},
		{"active address deleted", base, swap(base, "imap A HERE.1\n", ""), refused, refused},
		{"only IPv4 leaves net", base + dualStack, swap(base, "HERE.1", "HERE.200") + dualStack, refused, refused},
		{"IPv6-only name emptied", sites + dualStack + policy, sites + "imap AAAA SPARE::1\n" + policy, refused, refused},
		{"net mistyped", base, swap(base, "192.0.2.0/25", "192.0.3.0/25"), refused, accepted},
		{"sites swapped", base, swap(base, "lon._", "nyc._", "nyc._", "lon._"), refused, refused},
		{"choices joined", base, swap(base, "lon,nyc", "lon+nyc"), refused, refused},
		{"policy deleted", base, sites + addresses, refused, refused},
		{"one family of each site kept", base + dualStack, sites + "imap A HERE.1\nimap AAAA SPARE::1", refused, refused},
		{"policy replaced", base, sites + addresses + `imap._steer TXT "v=steer2; policy=all; check=none"`, refused, refused},
		{"policy loses AAAA", base + dualStack, onlyA + dualStack, refused, refused},
		{"policy renamed", base, sites + pop + "imap CNAME pop", accepted, refused},
		{"policy renamed, standby first", base, sites + swap(pop, "lon,nyc", "SPARE,HERE") + "imap CNAME pop", refused, refused},
		{"CNAME replaced by both addresses", base + "pop CNAME imap", base + swap(addresses, "imap", "pop"), refused, refused},
		{"policy renamed and renumbered", base, sites + swap(pop, ".1", ".2") + "imap CNAME pop", accepted, refused},
		{"policy deleted and renumbered", base, sites + swap(addresses, ".1", ".2"), refused, refused},
		{"unsteered IPv6 added", onlyA, onlyA + dualStack, refused, refused},
		{"CNAME replaced by a policy", base + "pop CNAME imap", base + pop, accepted, refused},
		{"new name", base, base + pop, accepted, refused},
		{"new ALIAS", base, base + "pop ALIAS imap", accepted, accepted}, // it has its target's active choice
		{"address in order renumbered", byAddress, swap(byAddress, "100.1", "100.2"), accepted, refused},
		{"active choice replaced", base, swap(base, "lon,nyc", "SPARE,HERE.200", "HERE.1", "HERE.200"), refused, refused},
		{"automatic failover emptied", automatic, swap(automatic, ".1\n", ".200\n"), refused, refused},
		{"hosts swapped", byHost, swap(byHost, ":at-lon", ":at-nyc", ":at-nyc", ":at-lon"), refused, refused},
		{"addresses of hosts swapped", byHost, swap(byHost, "A HERE", "A SPARE", "A SPARE", "A HERE"), refused, refused},
		{"policy of hosts deleted", byHost, hosts, accepted, warned},
		{"only the standby kept", base, sites + "imap A SPARE.1", warned, warned},

		{"only the active address kept", base, sites + "imap A HERE.1", accepted, accepted},
		{"renumbered within the site", base, swap(base, "HERE.1", "HERE.2"), accepted, accepted},
		{"renumbered with net", base, swap(base, "HERE.1", "HERE.200", "/25", "/24"), accepted, accepted},
		{"standby deleted", base, swap(base, "imap A SPARE.1\n", ""), accepted, accepted},
		{"nodes added", base, base + "imap A HERE.2\nimap A SPARE.2", accepted, accepted},
		{"IPv6 added", base, base + dualStack, accepted, accepted},
		{"IPv6 added to the standby", base, base + "imap AAAA SPARE::1", accepted, accepted},
		{"active IPv6 deleted", base + dualStack, base + "imap AAAA SPARE::1", accepted, accepted},
		{"all IPv4 deleted", base + dualStack, sites + dualStack + policy, accepted, accepted},
		{"sites renamed", base, swap(base, "lon", "uk", "nyc", "us"), accepted, accepted},
		{"reordered", base, swap(base, "lon,nyc", "nyc,lon"), accepted, accepted},
		{"order names addresses", base, byAddress, accepted, accepted},
		{"choice added in front", base, swap(base, "lon,nyc", "203.0.113.1,lon,nyc") + "imap A 203.0.113.1", accepted, accepted},
		{"drained in the zone", base, swap(base, "/48", "/48; drain=yes", "order=lon,nyc", "empty=none; order=nyc,lon"), accepted, accepted},
		{"name retired", base, sites, accepted, accepted},
		{"moved to a provider", base, sites + "imap CNAME mail.invalid.", accepted, accepted},
		{"tag removed", base, shared, accepted, accepted},
		{"both tags removed", base, automatic, accepted, accepted},
		{"tag added", shared, base, accepted, accepted},
		{"active choice removed", base, swap(base, "lon,nyc", "SPARE"), accepted, accepted},
		{"standby removed", base, swap(base, "lon,nyc", "HERE"), accepted, accepted},
		{"name at the other choice renamed", base + pop, base + swap(pop, "pop", "box") + "pop CNAME box", accepted, accepted},
		{"unsteered IPv6 added to the active site", onlyA, onlyA + "imap AAAA HERE::1", accepted, accepted},
		{"active node in the standby's net", base, swap(base, "HERE.1", "SPARE.2") + `box._node TXT "v=node2; addr=SPARE.2; site=HERE"`, accepted, accepted},
		{"CNAME gets its own machines", base + "www CNAME imap", base + "www A HERE.80\nwww A SPARE.80", accepted, accepted},
		{"new CNAME", base, base + "pop CNAME imap", accepted, accepted},
		{"new name, active first", base, base + swap(pop, "lon,nyc", "HERE,SPARE"), accepted, accepted},
		{"new name on other machines", base, base + swap(pop, ".1", ".2"), accepted, accepted},
		{"plain name gets a standby", base + "pop A 192.0.2.1", base + pop, accepted, accepted},
		{"standby named beside a wildcard", base + "* CNAME imap", base + "* CNAME imap\nspare A SPARE.1", accepted, accepted},
		{"policy renamed, active first", base, sites + swap(pop, "lon,nyc", "HERE,SPARE") + "imap CNAME pop", accepted, accepted},
		{"shared failover loses a site", shared, swap(shared, "A HERE.1", "A HERE.200"), accepted, accepted},
		{"automatic failover loses a site", automatic, swap(automatic, "A HERE.1", "A HERE.200"), accepted, accepted},
		{"automatic failover borrows IPv4", automatic + dualStack, swap(automatic, "imap A HERE.1\n", "") + dualStack, accepted, accepted},
		{"host renumbered", byHost, swap(byHost, "HERE.1", "HERE.2"), accepted, accepted},
	}
}

// fillSites replaces HERE and SPARE.
func fillSites(records, active string) string {
	first, second := "HERE", "SPARE"
	if active == "nyc" {
		first, second = second, first
	}
	return zoneTop + swap(records,
		first+".", "192.0.2.", first+"::", "2001:db8:1::", first, "lon",
		second+".", "198.51.100.", second+"::", "2001:db8:2::", second, "nyc") + "\n"
}

// startAt serves the files, and switches imap to a site, or to its address.
func (e *edit) startAt(name, active string, signed bool) *rig {
	r := e.start(signed)
	if active == "lon" {
		return r
	}
	for _, to := range []string{"nyc", "198.51.100.1"} {
		if out, err := r.Conditions.Failback(conditions.FailbackOrder{Name: name, To: to}); err == nil && !out.Refused {
			return r
		}
	}
	e.t.Fatalf("%s refuses the switch, want it at nyc", name)
	return nil
}

func TestFailoverEdits(t *testing.T) {
	suite.Slow(t)
	database := smallDatabase(t)
	for _, c := range listFailoverEdits() {
		for active, strictly := range map[string]outcome{"lon": c.atFirst, "nyc": c.atSecond} {
			t.Run(c.name+" at "+active, func(t *testing.T) {
				e := &edit{t: t, database: database}
				e.before = tree{"example.zone": fillSites(c.before, active)}
				e.after = tree{"example.zone": fillSites(c.after, active)}
				e.level = "strict"
				for _, signed := range []bool{false, true} {
					e.startAt("imap.example", active, signed).requireLoad(e.after, strictly)
					if got := e.startAt("imap.example", active, signed).rollBackTo(e); got != strictly {
						t.Errorf("as a rollback (signed: %t), the change is %s, want it %s", signed, got, strictly)
					}
				}
				if strictly != accepted {
					e.level = "warn"
					r := e.startAt("imap.example", active, false)
					r.requireLoad(e.after, warned)
					r.requireRepair(e.before, active)
				}
			})
		}
	}
}

// requireLoad loads a valid file.
func (r *rig) requireLoad(files tree, want outcome) {
	r.t.Helper()
	if got := r.loadFiles(files); got != want || (got == refused && r.lastFile.Risk == nil) {
		r.t.Errorf("the edit is %s with %v and %v, want it %s", got, r.lastFile.Findings, r.judge.Problems(), want)
	}
}

// requireRepair reverts the file and repeats the switch. That must end the warning, and cause no other.
func (r *rig) requireRepair(good tree, active string) {
	r.t.Helper()
	r.loadFiles(good)
	for _, to := range []string{active, "198.51.100.1"} {
		_, _ = r.Conditions.Failback(conditions.FailbackOrder{Name: "imap.example", To: to}) // order= has one of them
	}
	if got := r.judge.Problems(); got != nil {
		r.t.Errorf("after the revert, the warnings are %v, want none", got)
	}
}

// rollBackTo submits an edit as a rollback.
func (r *rig) rollBackTo(e *edit) outcome {
	undo := &zone.Changeset{Del: r.records(e.before.only(e.after)), Add: r.records(e.after.only(e.before))}
	err := r.rollBack(undo, false)
	if _, isRisky := errors.AsType[*publish.RiskError](err); isRisky {
		return refused
	}
	must(r.t, err)
	return r.served()
}

func (r *rig) rollBack(undo *zone.Changeset, force bool) error {
	return r.Publisher.Edit(wire.Domain(apex), publish.KindRollback, func(cur *zone.Zone) []publish.Version {
		z, c, err := publish.Rollback(cur, undo)
		must(r.t, err)
		return []publish.Version{{Zone: z, Changes: c, Force: force}}
	})
}

func TestFailoverEditsAcrossZones(t *testing.T) {
	borrower := swap(mailboxes, "order", "with=example.; order")
	const hosts = "a A SPARE.1\nb A HERE.1\n"
	byHost := sites + "imap CNAME a.example.\n" + swap(policy, "order", "cname=lon:a.example.; cname=nyc:b.example.; order")
	for _, c := range []struct {
		name, other, before, after string
		want                       outcome
	}{
		{"lent site mistyped", borrower, sites, swap(sites, "198.51.100.0", "198.51.101.0"), refused},
		{"lent site widened", borrower, sites, swap(sites, "/25", "/24"), accepted},
		{"active choice of an ALIAS emptied", "imap ALIAS imap.example.", sites + mailboxes, sites + swap(mailboxes, "HERE.1", "HERE.200"), refused},
		{"target of an ALIAS renumbered", "imap ALIAS imap.example.", sites + mailboxes, sites + swap(mailboxes, "HERE.1", "HERE.2"), accepted},
		{"addresses of hosts swapped", byHost, hosts, swap(hosts, "HERE", "SPARE", "SPARE", "HERE"), refused},
		{"host renumbered", byHost, hosts, swap(hosts, ".1", ".2"), accepted},
		{"new ALIAS", sites + mailboxes, "", "pop ALIAS imap.other.", accepted},
		{"new CNAME", sites + mailboxes, "", "pop CNAME imap.other.", accepted},
		{"CNAME replaced by both addresses", sites + mailboxes, "imap CNAME imap.other.", addresses, refused},
	} {
		t.Run(c.name, func(t *testing.T) {
			e := &edit{t: t, level: "strict", database: smallDatabase(t)}
			e.before = tree{"example.zone": fillSites(c.before, "nyc"), "other.zone": fillSites(c.other, "nyc")}
			e.startAt("imap.other", "nyc", false).requireLoad(tree{"example.zone": fillSites(c.after, "nyc")}, c.want)
		})
	}
}

func TestEditsOfWriter(t *testing.T) {
	const check = `db._check TXT "v=check2; type=mysql; use=db; role=writable"` + "\n"
	writer := swap(mailboxes, byHand+"; check=none", "check=db")
	// The other name keeps the check in use, so that its missing entry in geodns.yaml is an old flaw.
	top := sites + check + swap(writer, "imap", "other")
	e := &edit{t: t, level: "strict", database: smallDatabase(t), before: tree{"example.zone": fillSites(top+addresses, "lon")}}
	r := e.start(false)
	r.requireLoad(tree{"example.zone": fillSites(top+writer, "lon")}, accepted)
	r.requireLoad(tree{"example.zone": fillSites(top+swap(writer, "HERE.1", "HERE.2"), "lon")}, accepted)
	r.requireLoad(tree{"example.zone": fillSites(top+swap(writer, "HERE.1", "HERE.200"), "lon")}, refused)
}

// Regression: a name got a manual failover that started, or returned, elsewhere, and all its clients moved without a word.
func TestNewManualFailover(t *testing.T) {
	suite.Slow(t)
	const lon, nyc, lon6, nyc6 = "imap A SPARE.1\n", "imap A HERE.1\n", "imap AAAA SPARE::1\n", "imap AAAA HERE::1\n"
	const hosts = "at-HERE A HERE.1\nat-SPARE A SPARE.1\n"
	byHost := hosts + "imap CNAME at-lon\n" + swap(policy, "order", "cname=lon:at-lon; cname=nyc:at-nyc; order")
	database := smallDatabase(t)
	for _, c := range []struct {
		name, before, after string
		asNew, asReturning  outcome
	}{
		{"from the first choice", lon, mailboxes, accepted, refused},
		{"from the second choice", nyc, mailboxes, refused, accepted},
		{"from the second choice, which comes first", nyc, swap(mailboxes, "lon,nyc", "nyc,lon"), accepted, accepted},
		{"both families", lon + lon6, mailboxes + dualStack, accepted, refused},
		{"IPv6 stays unsteered", nyc + nyc6, swap(mailboxes, "order", "type=A; order") + nyc6, refused, accepted},
		{"only IPv6", nyc6, mailboxes + dualStack, refused, accepted},
		{"one of two nodes dropped", nyc + "imap A HERE.2", mailboxes, refused, accepted},
		{"renumbered at the first choice", lon, swap(mailboxes, ".1", ".2"), accepted, refused},
		{"from a CNAME", hosts + "imap CNAME at-nyc", hosts + mailboxes, refused, accepted},
		{"from a policy for one site", nyc + `imap._steer TXT "v=steer2; policy=all; check=none"`, mailboxes, refused, accepted},
		{"to hosts", hosts + "imap CNAME at-nyc", byHost, refused, refused}, // a policy of hosts inherits no choice from one of addresses

		{"from both sites", addresses, mailboxes, accepted, accepted},
		{"from one family at each site", lon + nyc6, mailboxes + dualStack, accepted, accepted},
		{"from both sites, one renumbered", addresses, swap(mailboxes, "SPARE.1", "SPARE.2"), accepted, accepted},
		{"from other machines at the second site", nyc, swap(mailboxes, ".1", ".2"), accepted, accepted},
		{"from a provider", "imap CNAME mail.invalid.", mailboxes, accepted, accepted},
		{"from no address", "", mailboxes, accepted, accepted},
		{"to an automatic failover", nyc, swap(mailboxes, byHand, "failback=10m"), accepted, accepted},
	} {
		for returns, want := range map[bool]outcome{false: c.asNew, true: c.asReturning} {
			t.Run(fmt.Sprint(c.name, ", returning: ", returns), func(t *testing.T) {
				e := &edit{t: t, level: "strict", database: database, before: fillTree(c.before)}
				if returns {
					e.startAfterDeletion().requireLoad(fillTree(c.after), want)
				} else {
					e.start(false).requireLoad(fillTree(c.after), want)
				}
			})
		}
	}
}

func fillTree(records string) tree { return tree{"example.zone": fillSites(sites+records, "nyc")} }

// startAfterDeletion serves the files on a server that remembers nyc as the active choice of imap.
func (e *edit) startAfterDeletion() *rig {
	files := e.before
	e.before = fillTree(mailboxes)
	r := e.startAt("imap.example", "nyc", false)
	r.requireLoad(fillTree("imap A HERE.1"), accepted)
	r.requireLoad(files, accepted)
	return r
}

func TestAdviceOnReturningFailover(t *testing.T) {
	e := &edit{t: t, level: "strict", database: smallDatabase(t), before: fillTree("imap A SPARE.1")}
	r := e.startAfterDeletion()
	r.requireLoad(fillTree(mailboxes), refused)
	if want := "only their current choice in order="; !strings.Contains(fmt.Sprint(r.lastFile.Risk), want) {
		t.Errorf("got the refusal %q, want it to advise %q", r.lastFile.Risk, want)
	}
	r.requireLoad(fillTree("imap A SPARE.1\n"+swap(policy, "lon,nyc", "lon")), accepted)
	r.requireLoad(fillTree(mailboxes), accepted)
	r.requireLoad(fillTree("imap A SPARE.1"), accepted) // it would warn if lon were the standby
}
