package help

import (
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
)

// guess holds the words of a failed command line. Their order is ignored, since tools disagree about it.
type guess struct {
	failed *cobra.Command
	words  map[string]bool
}

// matchRank is how well a guess fits a command or a lead. Only the best matches are shown.
type matchRank int

const (
	unmatched matchRank = iota
	byNoun              // "nodes"
	byVerb              // "disable node", or a subcommand without its parent
	byCommand           // "node drain"
	byPair              // "config test", "reload zone"
)

func newGuess(failed *cobra.Command, args []string) guess {
	g := guess{failed: failed, words: map[string]bool{}}
	for _, word := range listPath(failed) {
		g.addWord(word)
	}
	for _, arg := range args {
		for _, word := range splitWords(arg) {
			g.addWord(word)
		}
	}
	return g
}

// splitWords takes apart commands such as "list-zones", "zonestatus" and "checkconf". Paths and domains stay whole.
func splitWords(arg string) []string {
	arg, _, _ = strings.Cut(strings.ToLower(arg), "=")
	if strings.ContainsAny(arg, "./") {
		return []string{arg}
	}
	attachedNoun := regexp.MustCompile(`^(zone|config)|(zones?|conf|config)$`)
	apart := attachedNoun.ReplaceAllString(arg, "-$0-")
	return append(strings.FieldsFunc(apart, func(r rune) bool { return r == '-' || r == '_' }), arg)
}

func (g guess) addWord(word string) {
	isFileName := cli.HasYAMLSuffix(word) || strings.HasSuffix(word, ".zone")
	if !isFileName && regexp.MustCompile(`^([\w-]+\.)+[a-z]+\.?$`).MatchString(word) {
		word = anyDomain
	}
	if _, err := netip.ParseAddr(word); err == nil {
		word = anyAddress
	}
	g.words[word] = true
}

func (g guess) has(word string) bool { return g.words[word] || g.words[word+"s"] }

func (g guess) hasOneOf(words string) bool { return slices.ContainsFunc(strings.Fields(words), g.has) }

// suggest returns the hints for the best matches, if they have at least the given rank.
func (g guess) suggest(least matchRank) []string {
	if len(listPath(g.failed)) > 1 { // two correct words leave no doubt about the command
		return nil
	}
	root := g.failed.Root()
	hints := map[matchRank][]string{}
	add := func(rank matchRank, hint string) { hints[rank] = lists.AppendNew(hints[rank], hint) }
	for _, l := range Leads {
		add(g.rankLead(l), describeLead(root, l))
	}
	for _, top := range listSubcommands(root) {
		for _, cmd := range append(listSubcommands(top), top) {
			add(g.rankCommand(cmd), describeCommand(cmd))
		}
	}
	for rank := byPair; rank >= least; rank-- {
		if hints[rank] != nil {
			return hints[rank]
		}
	}
	return nil
}

func (g guess) rankLead(l lead) matchRank {
	hasVerb := g.hasOneOf(l.verbs)
	hasNoun := g.hasOneOf(l.nouns)
	switch {
	case hasVerb && hasNoun:
		return byPair
	case hasVerb && l.nouns == "":
		return byVerb
	case hasNoun && l.verbs == "":
		return byNoun
	}
	return unmatched
}

func (g guess) rankCommand(cmd *cobra.Command) matchRank {
	parent := cmd.Parent()
	switch {
	case cmd == g.failed || !g.has(cmd.Name()):
		return unmatched
	case cmd.HasAvailableSubCommands():
		return byNoun
	case parent.HasParent() && g.has(parent.Name()):
		return byPair
	case parent.Name() == "demo": // its "start" and "stop" are never meant
		return unmatched
	case parent.HasParent(), !g.words[cmd.Name()]: // "logs" need not mean "log"
		return byVerb
	}
	return byCommand
}

// correctCommand returns the subcommand that word misspells, or "". A word with a meaning of its own is no typo.
func correctCommand(parent *cobra.Command, word string) string {
	g := newGuess(parent.Root(), []string{word})
	near := slices.DeleteFunc(parent.SuggestionsFor(word), func(name string) bool {
		isMostlyDifferent := humanize.Distance(name, word) > len(word)/2
		return isMostlyDifferent && !strings.HasPrefix(name, strings.ToLower(word))
	})
	if len(near) == 0 || g.hasOneOf(showVerbs+" "+editVerbs) || g.suggest(byNoun) != nil {
		return ""
	}
	return slices.MinFunc(near, func(a, b string) int { return humanize.Distance(a, word) - humanize.Distance(b, word) })
}

func describeLead(root *cobra.Command, l lead) string {
	if l.Purpose != "" {
		return formatHint(l.Purpose, l.Command)
	}
	cmd, _, _ := root.Find(strings.Fields(l.Command)[1:]) // a test finds each of them
	return describeCommand(cmd)
}

func describeCommand(cmd *cobra.Command) string {
	if cmd.HasAvailableSubCommands() {
		return formatHint(cmd.Short, cmd.CommandPath()+" --help")
	}
	return formatHint(cmd.Short, cmd.Parent().CommandPath()+" "+cmd.Use)
}

// listPath returns the words that select cmd, without "geodns".
func listPath(cmd *cobra.Command) []string { return strings.Fields(cmd.CommandPath())[1:] }

func listSubcommands(parent *cobra.Command) []*cobra.Command {
	return slices.DeleteFunc(slices.Clone(parent.Commands()), func(cmd *cobra.Command) bool { return !cmd.IsAvailableCommand() })
}
