package spf

import (
	"bytes"
	"slices"
	"strings"

	"geodns/internal/base/humanize"
)

// This file finds the typos that are no Mistake, because receivers ignore them without an error.

// FindMistypedTerm returns the first term of an SPF record's text that has an equals sign for the colon of a mechanism, or "".
func FindMistypedTerm(text []byte) string {
	if !Is(text) {
		return ""
	}
	for word := range strings.FieldsSeq(string(text[len(version):])) {
		name, _, isModifier := strings.Cut(strings.ToLower(word), "=")
		if isModifier && slices.Contains([]string{"ip4", "ip6", "a", "mx", "include", "exists", "ptr"}, name) {
			return word
		}
	}
	return ""
}

// HasMistypedVersion reports whether a text would be a valid SPF record, but for one wrong character or swap in its version.
func HasMistypedVersion(text []byte) bool {
	first, terms, _ := bytes.Cut(text, []byte(" "))
	if len(terms) == 0 || len(first) > len(version)+1 || len(first) < len(version)-1 { // most texts should cost no comparison
		return false
	}
	word := strings.ToLower(string(first))
	if strings.Contains(word, version) { // an added character switches a record off on purpose
		return false
	}
	if humanize.Distance(word, version) > 1 {
		return false
	}
	r := parseTerms(terms)
	return r.Terms != nil && r.Mistakes == nil
}
