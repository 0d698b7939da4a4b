package config

import (
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"geodns/internal/base/humanize"
)

var quotedOrComment = regexp.MustCompile(`"(\\.|[^"\\])*"|'[^']*'|(^|[ \t])#.*`)

// findTypography reports characters such as the no-break space outside quotes and comments. YAML reads them as letters.
func findTypography(file, text string) (found Errors) {
	for n, line := range strings.Split(text, "\n") {
		if utf8.RuneCountInString(line) == len(line) {
			continue
		}
		bare := quotedOrComment.ReplaceAllStringFunc(line, func(s string) string { return strings.Repeat(" ", len(s)) })
		if t, ok := humanize.FindTypography(bare); ok && !t.Prose && len(found) < humanize.MaxListed {
			column := utf8.RuneCountInString(line[:t.At]) + 1
			found = append(found, Error{File: file, Line: n + 1, Column: column, Message: "found " + t.Found + "; " + t.Remedy})
		}
	}
	return found
}

// reportTypography puts such characters in the place of the errors on their lines. In a valid file, they are warnings.
func reportTypography(r *reader) {
	if len(r.errs) == 0 {
		r.warnings = append(r.warnings, r.typography...)
		return
	}
	for _, cause := range r.typography {
		r.errs = append(slices.DeleteFunc(r.errs, func(e Error) bool { return e.Line == cause.Line }), cause)
	}
}
