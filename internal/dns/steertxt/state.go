package steertxt

import (
	"strings"
	"time"
)

// ParseState parses a _state record. The State is valid only if none of the problems is an error.
func ParseState(text []byte, o Origin) (State, []Problem) {
	p := newParser(state, text, o)
	s := State{Must: p.must, Tags: p.all}
	p.read(s.fields)
	p.stateWhole(&s)
	return s, p.done()
}

// maxCount limits commands= and turns= so that incrementing them cannot overflow.
const maxCount = 1 << 53

func (s *State) fields(w *walker) {
	w.field("drain", func(p *parser, t *Tag) {
		if t.Value != "" {
			p.word(t, "yes")
		}
		s.Drain = true
	}, func() []string { return valueIf(s.Drain, "") })
	timeField(w, "from", &s.From)
	timeField(w, "until", &s.Until)
	yesField(w, "immediate", &s.Immediate)
	nameField(w, "name", &s.Owner)
	textField(w, "token", &s.Token)
	labelField(w, "active", &s.Active, (*parser).step)
	w.field("type", func(p *parser, t *Tag) { s.Types = p.types(t) }, func() []string { return typesText(s.Types) })
	numberField(w, "commands", &s.Commands, 0, maxCount, 0)
	numberField(w, "turns", &s.Turns, 0, maxCount, 0)
	yesField(w, "force", &s.Force)
	textField(w, "by", &s.By)
	timeField(w, "since", &s.Since)
	textField(w, "reason", &s.Reason)
}

func timeField(w *walker, key string, v *time.Time) {
	w.field(key, func(p *parser, t *Tag) { *v = p.time(t) }, func() []string { return valueIf(!v.IsZero(), v.UTC().Format(time.RFC3339)) })
}

// time parses a timestamp (RFC 3339 5.6) without fractional seconds.
func (p *parser) time(t *Tag) time.Time {
	when, err := time.Parse(time.RFC3339, strings.ToUpper(t.Value))
	if err == nil && when.Nanosecond() == 0 && when.UTC().Year() > 0 && when.UTC().Year() < 10000 {
		return when.UTC()
	}
	p.bad(t, t.Key+"="+quote(t.Value)+" is not a valid timestamp", "use RFC 3339 with whole seconds, such as 2026-11-20T14:00:00Z")
	return time.Time{}
}

func (p *parser) stateWhole(s *State) {
	if len(p.all) == 0 || p.errors > 0 {
		return
	}
	for _, key := range []string{"from", "until", "immediate", "name", "token"} {
		if t := p.tag(key); t != nil && !s.Drain {
			p.clash(t.At, key, key+"= requires drain", "add the drain tag, or remove "+key+"=")
		}
	}
	for _, key := range []string{"type", "commands", "turns", "force", "by", "since"} {
		if t := p.tag(key); t != nil && s.Active == "" {
			p.clash(t.At, key, key+"= requires active=", "add active=, or remove "+key+"=")
		}
	}
	if t := p.tag("until"); t != nil && !s.From.IsZero() && !s.Until.After(s.From) {
		p.clash(t.ValueAt, t.Key, "until= must be later than from=", "use a later time")
	}
	if !s.Drain && s.Active == "" {
		p.missingTag(p.all[0].At, "", "the record contains no command", "add a drain or active= tag, or remove the record")
	}
}
