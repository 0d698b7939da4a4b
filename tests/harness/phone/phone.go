// Package phone judges whether a notification can be read on a phone at night.
package phone

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

const (
	maxWords         = 90
	maxSentenceWords = 30
	// firstLines is how much of a message a locked screen shows.
	firstLines = 4
)

var (
	command     = regexp.MustCompile(`^(\S*/)?geodns [a-z]`)
	sentenceEnd = regexp.MustCompile(`[.?:]( |\n|$)`)
	// Only a server with another than the usual socket needs the flag.
	socketFlag = regexp.MustCompile(` --socket \S+`)
)

// CountWords returns the length of a message from a server with the usual paths.
func CountWords(text string) int { return len(strings.Fields(socketFlag.ReplaceAllString(text, ""))) }

// Commands returns the lines of a message that are commands.
func Commands(text string) []string {
	return slices.DeleteFunc(strings.Split(text, "\n"), func(line string) bool { return !command.MatchString(line) })
}

// Top returns the lines that a reader sees first.
func Top(text string) string {
	lines := strings.Split(text, "\n")
	return strings.Join(lines[:min(len(lines), firstLines)], "\n")
}

// FindFaults returns what makes the plain text of a first message hard to read.
func FindFaults(text string) (faults []string) {
	if n := CountWords(text); n > maxWords {
		faults = append(faults, fmt.Sprintf("it has %d words, want at most %d", n, maxWords))
	}
	if commands := Commands(text); len(commands) > 0 {
		if len(Commands(Top(text))) == 0 {
			faults = append(faults, fmt.Sprintf("its first %d lines have no command, want the first one", firstLines))
		}
		if !strings.Contains(text, ":\n"+strings.Join(commands, "\n")) {
			faults = append(faults, "its commands do not all follow the colon that introduces them")
		}
	}
	var seen []string
	for _, sentence := range sentenceEnd.Split(text, -1) {
		words := CountWords(sentence)
		if words > maxSentenceWords && !command.MatchString(sentence) {
			faults = append(faults, fmt.Sprintf("%q has %d words, want at most %d", sentence, words, maxSentenceWords))
		}
		if words > 2 && slices.Contains(seen, sentence) {
			faults = append(faults, fmt.Sprintf("it says %q twice", sentence))
		}
		seen = append(seen, sentence)
	}
	return faults
}
