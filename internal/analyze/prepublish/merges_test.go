package prepublish

import "testing"

// The confirmation of the removal must not bring a surprise, or leave the parent held with its old delegation.
func TestMergeIsJudgedWhole(t *testing.T) {
	const hosts, merged = "db A 192.0.2.9|mx A 192.0.2.25|", "db.lab A 192.0.2.9|mx.lab A 192.0.2.25|"
	const nested = "eu NS ns1.example.|eu NS ns2.example."
	before := tree{"example": delegation, "lab.example": hosts, "a": "", "b": ""}
	merge := func(name string, before tree, parent, faulty, says string) commit {
		return commit{
			name: name, settings: signedParent, before: before, after: tree{"example": parent, "lab.example": "gone"},
			held: "example lab.example", faulty: faulty, says: says,
		}
	}
	withMail := before.with("a", "@ MX 10 mx.lab.example.")
	withNested := before.with("lab.example", hosts+nested).with("eu.lab.example", "@ A 192.0.2.4")
	for _, c := range []commit{
		merge("a customer's mail host moves up", withMail, merged, "", "or apply both changes"),
		merge("a customer's mail host is forgotten", withMail, "db.lab A 192.0.2.9", "example", "would leave a. without the target mx.lab.example."),
		merge("accepting the loss needs both commands", withMail, "db.lab A 192.0.2.9", "example", "and then confirm the removal of lab.example. at once"),
		merge("the parent's CNAME loses its target", before.with("example", delegation+"|www CNAME db.lab"), "www CNAME db.lab", "example", "www.example."),
		merge("a copied CNAME lacks its target", before.with("lab.example", hosts+"www CNAME db"), "www.lab CNAME db.lab", "example", "www.lab.example."),
		merge("a dead CNAME is copied", before.with("lab.example", hosts+"www CNAME old"), merged+"www.lab CNAME old.lab", "", "or apply both changes"),
		merge("a dead CNAME stays dead", before.with("a", "www CNAME old.lab.example."), merged, "", "or apply both changes"),
		merge("a nested delegation moves up", withNested, merged+"eu.lab NS ns1|eu.lab NS ns2", "", "or apply both changes"),
		merge("a nested delegation is forgotten", withNested, merged, "example", "add NS records for eu.lab.example. to example."),
	} {
		t.Run(c.name, c.run)
	}
}

func TestSubzoneMovesInWithoutTarget(t *testing.T) {
	const outside = "lab NS ns.test.|"
	moveIn := func(name, kept, customer, child, held string) commit {
		return commit{
			name: name, before: tree{"example": outside + kept, "a": customer},
			after: tree{"example": delegation + "|" + kept, "lab.example": child}, held: held, faulty: held,
		}
	}
	const both = "example lab.example"
	for _, c := range []commit{
		moveIn("the parent's mail host", "shop MX 10 mx.lab", "", "@ A 192.0.2.1", both),
		moveIn("a customer's mail host", "", "@ MX 10 mx.lab.example.", "@ A 192.0.2.1", both),
		moveIn("an SPF record", "", `@ TXT "v=spf1 include:_spf.lab.example -all"`, "@ A 192.0.2.1", both),
		moveIn("the targets move in too", "shop MX 10 mx.lab", `@ TXT "v=spf1 include:_spf.lab.example -all"`, `mx A 192.0.2.25|_spf TXT "v=spf1 -all"`, ""),
		{
			name: "a customer's edit beside a refused subzone", before: tree{"example": outside, "a": "@ MX 10 mx.lab.example.|@ A 192.0.2.1"},
			after: tree{"lab.example": "mx A 192.0.2.25|x A 192.0.2.999", "a": "@ MX 10 mx.lab.example.|@ A 192.0.2.2"},
			held:  "lab.example", faulty: "lab.example",
		},
		moveIn("a CNAME that may have been dead", "www CNAME old.lab", "", "@ A 192.0.2.1", ""),
	} {
		t.Run(c.name, c.run)
	}
}
