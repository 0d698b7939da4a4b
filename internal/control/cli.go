package control

import (
	"slices"
	"strings"
	"unicode"

	"geodns/internal/base/humanize"
)

// CLI holds the settings needed to build a geodns command line for this server.
type CLI struct {
	Program string `json:"program"`
	Socket  string `json:"socket"` // empty if the --socket flag is not needed
	// Local adds --local, which only the commands that follow the primary have.
	Local bool `json:"-"`
}

// OnPrimary returns the settings for a command that is to run on the primary, whose paths are unknown.
func OnPrimary() CLI { return CLI{Program: "geodns"} }

// CommandOn is like Command, but makes sure that an untrusted subject is not taken for a flag.
func (c CLI) CommandOn(verb, subject string, flags ...string) string {
	if strings.HasPrefix(subject, "-") {
		return c.Command(append(strings.Fields(verb), flags...)...) + " -- " + CLI{Program: subject}.Command()
	}
	return c.Command(slices.Concat(strings.Fields(verb), []string{subject}, flags)...)
}

// Command returns a command line for a POSIX shell. It quotes the arguments, because operators
// paste the line and names may come from an untrusted zone.
func (c CLI) Command(args ...string) string {
	words := append([]string{c.Program}, args...)
	if c.Local {
		words = append(words, "--local")
	}
	if c.Socket != "" {
		words = append(words, "--socket", c.Socket)
	}
	special := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("-_./:", r)
	}
	for i, w := range words {
		if w == "" || strings.ContainsFunc(w, special) {
			words[i] = "'" + strings.ReplaceAll(humanize.Text(w), "'", `'\''`) + "'"
		}
	}
	return strings.Join(words, " ")
}

// IsForOneServer reports whether a result of Command has a flag that ties it to the server that made it.
func IsForOneServer(command string) bool {
	words := strings.Fields(command)
	return slices.Contains(words, "--local") || slices.Contains(words, "--socket")
}
