package prepublish

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"geodns/internal/analyze/offline"
	"geodns/internal/analyze/review"
	"geodns/internal/base/lists"
	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
)

// commit is a change of several zones. Each map has the records of a zone, separated by "|".
type commit struct {
	name, settings string
	before, after  tree // after has only the changed zones; "gone" deletes a file
	// held lists the zones whose files are refused, and faulty those of them that do not merely wait.
	held, faulty string
	// says is part of the first refusal.
	says string
}

const (
	signedParent = "zone: {example: {dnssec: on}}\n"
	updateKey    = "keys: [{name: k, algorithm: hmac-sha256, secret: c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0MTI=}]\n"
	delegation   = "lab NS ns1|lab NS ns2"
	twoNodes     = `n1._node TXT "v=node2; target=web1"|n2._node TXT "v=node2; target=ns1"|www CNAME ns1|`
	borrower     = `www CNAME ns1.example.|www._steer TXT "v=steer2; pool=n1; with=example.; check=none"`
	probe        = `c._check TXT "v=check2; type=tcp; port=80"|`
)

func expand(zones tree) tree {
	files := tree{}
	for zone, records := range zones {
		head := brandHead
		if zone == "example" {
			head = exampleHead + "ns2 A 198.51.100.53\n"
		}
		if records != "gone" {
			files[zone+".zone"] = head + strings.ReplaceAll(records, "|", "\n") + "\n"
		}
	}
	return files
}

func (c *commit) edit(t *testing.T, level string) *edit {
	after := maps.Clone(c.before)
	maps.Copy(after, c.after)
	return &edit{t: t, level: level, database: smallDatabase(t), settings: c.settings, before: expand(c.before), after: expand(after)}
}

// scanAll gives a running server the files after an edit, and returns those that it refuses.
func (e *edit) scanAll(r *rig) (refused []zonedir.Result) {
	for name := range e.before {
		if e.after[name] == "" {
			must(e.t, os.Remove(filepath.Join(r.Settings.Start.Zones, name)))
		}
	}
	for name, text := range e.after {
		if text != e.before[name] {
			tree{name: text}.write(e.t, r.Settings.Start.Zones)
		}
	}
	r.Dir.Quiet = 0
	results, err := r.Dir.Scan(zonedir.ScanOptions{})
	must(e.t, err)
	accepted := lists.Filter(results, func(x zonedir.Result) bool { return !x.Broken() })
	r.Publisher.Publish(lists.Map(accepted, func(x zonedir.Result) publish.Change { return x.Change() }))
	for _, x := range accepted {
		if x.Served != nil {
			x.Served()
		}
	}
	return lists.Filter(results, func(x zonedir.Result) bool { return x.Broken() })
}

func joinZones(names []string) string {
	slices.Sort(names)
	return strings.ReplaceAll(strings.Join(names, " ")+" ", ". ", " ")
}

func zonesOf(results []zonedir.Result) string {
	return strings.TrimSpace(joinZones(lists.Map(results, func(x zonedir.Result) string { return x.Apex.String() })))
}

// run submits the commit as an edit and as a pull, to signed and unsigned zones, and to geodns diff.
func (c *commit) run(t *testing.T) {
	t.Parallel()
	e := c.edit(t, "strict")
	for _, gate := range []publish.Gate{publish.Edited, publish.SameTests} {
		r := e.start(gate == publish.SameTests && c.before["lab.example"]+c.after["lab.example"] == "")
		r.gate = gate
		refused := e.scanAll(r)
		faulty := lists.Filter(refused, func(x zonedir.Result) bool { return x.IsFaulty() })
		if zonesOf(refused) != c.held || zonesOf(faulty) != c.faulty {
			t.Fatalf("gate %d: %q are held and %q faulty, want %q and %q: %v", gate, zonesOf(refused), zonesOf(faulty), c.held, c.faulty,
				lists.Map(refused, func(x zonedir.Result) string { return x.Findings[0].String() }))
		}
		if c.says != "" {
			said := strings.Join(lists.Map(refused, func(x zonedir.Result) string { return x.Findings[len(x.Findings)-1].String() }), "\n")
			if said = strings.ReplaceAll(said, r.Settings.Start.Zones+"/", ""); !strings.Contains(said, c.says) {
				t.Errorf("gate %d: the server says %q, want %q", gate, said, c.says)
			}
		}
	}
	c.compareWithDiff(e)
}

// foretell returns the holds of geodns diff. ok is false if that stops at a syntax error.
func (e *edit) foretell() (holds []review.Hold, ok bool) {
	open := func(files tree) *offline.Version {
		v, err := offline.Source{}.Open(e.install(files), ".")
		must(e.t, err)
		e.t.Cleanup(func() { v.Close() })
		return v
	}
	before, after := open(e.before), open(e.after)
	if after.Broken != nil {
		return nil, false
	}
	holds, err := ForetellHolds(before, after)
	must(e.t, err)
	return holds, true
}

func (c *commit) compareWithDiff(e *edit) {
	holds, ok := e.foretell()
	if !ok {
		return
	}
	if got := strings.TrimSpace(joinZones(lists.Map(holds, func(h review.Hold) string { return h.Zone }))); got != c.held {
		e.t.Errorf("geodns diff foretells holds of %q, want %q: %v", got, c.held, holds)
	}
}

func TestRecordLosesItsTarget(t *testing.T) {
	const web1, web2 = "web1 A 192.0.2.1", "web2 A 192.0.2.1"
	rename := func(name, kept, customer, held string) commit {
		return commit{
			name: name, before: tree{"example": kept + web1, "a": customer}, after: tree{"example": kept + web2}, held: held, faulty: held,
		}
	}
	pool := func(tags string) string { return twoNodes + probe + `www._steer TXT "v=steer2; ` + tags + `"|` }
	for _, c := range []commit{
		rename("a CNAME", "www CNAME web1|", "", "example"),
		rename("a CNAME in capitals", "www CNAME WEB1|", "", "example"),
		rename("a wildcard CNAME", "*.apps CNAME web1|", "", "example"),
		rename("a customer's CNAME", "", "www CNAME web1.example.", "example"),
		rename("a customer's ALIAS", "", "@ ALIAS web1.example.", "example"),
		rename("an ALIAS in the zone", "@ ALIAS web1|", "", "example"),
		rename("a target that keeps a text", "web1 TXT rack7|", "www CNAME web1.example.", "example"),
		rename("an unchecked pool", pool("pool=n1,n2; check=none"), "", "example"),
		rename("a checked pool's last host", pool("pool=n1; check=c"), "", "example"),
		rename("a borrowed node", twoNodes, borrower, "example"),
		rename("a last resort", `app A 192.0.2.9|app._steer TXT "v=steer2; empty=web1; check=none"|`, "", "example"),
		rename("a target that keeps only IPv6", "web1 AAAA 2001:db8::1|", "@ ALIAS web1.example.", "example"),
		rename("another target has IPv4", "web1 AAAA 2001:db8::1|", "@ ALIAS web1.example.|@ ALIAS ns1.example.", ""),
		rename("a sender in SPF", "", `@ TXT "v=spf1 a:web1.example -all"`, "example"),
		rename("one host of a checked pool", pool("pool=n1,n2; check=c"), "", ""),
		rename("a node that no pool uses", twoNodes, "", ""),
		rename("one target of an ALIAS", "", "@ ALIAS web1.example.|@ ALIAS ns1.example.", ""),
		rename("a wildcard takes over", "* A 192.0.2.2|www CNAME web1|", "www CNAME web1.example.", ""),
		rename("a CNAME that was dead", "", "www CNAME web0.example.", ""),
		rename("an ACME challenge", "", "_acme-challenge CNAME web1.example.", ""),
		{
			name: "a target that a grant names", settings: updateKey + "zone: {example: {updates: [{key: k, names: [web1]}]}}\n",
			before: tree{"example": "www CNAME web1|" + web1}, after: tree{"example": "www CNAME web1"},
		},
		{
			name:   "a pool gains a mistyped host",
			before: tree{"example": pool("pool=n2; check=none")}, after: tree{"example": pool("pool=n1,n2; check=none")},
			held: "example", faulty: "example", says: "would leave www.example. without the target web1.example. (see example.zone:11)",
		},
		{
			name:   "a checked pool gains a host that is still to come",
			before: tree{"example": pool("pool=n2; check=c")}, after: tree{"example": pool("pool=n1,n2; check=c")},
		},
		{
			name:   "a borrowed node is mistyped",
			before: tree{"example": twoNodes + web1, "a": borrower},
			after:  tree{"example": strings.Replace(twoNodes, "web1", "wbe1", 1) + web1}, held: "example", faulty: "example",
		},
		{
			name:   "a borrowed node follows a rename",
			before: tree{"example": twoNodes + web1, "a": borrower}, after: tree{"example": strings.Replace(twoNodes, "web1", "web2", 1) + web2},
		},
		{
			name:   "a borrowed node and its borrower change together",
			before: tree{"example": twoNodes + web1, "a": borrower},
			after:  tree{"example": strings.Replace(twoNodes, "web1", "web2", 1) + web2, "a": borrower + "|x TXT y"},
		},
		{
			name:   "a sender in SPF is mistyped",
			before: tree{"example": web1 + `|_spf TXT "v=spf1 a:web1.example"`}, after: tree{"example": web1 + `|_spf TXT "v=spf1 a:wbe1.example"`},
			held: "example", faulty: "example",
		},
		{
			name:   "a domain that names itself in SPF ends its site",
			before: tree{"example": `@ A 192.0.2.1|@ TXT "v=spf1 a:example ip4:192.0.2.25 -all"`},
			after:  tree{"example": `@ TXT "v=spf1 a:example ip4:192.0.2.25 -all"`},
		},
		{
			name:   "a customer mistypes a renamed include",
			before: tree{"example": `_spf TXT "v=spf1 -all"`, "a": `@ TXT "v=spf1 include:_spf.example"`},
			after:  tree{"example": `_spf2 TXT "v=spf1 -all"`, "a": `@ TXT "v=spf1 include:spf2.example"`}, held: "a example", faulty: "a",
		},
		{
			name:   "an include goes beside an old excess of look-ups",
			before: tree{"example": `_spf TXT "v=spf1 ip4:192.0.2.25"`, "a": `@ TXT "v=spf1 include:_spf.example ` + lookups(10) + `"`},
			after:  tree{"example": ""}, held: "example", faulty: "example",
		},
		{
			name:   "a clean-up also renames a host",
			before: tree{"example": web1 + "|" + hosts(1, 30), "a": "@ ALIAS web1.example."}, after: tree{"example": web2},
			held: "example", faulty: "example", says: "; it also would leave a. without the target web1.example. (see a.zone:5)",
		},
		{
			name:   "a target ends IPv6",
			before: tree{"example": web1 + "|web1 AAAA 2001:db8::1", "a": "@ ALIAS web1.example."}, after: tree{"example": web1},
		},
		{
			name:   "a dead sender moves to another SPF record",
			before: tree{"example": `@ TXT "v=spf1 a:old.example -all"`},
			after:  tree{"example": `@ TXT "v=spf1 include:_spf.example -all"|_spf TXT "v=spf1 a:old.example"`},
		},
		{
			name:   "a classless zone loses a PTR record",
			before: tree{"2.0.192.in-addr.arpa": "$GENERATE 1-3 $ CNAME $.low", "low.2.0.192.in-addr.arpa": "1 PTR ns1.example.", "example": ""},
			after:  tree{"low.2.0.192.in-addr.arpa": "2 PTR ns1.example."},
		},
		{
			name:   "many customers",
			before: tree{"example": web1, "a": "@ ALIAS web1.example.", "b": "@ ALIAS web1.example.|www CNAME web1.example.", "c": "@ ALIAS web1.example."},
			after:  tree{"example": web2}, held: "example", faulty: "example",
			says: "would leave 4 names (a., b., www.b. and 1 more) without the target web1.example. (see a.zone:5)",
		},
		{
			name:   "a customer's target is mistyped",
			before: tree{"example": web1 + "|lb CNAME web1", "a": "www CNAME lb.example."}, after: tree{"example": web1 + "|lb CNAME wbe1"},
			held: "example", faulty: "example", says: "the first without the target wbe1.example. (see example.zone:",
		},
		{
			name:   "a DNAME on a customer's way is mistyped",
			before: tree{"example": "www.new A 192.0.2.1", "a": "www CNAME www.old.", "old": "@ DNAME new.example."},
			after:  tree{"old": "@ DNAME nwe.example."}, held: "old", faulty: "old", says: "nwe.example. (see old.zone:5)",
		},
		{
			name:   "a rename that all follow",
			before: tree{"example": web1, "a": "@ ALIAS web1.example.|www CNAME @"},
			after:  tree{"example": web2, "a": "@ ALIAS web2.example.|www CNAME @"},
		},
		{
			name:   "a rename that forgets one customer",
			before: tree{"example": web1, "a": "@ ALIAS web1.example.", "b": "www CNAME web1.example.", "c": ""},
			after:  tree{"example": web2, "a": "@ ALIAS web2.example.", "b": "www CNAME web1.example.|x TXT y", "c": "x TXT y"},
			held:   "a example", faulty: "example",
		},
		{
			name:   "a customer mistypes the new name",
			before: tree{"example": web1, "a": "www CNAME web1.example."}, after: tree{"example": web2, "a": "www CNAME wbe2.example."},
			held: "a example", faulty: "a",
		},
		{
			name:   "a customer mistypes a name beside a harmless edit",
			before: tree{"example": web1, "a": "www CNAME web1.example."}, after: tree{"example": web1 + "|" + web2, "a": "www CNAME wbe2.example."},
			held: "a", faulty: "a",
		},
		{
			name:   "a host that led to another server",
			before: tree{"example": "cdn CNAME cdn.test.", "a": "www CNAME cdn.example."}, after: tree{"example": ""}, held: "example", faulty: "example",
		},
		{
			name:   "a shared key for DKIM",
			before: tree{"example": "k1._domainkey TXT key", "a": "k1._domainkey CNAME k1._domainkey.example."},
			after:  tree{"example": "k2._domainkey TXT key"}, held: "example", faulty: "example",
		},
		{
			name:   "a wildcard is deleted",
			before: tree{"example": "*.apps A 192.0.2.2", "a": "www CNAME a.apps.example."}, after: tree{"example": ""}, held: "example", faulty: "example",
		},
		{
			name:   "a wildcard in the zone is deleted",
			before: tree{"example": "*.apps ALIAS ns1|www CNAME a.b.apps"}, after: tree{"example": "www CNAME a.b.apps"}, held: "example", faulty: "example",
		},
		{
			name:   "an ALIAS to another server is deleted",
			before: tree{"example": "@ ALIAS cdn.test.|www CNAME @"}, after: tree{"example": "www CNAME @"}, held: "example", faulty: "example",
		},
		{
			name:   "a new name blocks a wildcard",
			before: tree{"example": "*.apps A 192.0.2.2", "a": "www CNAME a.apps.example."},
			after:  tree{"example": "*.apps A 192.0.2.2|x.a.apps TXT y"}, held: "example", faulty: "example",
		},
		{
			name:   "a domain keeps only its mail",
			before: tree{"example": "@ MX 10 ns1|@ A 192.0.2.1|www CNAME @"}, after: tree{"example": "@ MX 10 ns1"},
		},
		{
			name:   "a target becomes an ALIAS to another server",
			before: tree{"example": web1, "a": "www CNAME web1.example."}, after: tree{"example": "web1 ALIAS cdn.test."},
		},
		{
			name:   "a target is delegated",
			before: tree{"example": "www.shop A 192.0.2.1|store CNAME www.shop"}, after: tree{"example": "shop NS ns.test.|store CNAME www.shop"},
		},
		{
			name:   "a zone moves in behind a dead CNAME",
			before: tree{"example": "demo CNAME beta.a."}, after: tree{"a": "www A 192.0.2.1"},
		},
		{
			name:   "a new CNAME waits for its target",
			before: tree{"example": ""}, after: tree{"example": "next CNAME web3"},
		},
		{
			name:   "a host is retired with its last customer",
			before: tree{"example": web1, "a": "@ MX 10 web1.example.|www CNAME web1.example.", "b": "", "c": ""},
			after:  tree{"example": "", "a": "gone"}, held: "a example", says: "while the removal of a. is held",
		},
	} {
		t.Run(c.name, c.run)
	}
}

func TestNamesBetweenParentAndChild(t *testing.T) {
	const inParent, inChild, typo = "db.lab A 192.0.2.9", "db A 192.0.2.9", "|bad A 192.0.2.300"
	const private = "zone: {example: {dnssec: on}, lab.example: {query-allow: [10.0.0.0/8]}}\n"
	hide := func(name, kept, child, held string) commit {
		return commit{name: name, before: tree{"example": kept}, after: tree{"lab.example": child}, held: held, faulty: held}
	}
	split := func(name, settings, parent, child, held, faulty string) commit {
		return commit{
			name: name, settings: settings, before: tree{"example": inParent},
			after: tree{"example": parent, "lab.example": child}, held: held, faulty: faulty,
		}
	}
	both := tree{"example": delegation, "lab.example": inChild, "a": "", "b": ""}
	for _, c := range []commit{
		hide("a hidden address", inParent, "x TXT y", "lab.example"),
		hide("hidden mail", "lab MX 10 ns1", "@ A 192.0.2.1", "lab.example"),
		hide("a hidden SPF record", `lab TXT "v=spf1 -all"`, "@ TXT token", "lab.example"),
		hide("a hidden DKIM key", `s1._domainkey.lab TXT "v=DKIM1; p=AAAA"`, "@ A 192.0.2.1", "lab.example"),
		hide("a hidden DMARC policy", `_dmarc.lab TXT "v=DMARC1; p=reject"`, `* TXT "v=spf1 -all"`, "lab.example"),
		hide("a copied DMARC policy", `_dmarc.lab TXT "v=DMARC1; p=reject"`, `_dmarc TXT "v=DMARC1; p=none"`, ""),
		hide("a DKIM key that becomes a CNAME", `s1._domainkey.lab TXT "v=DKIM1; p=AAAA"`, "s1._domainkey CNAME s1.mail.test.", ""),
		hide("a hidden ALIAS", "lab ALIAS ns1", "x TXT y", "lab.example"),
		hide("a hidden CNAME", "www.lab CNAME cdn.test.", "x TXT y", "lab.example"),
		hide("a hidden wildcard", "*.lab A 192.0.2.9", inChild, "lab.example"),
		hide("a hidden delegation", "eu.lab NS ns.test.", inChild, "lab.example"),
		hide("a CNAME's wildcard is hidden", "* A 192.0.2.9|www CNAME www.lab", inChild, "lab.example"),
		hide("a copied address", inParent, inChild, ""),
		hide("an address that becomes a CNAME", inParent, "db CNAME ns1.example.", ""),
		hide("a hidden text", "lab TXT note", inChild, ""),
		hide("an address below an old delegation", "lab NS ns1|old.lab A 192.0.2.9", inChild, ""),
		split("a split", signedParent, delegation, inChild, "", ""),
		split("a split that retires a host", signedParent, delegation, "x TXT y", "", ""),
		split("a split without a delegation", "", "", inChild, "", ""),
		split("a signed split without a delegation", signedParent, "", inChild, "example lab.example", "lab.example"),
		split("a private split without a delegation", private, "", inChild, "", ""),
		split("a typo in the parent", "", delegation+typo, inChild, "example", "example"),
		split("a typo in the signed parent", signedParent, delegation+typo, inChild, "example lab.example", "example"),
		split("a typo in the child", "", delegation, inChild+typo, "example lab.example", "lab.example"),
		split("a record is left behind", "", delegation+"|"+inParent, "x TXT y", "example lab.example", "lab.example"),
		{
			name: "a split that breaks SPF", before: tree{"example": `lab TXT "v=spf1 -all"`},
			after: tree{"example": delegation, "lab.example": `@ TXT "v=spf1 -al"`}, held: "example lab.example", faulty: "lab.example",
		},
		{
			name: "a split that moves an old fault", before: tree{"example": `lab TXT "v=spf1 -al"|lab MX 10 gone.example.`},
			after: tree{"example": delegation, "lab.example": `@ TXT "v=spf1 -al"`},
		},
		{
			name: "a split copies a relative CNAME", before: tree{"example": "www.lab CNAME ns1"},
			after: tree{"example": delegation, "lab.example": "www CNAME ns1"}, held: "example lab.example", faulty: "lab.example",
		},
		{
			name: "a split copies a relative ALIAS", before: tree{"example": "lab ALIAS ns1"},
			after: tree{"example": delegation, "lab.example": "@ ALIAS ns1"}, held: "example lab.example", faulty: "lab.example",
		},
		{
			name: "a split copies dead pointers", before: tree{"example": "lab ALIAS gone|www.lab CNAME gone"},
			after: tree{"example": delegation, "lab.example": "@ ALIAS gone.example.|www CNAME gone.example."},
		},
		{
			name: "a large split has a typo", before: tree{"example": "$GENERATE 1-30 h$.lab A 192.0.2.$"},
			after: tree{"example": delegation, "lab.example": inChild + typo}, held: "example lab.example", faulty: "lab.example",
			says: "; it also hands names to lab.example., while lab.example. is held; first correct lab.example.; then",
		},
		{
			name: "a split forgets the new file", before: tree{"example": inParent}, after: tree{"example": delegation + "|" + inParent},
			held: "example", faulty: "example", says: "lab.example. is delegated to this server, but has no file",
		},
		{
			name: "a CNAME leads to the forgotten file", before: tree{"example": inParent + "|www CNAME db.lab"},
			after: tree{"example": delegation + "|www CNAME db.lab"}, held: "example", faulty: "example",
		},
		{
			name: "an MX record leads to the forgotten file", before: tree{"example": inParent, "a": "@ MX 10 db.lab.example."},
			after: tree{"example": delegation}, held: "example", faulty: "example",
		},
		{name: "a delegation precedes its file", before: tree{"example": ""}, after: tree{"example": delegation}},
		{
			name: "a CNAME's target becomes private", settings: private, before: tree{"example": inParent + "|www CNAME db.lab"},
			after: tree{"example": "www CNAME db.lab", "lab.example": inChild}, held: "example lab.example", faulty: "example",
		},
		{
			name: "a private zone is held beside a CNAME to its names", settings: private, before: tree{"example": inParent, "a": "www CNAME db.lab.example.|@ ALIAS db.lab.example."},
			after: tree{"example": inParent + "|www CNAME db.lab", "lab.example": "x TXT y"}, held: "lab.example", faulty: "lab.example",
		},
		{
			name: "a private zone of new names beside a held parent", settings: private, before: tree{"example": ""},
			after: tree{"example": typo, "lab.example": inChild}, held: "example", faulty: "example",
		},
		{
			name: "a delegation to one of the name servers", before: tree{"example": inParent + "|www CNAME db.lab"},
			after: tree{"example": "lab NS ns2|www CNAME db.lab"},
		},
		{
			name: "a delegation to a catalog's zone", settings: "catalog: {consume: [{zone: catalog.test, primaries: [192.0.2.1]}]}\n",
			before: tree{"example": inParent + "|www CNAME db.lab"}, after: tree{"example": delegation + "|www CNAME db.lab"},
		},
		{
			name: "the public keeps its own view", settings: private, before: tree{"example": inParent + "|www CNAME db.lab"},
			after: tree{"lab.example": inChild},
		},
		{
			name: "the public view is deleted", settings: private, before: tree{"example": inParent + "|www CNAME db.lab", "lab.example": inChild},
			after: tree{"example": "www CNAME db.lab"}, held: "example", faulty: "example", says: "because db.lab.example. is only in a private zone",
		},
		{
			name: "a CNAME gets a private target", settings: private, before: tree{"example": "www CNAME ns1", "lab.example": inChild},
			after: tree{"example": "www CNAME db.lab"},
		},
		{
			name: "a zone of new names lacks its delegation", settings: signedParent, before: tree{"example": ""},
			after: tree{"lab.example": inChild}, held: "lab.example", faulty: "lab.example",
		},
		{name: "a merge", before: both, after: tree{"example": inParent, "lab.example": "gone"}, held: "lab.example"},
		{
			name: "a signed merge", settings: signedParent, before: both, after: tree{"example": inParent, "lab.example": "gone"},
			held: "example lab.example", says: "or apply both changes with geodns zone reload lab.example. --force",
		},
		{
			name: "a record moves up from a zone that stays", before: both,
			after: tree{"example": delegation + "|" + inParent, "lab.example": "x TXT y"}, held: "lab.example", faulty: "lab.example",
		},
		{
			name: "a host is retired with its old copy", before: both.with("example", delegation+"|"+inParent),
			after: tree{"example": delegation, "lab.example": "x TXT y"},
		},
		{
			name: "a customer waits for a merge", settings: signedParent, before: both.with("example", delegation+"|mx1 A 192.0.2.25").with("a", "@ MX 10 mx1.example."),
			after: tree{"example": inParent + "|mx2 A 192.0.2.25", "lab.example": "gone", "a": "@ MX 10 mx2.example."},
			held:  "a example lab.example", says: "a.zone:1:1: this change would leave a. without the target mx2.example., while example. is held",
		},
		{name: "a lost delegation", settings: signedParent, before: both, after: tree{"example": ""}, held: "example", faulty: "example"},
		{name: "a private zone's delegation ends", settings: private, before: both, after: tree{"example": ""}},
	} {
		t.Run(c.name, c.run)
	}
}

func TestLossesUnderWarn(t *testing.T) {
	rename := commit{before: tree{"example": "web1 A 192.0.2.1", "a": "www CNAME web1.example."}, after: tree{"example": "web2 A 192.0.2.1"}}
	e := rename.edit(t, "warn")
	r := e.start(false)
	if refused := e.scanAll(r); refused != nil || r.served() != warned {
		t.Fatalf("%q are held, and the rename is %s, want it served with a warning", zonesOf(refused), r.served())
	}
	e.before, e.after = e.after, e.after.with("a.zone", brandHead+"www CNAME web2.example.\n")
	if refused := e.scanAll(r); refused != nil || r.served() != accepted {
		t.Errorf("after the repair, %q are held, and the problems are %v, want none", zonesOf(refused), r.judge.Problems())
	}

	// The removal is not held, so nothing waits for it.
	merge := commit{
		settings: signedParent, before: tree{"example": delegation, "lab.example": "db A 192.0.2.9", "a": ""},
		after: tree{"example": "db.lab A 192.0.2.9", "lab.example": "gone"},
	}
	e = merge.edit(t, "warn")
	r = e.start(false)
	if refused := e.scanAll(r); refused != nil || r.served() != accepted {
		t.Errorf("%q are held, and the problems are %v, want the merge served without any", zonesOf(refused), r.judge.Problems())
	}
}
