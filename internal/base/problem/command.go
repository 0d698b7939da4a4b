package problem

import (
	"encoding/json"
	"slices"
	"strings"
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

// Lines returns the problem for a command's output, with the remedy's command on a line of its own.
func (p Problem) Lines() []string {
	step := p.Step()
	if step.Command == "" {
		return []string{p.String()}
	}
	lines := []string{p.Text + "; " + step.Intro + ":", "    " + step.Command}
	if step.Rest != "" {
		lines = append(lines, "  "+step.Rest)
	}
	return lines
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
