package problem

import (
	"encoding/json"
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

// These begin the later lines of a block.
const (
	commandLine = "\n    "
	restLine    = "\n  "
)

// Block is like String, with the command on a line of its own. It is for the warnings that a command prints.
func (p Problem) Block() string {
	step := p.Step()
	if step.Command == "" {
		return p.String()
	}
	block := humanize.Text(p.Lead()) + commandLine + humanize.Text(step.Command)
	if step.Rest != "" {
		block += restLine + humanize.Text(step.Rest)
	}
	return block
}

// SplitBlock returns the lines of a warning that may be a block. Other line breaks stay, for the printer to replace.
func SplitBlock(warning string) []string {
	head, tail, found := strings.Cut(warning, ":"+commandLine)
	if !found {
		return []string{warning}
	}
	return append([]string{head + ":"}, strings.SplitN(commandLine[1:]+tail, "\n", 2)...)
}

// JoinBlock returns a warning that may be a block as one line, for a log.
func JoinBlock(warning string) string {
	return strings.NewReplacer(":"+commandLine, " ", restLine, stepBreak).Replace(warning)
}

// List is the problems of a status. In its JSON, the lines of a remedy are the parts of a Step.
type List []Problem

// MarshalJSON implements json.Marshaler.
func (l List) MarshalJSON() ([]byte, error) {
	list := slices.Clone([]Problem(l))
	for i, p := range list {
		step := p.Step()
		parts := []string{step.Intro, step.Command, step.Rest}
		for j := range parts {
			parts[j] = strings.ReplaceAll(parts[j], "\n", " ") // a quoted name must not become a command
		}
		list[i].Remedy = strings.TrimRight(strings.Join(parts, "\n"), "\n")
	}
	var out strings.Builder
	e := json.NewEncoder(&out)
	e.SetEscapeHTML(false) // the caller's encoder decides that
	err := e.Encode(list)
	return []byte(out.String()), err
}

// UnmarshalJSON implements json.Unmarshaler.
func (l *List) UnmarshalJSON(data []byte) error {
	var list []Problem
	if err := json.Unmarshal(data, &list); err != nil {
		return err
	}
	for i, p := range list {
		parts := strings.SplitN(p.Remedy, "\n", 3)
		if len(parts) > 1 {
			list[i] = p.Advise(parts[0], parts[1])
		}
		if len(parts) > 2 {
			list[i] = list[i].Then(parts[2])
		}
	}
	*l = list
	return nil
}
