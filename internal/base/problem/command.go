package problem

import (
	"errors"
	"slices"
	"strings"

	"geodns/internal/base/humanize"
)

// stepBreak separates a command from the rest of a remedy that follows it.
const stepBreak = "; "

// Advise returns p with a remedy that ends in a command. intro leads to the command, as "to put it back, run" does.
// Any condition, and the server on which to run the command, belong in intro.
func (p Problem) Advise(intro, command string) Problem {
	p.Remedy, p.Command = intro+" "+command, command
	return p
}

// Then returns p with a remedy that continues after its command.
func (p Problem) Then(rest string) Problem {
	p.Remedy += stepBreak + rest
	return p
}

// Quote returns p with an error at the end of its text. The error's own remedy, which may have the given command,
// becomes that of p.
func (p Problem) Quote(err error, command string) Problem {
	p.Text += err.Error()
	if e, ok := errors.AsType[humanize.Advised](err); ok && strings.HasSuffix(p.Text, e.Error()) {
		p.Text, p.Remedy, p.Command = strings.TrimSuffix(p.Text, "; "+e.Remedy), e.Remedy, command
	}
	return p
}

// Step is a remedy in the parts that are printed on separate lines. Without a command, Intro is the whole remedy.
type Step struct{ Intro, Command, Rest string }

// Step returns the remedy with its command set apart.
func (p Problem) Step() Step {
	intro, rest, found := strings.Cut(p.Remedy+stepBreak, " "+p.Command+stepBreak)
	if p.Command == "" || !found {
		return Step{Intro: p.Remedy}
	}
	return Step{Intro: intro, Command: p.Command, Rest: strings.TrimSuffix(rest, stepBreak)}
}

// Lead returns the intro, with a colon if a command follows.
func (s Step) Lead() string {
	if s.Command == "" {
		return s.Intro
	}
	return s.Intro + ":"
}

// Lead is like String, but ends before the command, if the remedy has one.
func (p Problem) Lead() string {
	p.Remedy = p.Step().Lead()
	return p.String()
}

// FindStep returns a warning with its command set apart, if that is one of commands.
func FindStep(warning string, commands ...string) Step {
	for _, command := range commands {
		if step := (Problem{Remedy: warning, Command: command}).Step(); step.Command != "" {
			return step
		}
	}
	return Step{Intro: warning}
}

// AppendWarnings adds problems to the warnings of a command's result, and their commands to its commands.
func AppendWarnings(warnings, commands *[]string, list ...Problem) {
	for _, p := range list {
		*warnings = append(*warnings, p.String())
		if command := p.Step().Command; command != "" && !slices.Contains(*commands, command) {
			*commands = append(*commands, command)
		}
	}
}
