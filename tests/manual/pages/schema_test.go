package pages

import (
	"testing"

	"geodns/tests/harness/terminal"
)

// geodns init writes the schema that its configuration names, and keeps one that is already there.
func TestInitSchema(t *testing.T) {
	term := terminal.WithBinary(t, target)()
	const named = `a/$(sed -n '1s/^# yaml-language-server: $schema=//p' a/geodns.yaml)`
	for _, initA := range []string{"bin/geodns init --dir a", "bin/geodns init --dir a --server ns1=192.0.2.53@fra"} {
		term.Expect(initA+" > /dev/null && bin/geodns schema | cmp - "+named+" && grep -c '\"title\"' "+named+" && rm -r a", "1")
		term.Expect("mkdir a; echo mine > a/geodns.schema.json; "+initA+" > /dev/null && cat "+named+" && rm -r a", "mine")
	}
}
