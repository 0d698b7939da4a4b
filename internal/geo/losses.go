package geo

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"geodns/internal/base/riskychange"
)

// lossShownFor ends the warning about a loss that is in use. It was probably intended, since it has not been undone.
const lossShownFor = time.Hour

// Sizes returns what the shrink limit measures in the sources of a Table.
func Sizes(sources []Info) (list []riskychange.Size) {
	for _, s := range sources {
		if s.File != "" {
			list = append(list, sizeOf(s.File, s.Networks))
		}
	}
	return list
}

func sizeOf(file string, networks int) riskychange.Size {
	return riskychange.Size{Name: file, Unit: "networks", Count: networks, RefusedFrom: riskychange.Strict}
}

// canHold reports whether a policy refuses a file that loses too many networks.
func canHold(p riskychange.Policy) bool { return p.ShrinkLimit > 0 && p.Refuses(riskychange.Strict) }

// loss is a file that has lost more networks than the shrink limit allows.
type loss struct {
	riskychange.Loss
	// held is true if the file's previous content stays in use.
	held bool
	at   time.Time
	// force is the command that accepts the loss.
	force string
}

func (l loss) applies(now time.Time) bool { return l.held || now.Sub(l.at) < lossShownFor }

func (l loss) warning(c copies) Error {
	if l.held {
		deadline := ""
		if _, ok := c.find(l.Name); !ok {
			deadline = " before the next restart (the server has no copy of that data)"
		}
		return Error{File: l.Name, Message: fmt.Sprintf("the file has lost %s, so its previous data stays in use; "+
			"restore the file%s, or accept it with %s", l.Loss, deadline, l.force)}
	}
	return Error{File: l.Name, Message: fmt.Sprintf("the file has lost %s, so their clients may have moved to other sites; "+
		"restore the file, or end this warning with %s", l.Loss, l.force)}
}

// guard applies the shrink limit to the files of a TableKeeper, whose lock protects it.
type guard struct {
	policy riskychange.Policy
	// inUse has the number of networks in the accepted content of each file.
	inUse  map[string]int
	losses []loss // replaced, never changed, because readers share it
}

// accepts reports whether a file's new content may replace the one in use.
func (g *guard) accepts(file string, networks int) bool {
	had := g.inUse[file]
	same := func(l loss) bool { return l.Name == file }
	if i := slices.IndexFunc(g.losses, same); i >= 0 && g.losses[i].applies(time.Now()) {
		if l := g.losses[i]; !l.held && networks == l.Count {
			return true // the same loss, which is in use already
		}
		had = max(had, g.losses[i].Had) // a partial repair does not end the warning
	}
	var c riskychange.Change
	c.Before.Sizes = []riskychange.Size{sizeOf(file, had)}
	c.After.Sizes = []riskychange.Size{sizeOf(file, networks)}
	decision := riskychange.Decide(c, g.policy)
	g.losses = slices.DeleteFunc(slices.Clone(g.losses), same)
	for _, l := range decision.Losses {
		g.losses = append(g.losses, loss{Loss: l, held: decision.Refused, at: time.Now(), force: g.policy.ForceHere()})
	}
	if decision.Refused {
		return false
	}
	g.inUse[file] = networks
	return true
}

// warn records a loss that cannot be held, because the previous data is gone.
func (g *guard) warn(file string, had, networks int) {
	l := riskychange.Loss{Size: sizeOf(file, networks), Had: had}
	g.losses = append(slices.Clone(g.losses), loss{Loss: l, at: time.Now(), force: g.policy.ForceHere()})
}

// setPolicy ends the losses that a new policy allows, and returns the held files, which must be read again.
func (g *guard) setPolicy(p riskychange.Policy) (held []string) {
	if p == g.policy {
		return nil
	}
	g.policy = p
	for _, l := range g.losses {
		if l.held {
			held = append(held, l.Name)
		}
	}
	g.losses = slices.DeleteFunc(slices.Clone(g.losses), func(l loss) bool { return !riskychange.Shrinks(l.Had, l.Count, p.ShrinkLimit) })
	return held
}

// keepOnly forgets the files whose previous content is gone.
func (g *guard) keepOnly(files []string) {
	maps.DeleteFunc(g.inUse, func(file string, _ int) bool { return !slices.Contains(files, file) })
	g.losses = slices.DeleteFunc(slices.Clone(g.losses), func(l loss) bool { return !slices.Contains(files, l.Name) })
}

// HasLosses reports whether a file has exceeded the shrink limit, so that another policy may change something.
func (k *TableKeeper) HasLosses() bool { return len(k.last.Load().losses) > 0 }

// Losses returns a warning for each file that has exceeded the shrink limit, and has not been repaired.
func (k *TableKeeper) Losses(now time.Time) (list []Error) {
	for _, l := range k.last.Load().losses {
		if l.applies(now) {
			list = append(list, l.warning(k.copies))
		}
	}
	return list
}
