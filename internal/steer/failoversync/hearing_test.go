package failoversync

import "testing"

func TestLeads(t *testing.T) {
	type share struct{ heard, sites int }
	var (
		unlisted = []share{{0, 0}, {1, 1}}
		few      = []share{{1, 3}, {1, 4}, {1, 5}, {2, 5}}
		half     = []share{{1, 2}, {2, 4}}
		most     = []share{{2, 2}, {2, 3}, {3, 3}, {3, 4}, {4, 4}, {3, 5}, {4, 5}, {5, 5}}
	)
	misses := Hearing{MissesPrimary: true}
	outside := Hearing{MissesPrimary: true, OutsidePrimary: true}
	for _, c := range []struct {
		name   string
		inputs Inputs
		// The server leads if it is alone or unlisted, and if it hears few, half or most of the sites.
		alone, few, half, most bool
	}{
		{"primary", Inputs{Link: Primary}, true, false, true, true},
		{"no published decision", Inputs{Link: Unpublished, Hearing: outside}, true, false, true, true},
		{"starting", Inputs{Link: Connecting, Hearing: misses, LeadSelf: true}, false, false, false, false},
		{"connected", Inputs{Link: Connected, LeadSelf: true}, false, false, false, false},
		{"connected, but the fleet misses the primary", Inputs{Link: Connected, Hearing: misses, LeadSelf: true}, false, false, false, true},
		{"connected to an outside primary", Inputs{Link: Connected, Hearing: outside}, false, false, false, false},
		{"lost", Inputs{Link: Lost, Hearing: misses}, false, false, false, true},
		{"lost, but the fleet hears the primary", Inputs{Link: Lost}, false, false, false, true},
		{"lost, with an earlier drain", Inputs{Link: Lost, Hearing: misses, DrainedEarlier: true}, false, false, false, false},
		{"lost with lead=self", Inputs{Link: Lost, Hearing: misses, LeadSelf: true}, true, false, true, true},
		{"lost outside primary", Inputs{Link: Lost, Hearing: outside}, false, false, false, false},
		{"lost outside primary with lead=self", Inputs{Link: Lost, Hearing: outside, LeadSelf: true}, true, false, true, true},
		{"writer on the primary", Inputs{Link: Primary, Writer: true}, true, true, true, true},
		{"writer, connected", Inputs{Link: Connected, Hearing: misses, Writer: true}, false, false, false, false},
		{"writer, lost", Inputs{Link: Lost, Hearing: misses, Writer: true}, true, true, true, true},
	} {
		check := func(shares []share, want bool) {
			for _, s := range shares {
				o := c.inputs
				o.Hearing.Heard = s.heard
				o.Hearing.Sites = s.sites
				if got := o.Leads(); got != want {
					t.Errorf("%s, hearing %d of %d sites: Leads() = %t, want %t", c.name, s.heard, s.sites, got, want)
				}
			}
		}
		check(unlisted, c.alone)
		check(few, c.few)
		check(half, c.half)
		check(most, c.most)
	}
}
