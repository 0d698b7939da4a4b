package geo

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
)

// Error describes a problem in a geolocation file.
type Error struct {
	File string
	// Line and Column start at 1, and columns count characters. Line is 0 if the error concerns the
	// whole file.
	Line, Column int
	// Message explains what is wrong and how to fix it.
	Message string
}

// Error returns "file:line:column: message".
func (e Error) Error() string {
	if e.Line == 0 {
		return e.File + ": " + e.Message
	}
	return fmt.Sprintf("%s:%d:%d: %s", e.File, e.Line, e.Column, e.Message)
}

// Errors lists up to 100 problems in a file, in line order.
type Errors []Error

// maxErrors limits the errors collected per file.
const maxErrors = 100

// Error returns the errors, one per line.
func (e Errors) Error() string { return strings.Join(lists.Map(e, Error.Error), "\n") }

// maxQuote is the maximum length in bytes of a value quoted in a message.
const maxQuote = 64

// clip shortens and sanitises a value for display.
func clip(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return utf8.RuneError
	}, humanize.Clip(s, maxQuote, "..."))
}
