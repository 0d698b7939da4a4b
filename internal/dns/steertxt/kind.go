package steertxt

import (
	"strings"

	"geodns/internal/base/humanize"
)

// KindOf returns the kind of steering record given by the version tag, ignoring case: "steer" for
// v=steer1, for example. It returns "" for any other text.
func KindOf(text []byte) string {
	key, value, ok := firstTag(text)
	if !ok || !strings.EqualFold(key, "v") {
		return ""
	}
	name := strings.TrimRight(value, "0123456789")
	for _, kind := range [...]string{steer, site, node, check, state, siteMap} {
		if name != value && strings.EqualFold(name, kind) {
			return kind
		}
	}
	return ""
}

// Begins reports whether text, which has no v= tag, begins with a tag that is valid for the given
// record kind.
func Begins(kind string, text []byte) bool {
	key, _, ok := firstTag(text)
	return ok && find(docsOf(kind), strings.ToLower(key)) != nil
}

// Resembles reports whether word is kind, or kind with a typing mistake.
func Resembles(word, kind string) bool { return humanize.Distance(word, kind) <= 1 }

func firstTag(text []byte) (key, value string, ok bool) {
	const most = 80 // octets; enough to recognise any first tag
	first, _, _ := strings.Cut(string(text[:min(len(text), most)]), ";")
	key, value, ok = strings.Cut(first, "=")
	return trim(key), trim(value), ok
}
