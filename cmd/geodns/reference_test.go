package main

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/help"
	"geodns/tests/harness/suite"
)

const referenceIntro = `# Commands and flags

Read this page when you need to look up a command or a flag. For details and examples, run ` + "`geodns COMMAND --help` or `man geodns`" + `.
Commands read %s unless you name another configuration.

The exit code is %d for success, %d for a failure, %d for an invalid command line, and %d for an invalid configuration.

## Shared flags

Several commands have these flags. Each command's section names the shared flags that the command accepts.

`

// TestReference checks that docs/reference.md matches the commands.
func TestReference(t *testing.T) {
	const page = "../../docs/reference.md"
	want := reference(newRoot())
	if suite.Writes() {
		if err := os.WriteFile(page, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(page); string(got) != want {
		t.Errorf("docs/reference.md differs from the commands (%v); run make generate", err)
	}
}

func reference(root *cobra.Command) string {
	var b strings.Builder
	commands := runnableBelow(root)
	shared := sharedFlags(commands)
	fmt.Fprintf(&b, referenceIntro, cli.DefaultConfig, cli.ExitOK, cli.ExitFailure, cli.ExitUsage, cli.ExitConfig)
	for _, name := range slices.Sorted(maps.Keys(shared)) {
		b.WriteString(shared[name])
	}
	for _, c := range commands {
		var also []string
		var own string
		title := strings.TrimPrefix(c.CommandPath(), "geodns ")
		for _, f := range visibleFlags(c) {
			switch item := flagItem(f); {
			case item != shared[f.Name]:
				own += item
			case f.Shorthand != "":
				also = append(also, "-"+f.Shorthand)
			default:
				also = append(also, "--"+f.Name)
			}
		}
		fmt.Fprintf(&b, "\n## %s\n\n", title)
		if _, arguments, ok := strings.Cut(c.Use, " "); ok {
			fmt.Fprintf(&b, "`geodns %s %s`: ", title, arguments)
		}
		b.WriteString(markdownEscaped(c.Short) + ".")
		if also != nil {
			fmt.Fprintf(&b, " Shared flags: `%s`.", strings.Join(also, "`, `"))
		}
		b.WriteString("\n")
		if own != "" {
			b.WriteString("\n" + own)
		}
	}
	return b.String()
}

// runnableBelow returns the commands below parent, without those that only group others.
func runnableBelow(parent *cobra.Command) (list []*cobra.Command) {
	for _, c := range parent.Commands() {
		if c.IsAvailableCommand() && (!c.HasSubCommands() || c.HasAvailableLocalFlags()) {
			list = append(list, c)
		}
		list = append(list, runnableBelow(c)...)
	}
	return list
}

func visibleFlags(c *cobra.Command) (list []*pflag.Flag) {
	c.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			list = append(list, f)
		}
	})
	return list
}

// sharedFlags maps a flag's name to its most frequent description, if at least three commands have it.
func sharedFlags(commands []*cobra.Command) map[string]string {
	shared, uses := map[string]string{}, map[string]int{}
	for _, c := range commands {
		for _, f := range visibleFlags(c) {
			item := flagItem(f)
			uses[item]++
			if uses[item] >= 3 && uses[item] > uses[shared[f.Name]] {
				shared[f.Name] = item
			}
		}
	}
	return shared
}

func flagItem(f *pflag.Flag) string {
	name, usage := help.DescribeFlag(f)
	usage = strings.TrimPrefix(strings.TrimSuffix(usage, " (default: "+cli.DefaultConfig+")"), "the ")
	usage = strings.TrimPrefix(usage, "output ") // the flag's name has that word
	return "- `" + name + "`: " + markdownEscaped(usage) + "\n"
}

func markdownEscaped(s string) string { return strings.NewReplacer("*", `\*`, "<", `\<`).Replace(s) }
