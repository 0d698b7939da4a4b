package overview

import (
	"cmp"
	"fmt"
	"strings"

	"geodns/internal/control"
)

// sentences joins the sentences that are not empty.
func sentences(list ...string) string {
	return strings.Join(where(list, func(text string) bool { return text != "" }), " ")
}

// join lists up to three distinct items in prose: "a and b", or "a, b and 5 more".
func join[T any](items []T) string {
	switch words := distinct(items); len(words) {
	case 0, 1, 2:
		return strings.Join(words, " and ")
	case 3:
		return fmt.Sprintf("%s, %s and %s", words[0], words[1], words[2])
	default:
		return fmt.Sprintf("%s, %s and %d more", words[0], words[1], len(words)-2)
	}
}

func distinct[T any](items []T) (words []string) {
	seen := map[string]bool{}
	for _, x := range items {
		if w := fmt.Sprint(x); !seen[w] {
			words, seen[w] = append(words, w), true
		}
	}
	return words
}

// clause lists items, followed by the singular or plural form of a verb.
func clause[T any](items []T, singular, plural string) string {
	if len(distinct(items)) == 1 {
		return join(items) + " " + singular
	}
	return join(items) + " " + plural
}

// because appends a reason, if there is one.
func because(text, reason string) string {
	if reason == "" {
		return text
	}
	return text + ": " + reason
}

// short removes the trailing dot from any name but the root.
func short(name string) string { return cmp.Or(strings.TrimSuffix(name, "."), name) }

// draftAdvice is the advice of an incident while its answers can still change.
type draftAdvice struct{ Users, Done, Todo control.Advice }

func (b *draftAdvice) list() []control.Advice { return []control.Advice{b.Users, b.Done, b.Todo} }

func users(short, long string) control.Advice {
	return control.Advice{Question: control.UsersQuestion, Short: short, Long: long}
}

func done(short, long string) control.Advice {
	return control.Advice{Question: control.DoneQuestion, Short: short, Long: long}
}

func todo(short, long string, commands ...string) control.Advice {
	return control.Advice{Question: control.TodoQuestion, Short: short, Long: long, Commands: commands}
}

// todoOnServer is like todo, for words that say where to run the commands.
func todoOnServer(short, long string, commands ...string) control.Advice {
	fix := todo(short, long, commands...)
	fix.NamesServer = true
	return fix
}

// leadIn turns the words before a command into a sentence that ends in a colon.
func leadIn(words string) string { return strings.TrimSuffix(sentence(words), ".") + ":" }

// sentence keeps the case of a leading name, such as etcd or a key, and does not double the dot of a zone's name.
func sentence(text string) string {
	if text == "" {
		return ""
	}
	if word, _, _ := strings.Cut(text, " "); !strings.Contains(word, ".") && !strings.HasPrefix(word, "etcd") {
		text = strings.ToUpper(text[:1]) + text[1:]
	}
	return strings.TrimSuffix(text, ".") + "."
}
