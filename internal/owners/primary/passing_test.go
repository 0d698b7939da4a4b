package primary

import "testing"

func TestDecidePassing(t *testing.T) {
	const far = 100_000
	names := []string{"ignoreCopy", "passNow", "passByEdit", "askOperator", "neverPass", "warnPassed", "warnUnproven", "warnUnchecked"}
	for _, c := range []struct {
		name  string
		facts copyFacts
		want  verdict
	}{
		{"in sync", copyFacts{newZone: true, newStore: true}, ignoreCopy},
		{"merely behind", copyFacts{lead: -1, dynamic: true}, ignoreCopy},
		{"named only by NS records", copyFacts{lead: 5, fromNS: true, newStore: true}, ignoreCopy},

		{"moved with its serial", copyFacts{origin: foreign, newZone: true, moved: true}, passNow},
		{"the same, dynamic", copyFacts{origin: foreign, newZone: true, moved: true, dynamic: true}, passNow},
		{"the same, strict", copyFacts{origin: foreign, newZone: true, moved: true, fixedSerial: true}, askOperator},
		{"the same, seen late", copyFacts{origin: doubtful, newZone: true, moved: true}, passNow},
		{"the same, strict and seen late", copyFacts{origin: doubtful, newZone: true, fixedSerial: true}, ignoreCopy},
		{"moved with a lower serial", copyFacts{lead: 5, newZone: true, moved: true, dynamic: true}, passByEdit},
		{"moved with a higher serial", copyFacts{lead: -5, origin: foreign, newZone: true, moved: true}, ignoreCopy},

		{"lost store", copyFacts{lead: 5, newStore: true}, passNow},
		{"lost store, passed once", copyFacts{lead: 5, newStore: true, followed: true}, passByEdit},
		{"lost store, strict", copyFacts{lead: 5, newStore: true, fixedSerial: true}, passByEdit},
		{"lost store, dynamic", copyFacts{lead: 5, newStore: true, moved: true, dynamic: true}, askOperator},
		{"lost store, dynamic, equal", copyFacts{origin: foreign, newStore: true, newZone: true, dynamic: true}, askOperator},
		{"lost store, dynamic, newer file", copyFacts{lead: -5, origin: foreign, newStore: true, dynamic: true}, warnPassed},
		{"lost store, seen late", copyFacts{lead: -1, origin: doubtful, newStore: true, moved: true, dynamic: true, alone: true, late: true}, warnPassed},
		{"first run, a provider", copyFacts{lead: -1, origin: doubtful, newStore: true, moved: true, dynamic: true, alone: true}, ignoreCopy},
		{"new fleet, a member is unheard", copyFacts{lead: far, newStore: true, challenged: true}, passNow},

		{"restored or replaced", copyFacts{lead: 5}, passByEdit},
		{"restored, equal", copyFacts{origin: foreign}, askOperator},
		{"restored, other records", copyFacts{origin: doubtful, copiedStore: true, contents: conflicting}, askOperator},
		{"restored, seen too late", copyFacts{lead: -1, origin: doubtful, copiedStore: true, dynamic: true}, warnPassed},
		{"a snapshot, seen too late", copyFacts{lead: -1, origin: doubtful, alone: true, dynamic: true}, warnPassed},
		{"behind after a downgrade", copyFacts{lead: -1, origin: doubtful, alone: true, dynamic: true, contents: compatible}, ignoreCopy},
		{"a snapshot, and no transfer", copyFacts{origin: doubtful, alone: true, dynamic: true}, warnUnproven},
		{"fetched from another secondary", copyFacts{origin: doubtful, alone: true, dynamic: true, contents: compatible}, ignoreCopy},
		{"a provider's address was added", copyFacts{origin: doubtful, alone: true, moved: true, dynamic: true}, ignoreCopy},
		{"fetched from another member", copyFacts{origin: doubtful, dynamic: true}, ignoreCopy},
		{"snapshots of all members", copyFacts{lead: -1, origin: doubtful, dynamic: true, contents: conflicting}, warnPassed},
		{"rebuilt fleet, fetched from a member", copyFacts{origin: doubtful, dynamic: true, missedRebuild: true, contents: compatible}, warnUnchecked},
		{"rebuilt fleet, takeover", copyFacts{lead: -far, origin: doubtful, dynamic: true, missedRebuild: true, inherited: true}, warnUnchecked},
		{"rebuilt fleet, sent from here", copyFacts{dynamic: true, missedRebuild: true}, ignoreCopy},
		{"rebuilt fleet, no updates", copyFacts{origin: doubtful, missedRebuild: true}, ignoreCopy},
		{"restored, dynamic", copyFacts{lead: 5, dynamic: true}, askOperator},
		{"a follower has jumped", copyFacts{lead: 5, dynamic: true, followed: true}, passByEdit},

		{"restored catalog", copyFacts{lead: 5, catalog: true, copiedStore: true, contents: compatible}, passNow},
		{"the same, uncompared", copyFacts{lead: 5, catalog: true, copiedStore: true}, passByEdit},
		{"a catalog that lacks zones", copyFacts{lead: 5, catalog: true, changed: true, contents: conflicting}, passByEdit},
		{"changed catalog", copyFacts{lead: 5, catalog: true, changed: true}, passNow},
		{"catalog, equal", copyFacts{origin: foreign, catalog: true}, passNow},
		{"a former primary's catalog", copyFacts{lead: 5, catalog: true}, passByEdit},
		{"a successor's catalog", copyFacts{lead: far, catalog: true, changed: true, challenged: true}, neverPass},
		{"a member's catalog", copyFacts{lead: 5, catalog: true, member: true}, ignoreCopy},

		{"takeover, fetched from another member", copyFacts{origin: doubtful, inherited: true}, ignoreCopy},
		{"takeover, the lost primary's version", copyFacts{lead: -far, origin: foreign, dynamic: true, inherited: true}, ignoreCopy},
		{"takeover after a restore", copyFacts{lead: -far, origin: foreign, dynamic: true, inherited: true, copiedStore: true}, warnPassed},
		{"the same, a serial that we had", copyFacts{lead: -far, origin: doubtful, dynamic: true, inherited: true, copiedStore: true}, ignoreCopy},
		{"takeover, a provider's serial", copyFacts{lead: far, dynamic: true, inherited: true}, passByEdit},
		{"a member, equal", copyFacts{origin: foreign, member: true, newZone: true}, ignoreCopy},
		{"a member is ahead", copyFacts{lead: 5, member: true, newStore: true, dynamic: true}, passByEdit},
		{"a successor", copyFacts{lead: far, member: true, challenged: true}, neverPass},
		{"a successor's secondary", copyFacts{lead: far, dynamic: true, challenged: true}, neverPass},
		{"too near for a successor", copyFacts{lead: far / 2, challenged: true}, passByEdit},
	} {
		if got := decidePassing(c.facts); got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, names[got], names[c.want])
		}
	}
}
