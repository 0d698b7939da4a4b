package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
)

// Error is a single problem in a configuration.
type Error struct {
	File string
	// Line and Column are 1-based; columns count characters. Line is 0 if the error has no
	// position, for example when the file does not exist.
	Line, Column int
	// Message describes the problem and its remedy.
	Message string
	// Unusable marks a warning that lets the server start, but with the affected feature disabled.
	Unusable bool
	// SecretFile is the file with a secret whose mode a warning is about. See Config.ExposedSecrets.
	SecretFile string
	// Key is the setting that an entry of Config.Skipped is about.
	Key string
}

// Error returns "file:line:column: message".
func (e Error) Error() string {
	if e.Line == 0 {
		return humanize.Text(e.File + ": " + e.Message)
	}
	return humanize.Text(fmt.Sprintf("%s:%d:%d: %s", e.File, e.Line, e.Column, e.Message))
}

// Errors is the list of problems in a configuration, in file order.
type Errors []Error

// Error returns the errors, one per line.
func (e Errors) Error() string { return strings.Join(lists.Map(e, Error.Error), "\n") }

func (e Errors) sort() {
	slices.SortStableFunc(e, func(a, b Error) int {
		return cmp.Or(cmp.Compare(a.Line, b.Line), cmp.Compare(a.Column, b.Column))
	})
}
