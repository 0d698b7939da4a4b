package check

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"geodns/internal/dns/wire"
)

// This file finds targets that lack their final dot, but exist because a wildcard matches them.

// relativeTarget is a target that was written with several labels, and without a final dot.
type relativeTarget struct {
	rec     recID
	written string
}

// collectRelativeTarget remembers the record that was added last, if it has such a target.
func (c *checker) collectRelativeTarget(rr *wire.RR, lastWord []byte) {
	isDeliberate := bytes.HasSuffix(lastWord, []byte(".@")) || bytes.Contains(lastWord, []byte(`\.`))
	if !endsWithTarget(rr) || isDeliberate {
		return
	}
	if dot := bytes.LastIndexByte(lastWord, '.'); dot > 0 && dot < len(lastWord)-1 {
		c.relativeTargets = append(c.relativeTargets, relativeTarget{recID(len(c.z.records)), string(lastWord)})
	}
}

// checkHiddenDot warns only if the mistake is all but certain, because api.dev beside *.dev is valid.
func (c *checker) checkHiddenDot(t relativeTarget) {
	owner := c.z.rec(t.rec).owner
	if owner == 0 || c.z.nm(owner).hidden || slices.Contains(c.o.Ignore, ruleFinalDot) {
		return
	}
	typ, target := c.readTarget(t.rec)
	k, match := c.z.resolve(target)
	if k != wildcard {
		return
	}
	if _, reported := c.intendedName(target, k); reported && c.z.rec(t.rec).typ != wire.TypeTXT {
		return
	}
	message := fmt.Sprintf("the %s target %s has no trailing dot, so it means %s, which only %s matches",
		typ, t.written, text(target), text(c.z.nameOf(match)))
	remedy := "use " + t.written + ". if you meant that name, or else write the full name"
	top := strings.ToLower(t.written[strings.LastIndexByte(t.written, '.')+1:])
	atApex := string(match.Rel()) == "\x01*"
	switch {
	case atApex && slices.Contains([]string{"com", "net", "org"}, top):
		c.at(ruleFinalDot, t.rec, message, remedy)
	case atApex, topLevel([]byte(top)):
		c.addNote(c.z.pos(t.rec), message, remedy)
	}
}

// readTarget returns the type of a record as it was written, and its target.
func (c *checker) readTarget(r recID) (typ string, target []byte) {
	rr := c.z.rr(r)
	if typ = wire.TypeString(rr.Type); rr.Type == wire.TypeTXT {
		typ = "ALIAS"
	}
	return typ, targetOf(&rr, c.z.apex)
}
