package inservice

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

const manualPolicy = `TXT "v=steer2; policy=failover; order=lon,nyc; failover=manual; check=web`

// addPolicy gives a name of the unsigned zone both nodes, and a policy.
func (e *estate) addPolicy(label, policy string) {
	e.Clone.Append(fileOf(unsigned), label+" A "+e.lon, label+" A "+e.nyc, label+"._steer "+policy)
}

func (e *estate) awaitUnsigned(label string, want ...string) {
	e.t.Helper()
	e.await(func() error { return expect(e.Members[0], label+unsigned, want...) })
}

// Nothing but a command gives clients the standby of a manual failover.
func TestStandbyNeedsACommand(t *testing.T) {
	t.Parallel()
	e := newEstate(t, 1, quickCheck)
	renumbered := e.addNode(11, 2)
	e.start(renumbered)
	e.Clone.Set("risky-changes: warn")
	e.addPolicy("strict", manualPolicy+`; empty=none"`)
	e.Clone.Append(e.ZoneFile, "first A "+e.lon, "second A "+e.nyc)
	e.Clone.Append(fileOf(unsigned), "to-strict ALIAS strict",
		"hosts ALIAS first."+subzone+".", "hosts ALIAS second."+subzone+".", "hosts._steer "+manualPolicy+`"`, "to-hosts ALIAS hosts")
	e.launch()
	e.awaitUnsigned("to-hosts.", e.lon)
	forbid := e.watchVersions(e.Members[0], unsigned)

	e.Clone.Replace(e.ZoneFile, "first A "+e.lon, "first A "+renumbered)
	e.commit()
	e.awaitUnsigned("to-hosts.", renumbered)
	e.stop(e.lon)
	e.awaitUnsigned("strict.")
	e.awaitUnsigned("", e.nyc) // the version that would have the standby
	forbid("to-strict.", e.nyc)
	forbid("to-hosts.", e.nyc)
}

// An ALIAS with a policy of its own keeps what that policy says, and can be followed itself.
func TestOwnPolicy(t *testing.T) {
	t.Parallel()
	const sorry = "192.0.2.99"
	e := newEstate(t, 1, quickCheck)
	e.Clone.Set("risky-changes: warn")
	e.Clone.Append(fileOf(unsigned), "own ALIAS www", `own._steer TXT "v=steer2; empty=`+sorry+`; check=web"`, "top ALIAS own",
		"two ALIAS auto", "two ALIAS pool", `two._steer TXT "v=steer2; check=web"`)
	e.launch()
	primary := e.Members[0]
	e.awaitUnsigned("two.", e.lon, e.nyc, e.spare)
	primary.MustRun("drain", "lon")
	e.awaitUnsigned("two.", e.nyc, e.spare)
	e.awaitUnsigned("top.", e.nyc)

	forbid := e.watchVersions(primary, unsigned)
	e.Clone.Append(fileOf(unsigned), "unrelated TXT x")
	e.commit()
	forbid("top.", e.lon)
	e.stop(e.nyc)
	e.awaitUnsigned("own.", sorry)
}

// On geodns, the ALIAS has the TTL and the ramp of its target.
func TestRampAndTTLAreInherited(t *testing.T) {
	t.Parallel()
	e := newEstate(t, 1, quickCheck)
	e.addPolicy("slow", `TXT "v=steer2; ramp=10h; ttl=10-20; check=web"`)
	e.Clone.Append(fileOf(unsigned), "to-slow ALIAS slow")
	e.launch()
	primary := e.Members[0]
	primary.MustRun("drain", "lon")
	e.awaitUnsigned("to-slow.", e.nyc)
	e.await(func() error {
		own, _ := ask(primary, "to-slow."+unsigned, dns.TypeA)
		theirs, _ := ask(primary, "slow."+unsigned, dns.TypeA)
		if own == nil || theirs == nil || own[0].Header().Ttl != theirs[0].Header().Ttl {
			return fmt.Errorf("the ALIAS has %v, want the TTL of %v", own, theirs)
		}
		return nil
	})
	primary.MustRun("undrain", "lon")
	e.awaitUnsigned("", e.lon, e.nyc)
	// Until its first probe, the returning address is out of the answers, which would prove nothing.
	e.await(func() error {
		status, err := readStatus(primary)
		if ramps := fmt.Sprint(status.Nodes.Ramps); err == nil && !strings.Contains(ramps, "to-slow.") {
			err = fmt.Errorf("the ramps are %s, want one of to-slow", ramps)
		}
		return err
	})
	given := 0
	for network := range byte(50) {
		query := new(dns.Msg).SetQuestion("to-slow."+unsigned+".", dns.TypeA).SetEdns0(1232, false)
		query.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_SUBNET{Code: dns.EDNS0SUBNET, Family: 1, SourceNetmask: 24, Address: []byte{81, 2, network, 0}}}
		r, _, err := (&dns.Client{Net: "tcp", Timeout: harness.Patience}).Exchange(query, primary.Addr+":53")
		if err != nil {
			t.Fatal(err)
		}
		given += strings.Count(fmt.Sprint(r.Answer), e.lon)
	}
	if given > 10 {
		t.Errorf("%d of 50 networks get the node whose ramp has just begun, want about 1 %%", given)
	}
}

// An ALIAS has the active choice of a wildcard's failover as of any other.
func TestWildcardSharesItsChoice(t *testing.T) {
	t.Parallel()
	e := newEstate(t, 1, quickCheck)
	e.addPolicy("*.mail", manualPolicy+`"`)
	e.Clone.Append(fileOf(unsigned), "wild ALIAS x.mail")
	e.launch()
	e.Members[0].MustRun("failback", "wild."+unsigned, "--to", "nyc")
	e.awaitUnsigned("wild.", e.nyc)
	e.awaitUnsigned("y.mail.", e.nyc)
}

// Without the key, a notified secondary gets no dead node, also for an ALIAS with its own policy. An export has all nodes.
func TestDefaultNarrowsOwnPolicy(t *testing.T) {
	t.Parallel()
	e := newEstate(t, 1, quickCheck)
	e.Clone.Replace("geodns.yaml", "alias: in-service, ", "")
	e.Clone.Append(fileOf(unsigned), "first A "+e.lon, "second A "+e.nyc, "own ALIAS first", "own ALIAS second", `own._steer TXT "v=steer2; check=web"`)
	e.launch(harness.Knot)
	primary, knot := e.Members[0], e.outside[0]
	e.awaitAll("imap.", e.lon)
	e.awaitOn(e.outside, "app.", e.lon, e.nyc) // this primary may be lost with London
	e.stop(e.nyc)
	e.awaitAll("", e.lon)
	e.awaitAll("app.", e.lon)
	e.await(func() error { return expect(knot, "own."+unsigned, e.lon) })
	if got := primary.MustRun("zone", "export", signed, "--stripped"); !strings.Contains(got, e.nyc) {
		t.Errorf("the export is\n%s\nwant %s too, because the copy gets no further version", got, e.nyc)
	}
	e.start(e.nyc)
	e.await(func() error { return expect(knot, "own."+unsigned, e.lon, e.nyc) })

	for _, command := range []string{"drain", "undrain"} {
		got := primary.MustRun(command, "nyc", "-o", "json")
		requireText(t, command, got, `"`+signed+`."`)
	}
}

// A drain of only the ALIAS takes its clients from the node, and leaves those of its target there.
func TestDrainOfOnlyTheAlias(t *testing.T) {
	t.Parallel()
	e := newEstate(t, 1, quickCheck)
	e.launch()
	e.awaitUnsigned("app.", e.lon)
	e.Members[0].MustRun("drain", "lon", "--name", "app."+unsigned)
	e.awaitUnsigned("app.", e.nyc)
	e.awaitUnsigned("auto.", e.lon)
}

// geodns gives the ALIAS the same failed nodes as its target, and no others.
func TestBestOfTheFailedNodes(t *testing.T) {
	t.Parallel()
	e := newEstate(t, 1, quickCheck)
	e.addPolicy("live", `TXT "v=steer2; empty=none; check=web"`)
	e.launch()
	e.Members[0].MustRun("drain", "lon")
	e.stop(e.nyc)
	e.awaitUnsigned("live.")
	e.awaitUnsigned("www.", e.nyc)
	e.awaitAll("", e.nyc)
}

// After a typo, the ALIAS goes on following its previous target.
func TestMistypedTarget(t *testing.T) {
	t.Parallel()
	e := newEstate(t, 1, quickCheck)
	e.Clone.Append(fileOf(signed), "shop ALIAS www.lb")
	e.launch()
	primary := e.Members[0]
	awaitShop := func(want ...string) {
		t.Helper()
		e.await(func() error { return expect(primary, "shop."+signed, want...) })
	}
	primary.MustRun("drain", "lon")
	awaitShop(e.nyc)
	e.Clone.Replace(fileOf(signed), "shop ALIAS www.lb", "shop ALIAS wwww.lb")
	e.Push()
	requireText(t, "pull", describeResult(primary.RunWithConfig("pull")), "without the target wwww.lb.example.org.")
	primary.MustRun("zone", "reload", signed, "--force")
	requireText(t, "status", describeResult(primary.Run("status", "-o", "json")), "wwww.lb.example.org. has no A or AAAA records")
	primary.Restart()
	primary.MustRun("undrain", "lon")
	awaitShop(e.lon, e.nyc)
	e.stop(e.nyc)
	awaitShop(e.lon)
}

// A failure that moves no client of an ALIAS gives its secondaries nothing to transfer.
func TestNoVersionWithoutAChange(t *testing.T) {
	t.Parallel()
	const zone = "mail.example"
	e := newEstate(t, 1, quickCheck)
	e.addDomain(zone, "@ 30 A "+e.lon, "@ 30 A "+e.nyc, "imap ALIAS box."+subzone+".")
	e.launch()
	primary := e.Members[0]
	e.await(func() error { return expect(primary, "imap."+zone, e.lon) })
	before := e.listSerials(primary, zone)
	e.stop(e.lon)
	e.awaitUnsigned("app.", e.nyc)
	e.start(e.lon)
	e.awaitUnsigned("", e.lon, e.nyc)
	if after := e.listSerials(primary, zone); !slices.Equal(after, before) {
		t.Errorf("the versions are %v after the failure of a manual failover's choice, want still %v", after, before)
	}
}

// With "alias: in-service", a policy of its own gives an ALIAS no standby of a manual failover.
func TestOwnPolicyOverAManualFailover(t *testing.T) {
	t.Parallel()
	e := newEstate(t, 1, quickCheck)
	e.Clone.Append(fileOf(unsigned), "own ALIAS auto", `own._steer TXT "v=steer2; check=web"`, "top ALIAS own")
	e.launch()
	primary := e.Members[0]
	e.awaitUnsigned("own.", e.lon, e.nyc)
	primary.Replace(fileOf(unsigned), `auto._steer TXT "v=steer2;`, `auto._steer TXT "v=steer2; failover=manual;`)
	primary.MustRun("reload")
	e.awaitUnsigned("own.", e.lon)
	e.awaitUnsigned("top.", e.lon)
	forbid := e.watchVersions(primary, unsigned)
	e.stop(e.lon)
	e.awaitUnsigned("", e.nyc) // the version that would have the standby
	forbid("own.", e.nyc)
	forbid("top.", e.nyc)
	primary.MustRun("failback", "auto."+unsigned, "--to", "nyc")
	e.awaitUnsigned("own.", e.nyc)
}

// A drain that moves a failover needs no --force for the aliases that follow it through another.
func TestDrainOfANestedAlias(t *testing.T) {
	t.Parallel()
	e := newEstate(t, 1, quickCheck)
	e.Clone.Append(fileOf(unsigned), "own ALIAS auto", `own._steer TXT "v=steer2; check=web"`, "top ALIAS own")
	e.launch()
	e.awaitUnsigned("top.", e.lon, e.nyc)
	e.Members[0].MustRun("drain", "lon")
	e.awaitUnsigned("top.", e.nyc)
}

// An ALIAS with its own policy needs with= for the sites of its target's zone, and a drain says so.
func TestDrainReachesAnOwnPolicyInAnotherZone(t *testing.T) {
	t.Parallel()
	e := newEstate(t, 1, quickCheck)
	const zone, other = "shop.example", "blog.example"
	e.addDomain(zone, "@ ALIAS www."+subzone+".", `_steer TXT "v=steer2; check=http; with=`+subzone+`."`)
	e.addDomain(other, "@ ALIAS www."+subzone+".", `_steer TXT "v=steer2; check=http"`)
	e.launch()
	primary := e.Members[0]
	got := primary.MustRun("drain", "lon")
	if strings.Contains(got, " in "+zone) || !strings.Contains(got, " in "+other+". belongs to site lon but is not drained with it") {
		t.Errorf("the drain printed %q, want a note only about %s", got, other)
	}
	e.await(func() error { return expect(primary, zone, e.nyc) })
}
