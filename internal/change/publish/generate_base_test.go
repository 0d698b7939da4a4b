package publish

import (
	"testing"

	"geodns/internal/dns/zone"
)

// A zone may be recompiled for another reason while a version that keeps its rules is being signed.
func TestKeptRulesLoseTheirBase(t *testing.T) {
	s := newServer(t)
	s.put(zoneOf(t, "z.example.", twoSites))
	z := s.served("z.example.").Zone
	next, changes, err := Advance(z, &zone.Changeset{})
	d := &draft{apex: z.Domain(), cur: z, zone: next}
	if err != nil || !s.Programs.keepRules(d, changes) || s.Programs.lostBase(d) {
		t.Fatalf("a new serial does not keep the served rules: %v", err)
	}
	s.Programs.SetRankings(s.Programs.Rankings())
	if !s.Programs.lostBase(d) {
		t.Error("the version still counts as a revision after its base was compiled again")
	}
}
