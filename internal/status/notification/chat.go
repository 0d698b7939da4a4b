package notification

import (
	"fmt"
	"net/netip"
	"regexp"
	"strings"
)

// This file keeps a text from mentioning anybody in a chat, and its commands from changing on their way to a shell.

const (
	// specialInCode lists what a chat reads even in a code span. Slack and Mattermost expand <!channel> there, and
	// Mattermost would show &lt; as it is.
	specialInCode = "`<"
	// specialInText adds the markup of a text that is in no code span.
	specialInText = specialInCode + `*~[\`
)

// formatForChat makes each line a code span, the only way to disable markup in both Slack and Mattermost.
// The label stays in front of the first span.
func (m *message) formatForChat() string {
	start := m.label() + " "
	rest := strings.TrimPrefix(strings.Join(m.listInertLines(specialInCode), "`\n`"), start)
	return start + "`" + rest + "`"
}

// listInertLines is like lines, but mentions nobody, and has commands without the special characters.
func (m *message) listInertLines(special string) []string {
	lines := m.spellLines(func(command string) string { return respell(command, special) })
	for i := range lines {
		lines[i] = disarm(lines[i])
	}
	return lines
}

// respell returns a command that has the same arguments as a result of control.CLI.Command, but prints the special
// characters from their codes. Such a result has them only in single quotes.
func respell(command, special string) string {
	pairs := []string{`'\''`, `'"'"'`}
	for _, c := range special {
		pairs = append(pairs, string(c), fmt.Sprintf(`'"$(printf '\%03o')"'`, c))
	}
	return strings.NewReplacer(pairs...).Replace(command)
}

var (
	// atWord matches an @ with the character before it, if that could end a user name, and with the word after it.
	atWord = regexp.MustCompile(`([[:alnum:]]?)@([\pL\pN_.:-]+)`)
	// everybody matches the words that some chats take for a mention even in the middle of an address.
	everybody = regexp.MustCompile(`^(?i:all|channel|everyone|here)`)
	// entity matches what a chat may replace with a character.
	entity = regexp.MustCompile(`&(#|amp|gt|lt|\w+;)`)
	// lookAlikes has no quote, because that would change the arguments of a command within a sentence.
	lookAlikes = strings.NewReplacer("<", "\u2039", "`", "\u2018")
)

// disarm splits mentions and entities with two single quotes, which a shell drops both inside and outside such quotes.
func disarm(text string) string {
	text = atWord.ReplaceAllStringFunc(text, func(match string) string {
		before, word, _ := strings.Cut(match, "@")
		isLogin := before != "" && !everybody.MatchString(word)
		if isLogin || isNumericAddress(word) {
			return match
		}
		return before + "@''" + word
	})
	return lookAlikes.Replace(entity.ReplaceAllString(text, "&''$1"))
}

// isNumericAddress reports whether a word is an IP address that does not begin like a user's name.
func isNumericAddress(word string) bool {
	_, err := netip.ParseAddr(strings.TrimSuffix(word, "."))
	return err == nil && word[0] >= '0' && word[0] <= '9'
}
