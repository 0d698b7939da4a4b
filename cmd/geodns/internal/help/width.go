package help

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/term"
)

// maxHelpWidth keeps the flags' descriptions about as wide as the text above them.
const maxHelpWidth = 96

// FitWidth wraps the help of all commands. It is only for terminals, because grep and scripts expect one line for each flag.
func FitWidth(root *cobra.Command, width int) {
	width = min(width, maxHelpWidth)
	template := strings.NewReplacer(
		".FlagUsages ", fmt.Sprintf(".FlagUsagesWrapped %d ", width),
		"for more information about a command", "for details",
	)
	root.SetUsageTemplate(template.Replace(root.UsageTemplate()))
	printHelp := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		cmd.Short = wrapProse(cmd.Short, width)
		cmd.Long = wrapProse(cmd.Long, width)
		for _, sub := range cmd.Commands() {
			indent := "  " + strings.Repeat(" ", sub.NamePadding()) + " "
			sub.Short = strings.Join(term.BreakLines(sub.Short, width-len(indent)), "\n"+indent)
		}
		printHelp(cmd, args)
	})
}

// wrapProse refills the paragraphs that are too wide. Indented lines stay whole, because people copy them.
func wrapProse(text string, width int) string {
	unindentedLines := regexp.MustCompile(`(?m)^\S.*(\n\S.*)*`)
	isTooWide := func(line string) bool { return len(line) > width }
	return unindentedLines.ReplaceAllStringFunc(text, func(paragraph string) string {
		if !slices.ContainsFunc(strings.Split(paragraph, "\n"), isTooWide) {
			return paragraph
		}
		return strings.Join(term.BreakLines(strings.ReplaceAll(paragraph, "\n", " "), width), "\n")
	})
}
