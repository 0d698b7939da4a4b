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
)

const referenceIntro = `# Commands and flags

` + "`geodns COMMAND --help` and `man geodns`" + ` add details and examples. The default configuration is %s.
Exit codes: %d success, %d failure, %d invalid command line, %d invalid configuration.

## Shared flags

`

// TestReference checks that docs/reference.md matches the commands.
func TestReference(t *testing.T) {
	const page = "../../docs/reference.md"
	want := reference(newRoot())
	if os.Getenv("GEODNS_TEST_WRITE") != "" {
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
	fmt.Fprintf(&b, referenceIntro, defaultConfig, exitOK, exitFailure, exitUsage, exitConfig)
	for _, name := range slices.Sorted(maps.Keys(shared)) {
		b.WriteString(shared[name])
	}
	firstUse := map[string]string{}
	for _, c := range commands {
		var also []string
		title, own := strings.TrimPrefix(c.CommandPath(), "geodns "), ""
		for _, f := range visibleFlags(c) {
			switch item := flagItem(f); {
			case firstUse[item] != "":
				own += fmt.Sprintf("- `--%s`: see %s\n", f.Name, firstUse[item])
			case item != shared[f.Name]:
				own, firstUse[item] = own+item, title
			case f.Shorthand != "":
				also = append(also, "-"+f.Shorthand)
			default:
				also = append(also, "--"+f.Name)
			}
		}
		fmt.Fprintf(&b, "\n## %s\n\n", title)
		if _, arguments, ok := strings.Cut(c.Use, " "); ok {
			fmt.Fprintf(&b, "`%s`: ", arguments)
		}
		b.WriteString(markdownEscaped(c.Short) + ".")
		if also != nil {
			fmt.Fprintf(&b, " Takes `%s`.", strings.Join(also, " "))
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
	name, usage := describeFlag(f)
	usage = strings.TrimPrefix(strings.TrimSuffix(usage, " (default: "+defaultConfig+")"), "the ")
	usage = strings.TrimPrefix(usage, "output ") // the flag's name has that word
	return "- `" + name + "`: " + markdownEscaped(usage) + "\n"
}

func markdownEscaped(s string) string { return strings.NewReplacer("*", `\*`, "<", `\<`).Replace(s) }
