package overview

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"geodns/internal/base/plain"
	"geodns/internal/control"
)

// clock puts times into words.
type clock struct{ Now time.Time }

// format formats a time for a sentence.
func (ck *clock) format(t time.Time) string { return ck.timeOfDay(t) + " UTC" }

// timeOfDay formats a time in UTC, with more precision the closer it is.
func (ck *clock) timeOfDay(t time.Time) string {
	switch d := t.Sub(ck.Now).Abs(); {
	case d < 10*time.Minute:
		return t.UTC().Format(time.TimeOnly)
	case d < 12*time.Hour:
		return t.UTC().Format("15:04")
	}
	return t.UTC().Format("2 Jan 15:04")
}

// deadline is like format, but rounds up.
func (ck *clock) deadline(t time.Time) string { return ck.format(ck.roundUp(t)) }

func (ck *clock) roundUp(t time.Time) time.Time {
	if t.Sub(ck.Now).Abs() < 10*time.Minute-time.Second {
		return t.Add(time.Second - 1).Truncate(time.Second)
	}
	return t.Add(time.Minute - 1).Truncate(time.Minute)
}

// sentences joins the sentences that are not empty.
func sentences(list ...string) string {
	return strings.Join(where(list, func(text string) bool { return text != "" }), " ")
}

// since returns a sentence about the start of an incident, or "" if the time is unknown.
func (ck *clock) since(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return fmt.Sprintf("Since %s, for %s. ", ck.format(t), plain.Span(ck.Now.Sub(t)))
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

// briefing is the advice of an incident while its answers can still change.
type briefing struct{ Users, Done, Todo control.Advice }

func (b *briefing) list() []control.Advice { return []control.Advice{b.Users, b.Done, b.Todo} }

func users(short, long string) control.Advice {
	return control.Advice{Question: control.UsersQuestion, Short: short, Long: long}
}

func done(short, long string) control.Advice {
	return control.Advice{Question: control.DoneQuestion, Short: short, Long: long}
}

func todo(short, long string, commands ...string) control.Advice {
	return control.Advice{Question: control.TodoQuestion, Short: short, Long: long, Commands: commands}
}
