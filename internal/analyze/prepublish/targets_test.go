package prepublish

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"geodns/internal/change/publish"
)

// editHub returns a change of example, to which the zone a may point.
func editHub(name, from, to, customer string, isHeld bool) commit {
	c := commit{name: name, before: tree{"example": from, "a": customer}, after: tree{"example": to}}
	if isHeld {
		c.held = "example"
		c.faulty = "example"
	}
	return c
}

func TestMailRecordLosesItsText(t *testing.T) {
	const wildcard, policy = "* A 192.0.2.1|", `policy TXT "v=DMARC1; p=reject"`
	const dmarc, dkim = "_dmarc CNAME policy.example.", "k1._domainkey CNAME key.example."
	for _, c := range []commit{
		editHub("DMARC", wildcard+policy, wildcard, dmarc, true),
		editHub("DKIM", wildcard+"key TXT p=", wildcard, dkim, true),
		editHub("a key at another server", wildcard+"key CNAME key.test.", wildcard, dkim, true),
		editHub("in the zone", wildcard+dmarc+"|"+policy, wildcard+dmarc, "", true),
		editHub("a wildcard with SPF", wildcard+`* TXT "v=spf1 -all"|`+policy, wildcard+`* TXT "v=spf1 -all"`, dmarc, true),
		editHub("a mistyped target", wildcard+policy+"|"+dmarc, wildcard+policy+"|_dmarc CNAME polcy", "", true),
		editHub("a wildcard takes over", policy, `* TXT "v=DMARC1; p=reject"`, dmarc, false),
		editHub("a dead CNAME is repaired", wildcard+dmarc, wildcard+"_dmarc CNAME good|good TXT p=none", "", false),
		editHub("a dead CNAME gets its target", wildcard, wildcard+policy, dmarc, false),
		editHub("a text no longer blocks a host", wildcard+"web TXT rack7", wildcard, "www CNAME web.example.", false),
	} {
		t.Run(c.name, c.run)
	}
}

func TestHoldGivesLineOfMXRecord(t *testing.T) {
	c := editHub("", "@ MX 10 mx|mx A 192.0.2.25", "@ MX 10 mx", "", true)
	c.says = fmt.Sprint("example.zone:", strings.Count(expand(c.after)["example.zone"], "\n"))
	c.run(t)
}

func TestServiceLosesItsTarget(t *testing.T) {
	const web1, web2 = "web1 A 192.0.2.1", "web2 A 192.0.2.1"
	for _, c := range []commit{
		editHub("HTTPS", web1, web2, "@ HTTPS 1 web1.example.", true),
		editHub("SVCB in the zone", "_dns SVCB 1 web1 alpn=dot|"+web1, "_dns SVCB 1 web1 alpn=dot|web1 TXT gone", "", true),
		editHub("an alias", web1, web2, "@ HTTPS 0 web1.example.", true),
		editHub("an alias of another service record", web1, web2+"|web1 HTTPS 1 web2", "@ HTTPS 0 web1.example.", false),
		editHub("the owner itself", "web1 HTTPS 1 .|"+web1, "web1 HTTPS 1 .", "", false),
		editHub("the owner by its name", "web1 HTTPS 1 web1|"+web1, "web1 HTTPS 1 web1", "", false),
		editHub("a target that was dead", web1, web2, "@ HTTPS 1 web0.example. ipv4hint=192.0.2.1", false),
		editHub("a target that is still to come", "", "@ HTTPS 1 web3", "", false),
	} {
		t.Run(c.name, c.run)
	}
}

func TestServiceGetsMistypedTarget(t *testing.T) {
	const web1, site = "web1 A 192.0.2.1|", "www A 192.0.2.2|"
	add := func(name, record string, isHeld bool) commit {
		return editHub(name, web1+site, web1+site+record, "", isHeld)
	}
	for _, c := range []commit{
		add("a site's first record", "www HTTPS 1 wbe1", true),
		add("a site's alias", "www HTTPS 0 wbe1", true),
		add("a good target", "www HTTPS 1 web1", false),
		add("a target on another server", "www HTTPS 1 cdn.test.", false),
		add("the owner itself", "www HTTPS 1 .", false),
		add("no service", "www HTTPS 0 .", false),
		add("an alias of another service record", "www HTTPS 0 pool|pool HTTPS 1 web1", false),
		add("an IPv4 hint", "www HTTPS 1 web3 ipv4hint=192.0.2.3", false),
		add("an IPv6 hint", "www HTTPS 1 web3 ipv6hint=2001:db8::3", false),
		add("a new name", "new HTTPS 1 web3", false),
		editHub("an edited record", web1+"_dns SVCB 1 web1 alpn=dot", web1+"_dns SVCB 1 wbe1 alpn=dot", "", true),
		editHub("an edited alias", web1+"@ HTTPS 0 web1", web1+"@ HTTPS 0 wbe1", "", true),
		editHub("a service that was dead", "_dns SVCB 1 web2 alpn=dot", "_dns SVCB 1 web3 alpn=dot", "", false),
		{
			name: "a target in another zone", before: tree{"example": web1, "a": site}, after: tree{"a": site + "www HTTPS 1 wbe1.example."},
			held: "a", faulty: "a", says: "would leave www.a. without the target wbe1.example. (see a.zone:",
		},
		{
			name: "a split copies a dead record", before: tree{"example": "lab A 192.0.2.2|lab HTTPS 1 gone"},
			after: tree{"example": delegation, "lab.example": "@ A 192.0.2.2|@ HTTPS 1 gone.example."},
		},
	} {
		t.Run(c.name, c.run)
	}
}

func TestDNAMELosesItsTarget(t *testing.T) {
	const db, mx, old = "db.lon A 192.0.2.1|", "mx.lon A 192.0.2.2|", "old DNAME lon.example.|"
	for _, c := range []commit{
		editHub("a renamed subtree", db, "db.fra A 192.0.2.1", old, true),
		editHub("in the zone", old+db, old+"lon TXT moved", "", true),
		editHub("a CNAME through a DNAME", db+mx, mx, old+"www CNAME db.old", true),
		editHub("a CNAME through another zone's DNAME", old+db+mx, old+mx, "www CNAME db.old.example.", true),
		editHub("a mistyped DNAME below a CNAME", old+db, "old DNAME lno|"+db, "www CNAME db.old.example.", true),
		editHub("one of its names", db+mx, mx, old, false),
		editHub("a DNAME that was dead", "lon TXT note", "", old, false),
		editHub("a subtree that is delegated", db, "lon NS ns.test.", old+"www CNAME db.old", false),
		editHub("a rename that leaves a DNAME", db, "lon DNAME fra|db.fra A 192.0.2.1", old+"www CNAME db.lon.example.", false),
		editHub("a loop", "x DNAME y.a.|"+db, "x DNAME y.a.", "y DNAME x.example.|www CNAME db.y", false),
		{
			name: "a subzone redirects its names", before: tree{"example": "db.lab MX 10 ns1|db.new MX 10 ns1"},
			after: tree{"lab.example": "@ DNAME new.example."},
		},
	} {
		t.Run(c.name, c.run)
	}
}

func TestOnlyPullHoldsNewDomain(t *testing.T) {
	for _, tt := range []struct{ name, records, heldByPull string }{
		{"a mistyped ALIAS", "@ ALIAS wbe.example.", "a"},
		{"a mistyped mail host", "@ MX 10 wbe.example.", "a"},
		{"a missing mail host", "@ MX 10 mail", "a"},
		{"good pointers", "@ ALIAS web.example.|@ MX 10 web.example.", ""},
		{"a dead CNAME", "old CNAME gone.example.", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			c := commit{before: tree{"example": "web A 192.0.2.1"}, after: tree{"a": tt.records}}
			e := c.edit(t, "strict")
			for gate, want := range map[publish.Gate]string{publish.Edited: "", publish.SameTests: tt.heldByPull} {
				r := e.start(false)
				r.gate = gate
				if got := zonesOf(e.scanAll(r)); got != want {
					t.Errorf("gate %d: %q are held, want %q", gate, got, want)
				}
			}
			c.compareWithDiff(e)
		})
	}
}

func TestNewSignedParent(t *testing.T) {
	const signed = "zone: {a: {dnssec: on}}\n"
	add := func(name, settings, records, held string) commit {
		before := tree{"example": "", "shop.eu.a": "www A 192.0.2.1"}
		return commit{name: name, settings: settings, before: before, after: tree{"a": records}, held: held, faulty: held}
	}
	for _, c := range []commit{
		add("no delegation", signed, "", "a"),
		add("a delegation", signed, "shop.eu NS ns1.example.", ""),
		add("a delegation above the child", signed, "eu NS ns.test.", ""),
		add("an unsigned parent", "", "", ""),
		add("a private child", "zone: {a: {dnssec: on}, shop.eu.a: {query-allow: [10.0.0.0/8]}}\n", "", ""),
	} {
		t.Run(c.name, c.run)
	}
}

func TestDiffListsPointersIntoRemovedZone(t *testing.T) {
	c := commit{
		before: tree{"example": "lab NS ns1.lab|ns1.lab A 192.0.2.53|www CNAME db.lab", "lab.example": "db A 192.0.2.9", "a": "www CNAME db.lab.example."},
		after:  tree{"lab.example": "gone", "a": "www CNAME ns1.example."},
	}
	holds, _ := c.edit(t, "strict").foretell()
	if want := "records of www.example. point into the zone"; len(holds) != 1 || !strings.Contains(holds[0].Reason, want) {
		t.Errorf("got the holds %v, want one that says %q", holds, want)
	}
}

func TestDiffOfCommitIsAsStrictAsPull(t *testing.T) {
	c := commit{before: tree{"example": "@ MX 10 mail|mail A 192.0.2.25"}, after: tree{"example": "@ MX 10 mial|mail A 192.0.2.25"}}
	e := c.edit(t, "warn")
	if got := e.byPull(); got != refused {
		t.Fatalf("the pulled commit is %s, want %s", got, refused)
	}
	dir := filepath.Dir(e.install(e.before))
	t.Chdir(dir)
	for _, args := range []string{"init -q", "add .", "-c user.name=a -c user.email=a@example commit -qm first"} {
		must(t, exec.Command("git", strings.Fields(args)...).Run())
	}
	e.after.write(t, filepath.Join(dir, "zones"))
	if got := e.byDiff("HEAD", "."); got != refused {
		t.Errorf("geodns diff foretells that the commit is %s, want %s", got, refused)
	}
}
