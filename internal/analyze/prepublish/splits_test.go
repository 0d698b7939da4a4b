package prepublish

import "testing"

func TestShrinkLimitSparesRecordsThatMoveToSubzone(t *testing.T) {
	const inParent, inChild = "$GENERATE 1-30 h$.lab A 192.0.2.$", "$GENERATE 1-30 h$ A 192.0.2.$"
	const private = "zone: {lab.example: {query-allow: [10.0.0.0/8]}}\n"
	split := func(name, settings, parent, child, held, faulty, says string) commit {
		return commit{
			name: name, settings: settings, before: tree{"example": inParent},
			after: tree{"example": parent, "lab.example": child}, held: held, faulty: faulty, says: says,
		}
	}
	for _, c := range []commit{
		split("a split", "", delegation, inChild, "", "", ""),
		split("a signed split", signedParent, delegation, inChild, "", "", ""),
		split("a split that retires a few hosts", "", delegation, "$GENERATE 1-25 h$ A 192.0.2.$", "", "", ""),
		split("a subzone that lacks most hosts", "", delegation, "$GENERATE 1-5 h$ A 192.0.2.$", "example lab.example", "", "would remove 25 of 35 records"),
		split("a subzone with a syntax error", "", delegation, inChild+"|bad A 192.0.2.300", "example lab.example", "lab.example", ""),
		split("a subzone that is held", "", delegation, inChild+"|h1 MX 10 gone", "example lab.example", "lab.example", "first correct lab.example."),
		split("a private subzone", private, "", inChild, "example", "", "would remove 30 of 35 records"),
		{name: "the subzone has arrived first", before: tree{"example": inParent, "lab.example": inChild}, after: tree{"example": delegation}},
		{name: "the delegation has arrived first", before: tree{"example": delegation + "|" + inParent, "lab.example": inChild}, after: tree{"example": delegation}},
		{
			name: "a split of ALIASes", before: tree{"example": "$GENERATE 1-30 h$.lab ALIAS www.example."},
			after: tree{"example": delegation, "lab.example": "$GENERATE 1-30 h$ ALIAS www.example."},
		},
		{
			name: "the count leaves out what is added", before: tree{"example": inParent}, after: tree{"example": "x TXT y|y TXT z"},
			held: "example", says: "would remove 30 of 35 records (more than 50 percent), at h1.lab.example., h10.lab.example., h11.lab.example. and 27 more",
		},
	} {
		t.Run(c.name, c.run)
	}
}
