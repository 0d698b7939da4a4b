package humanize

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// Typography describes a character that word processors and web pages substitute for ASCII.
type Typography struct {
	At            int    // byte offset in the text
	Found, Remedy string // for messages
	// Prose is set for a character that is common in text for people, such as a dash.
	Prose bool
}

// FindTypography returns the most suspicious typographic character in text.
func FindTypography(text string) (t Typography, ok bool) {
	// Nearly all text is ASCII, and each search below would decode it again.
	if !strings.ContainsFunc(text, func(r rune) bool { return r >= utf8.RuneSelf }) {
		return t, false
	}
	for _, k := range [...]struct {
		chars, name, remedy string
		prose               bool
	}{
		{"\u201c\u201d\u201e\u201f", "a curly quote", `use straight quotes ("), and only around the whole text`, false},
		{"\u00a0\u2002\u2003\u2007\u2009\u202f\u3000", "a typographic space", "replace it with an ordinary space", false},
		{"\u00ad\u200b\u200e\u200f\u2060\ufeff", "an invisible character", "delete it, or retype the text", false},
		{"\u2018\u2019\u201a\u00ab\u00bb", "a typographic quote", `use straight quotes ("), and only around the whole text`, true},
		{"\u2010\u2011\u2012\u2013\u2014\u2212", "a typographic dash", `replace it with "-"`, true},
		{"\u037e\uff1b", "a look-alike of the semicolon", `replace it with ";"`, true},
	} {
		if at := strings.IndexAny(text, k.chars); at >= 0 {
			r, _ := utf8.DecodeRuneInString(text[at:])
			return Typography{at, fmt.Sprintf("%s (%U)", k.name, r), k.remedy, k.prose}, true
		}
	}
	return t, false
}
