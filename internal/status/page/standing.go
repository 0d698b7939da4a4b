package page

import (
	"fmt"
	"strings"

	"geodns/internal/base/humanize"
	"geodns/internal/control"
)

// This file shows the overview's words for the states of the server, its nodes and its names.

// Title begins with the state, because a tab shows only its first letters.
func (v *view) Title() string {
	worst := v.Verdict()
	state := "OK"
	if worst.Level != control.LevelOK {
		state = strings.ToUpper(string(worst.Level)) + ": " + strings.TrimSuffix(worst.Headline, ".")
	}
	return state + " · " + v.Server + " · geodns"
}

// wordOf returns a node's standing, if that says more than its health.
func wordOf(n control.NodeView) string {
	if string(n.Standing) == string(n.Health) || n.Health == control.HealthUnprobed {
		return ""
	}
	return string(n.Standing)
}

// lookOf returns the name of a node's colour and icon.
func lookOf(n control.NodeView) string {
	switch n.Standing {
	case control.StandingBusy, control.StandingFlaky, control.StandingReturning:
		return string(control.LevelWarning)
	default:
		return string(n.Health)
	}
}

// Tally counts the nodes, as in "1 of 3 nodes up, 2 busy".
func (s site) Tally() string {
	up := s.NodesUp
	for _, n := range s.Nodes {
		if n.Health == control.HealthUp && wordOf(n) != "" {
			up--
		}
	}
	text := fmt.Sprintf("%d of %s up", up, humanize.Count(s.NodesAll, "node"))
	for _, g := range groupBy(s.Nodes, wordOf) {
		switch word := wordOf(g[0]); {
		case word == "":
		case len(g) == s.NodesAll:
			return humanize.Count(len(g), "node") + " " + word
		default:
			text += fmt.Sprintf(", %d %s", len(g), word)
		}
	}
	return text
}

// Remark returns a name's state, if the count of its live records does not show it.
func (n nameRow) Remark() control.NameState {
	if n.State == control.NameBusy || n.State == control.NameBroken {
		return n.State
	}
	return ""
}

func responseTime(seconds float64) string { return rate(seconds*1e3) + "\u00a0ms" }
