package steertxt

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"geodns/internal/base/lists"
	"geodns/internal/dns/wire"
)

// ParseSteer parses a _steer record. The Steer is valid only if none of the problems is an error.
func ParseSteer(text []byte, o Origin) (Steer, []Problem) {
	p := newParser(steer, text, o)
	s := Steer{Version: p.version, Must: p.must, Tags: p.all}
	p.read(s.fields)
	p.slips(func(w *walker) { new(Steer).fields(w) })
	if p.tag("empty") == nil {
		s.Empty = policies[s.Policy].empty
	}
	if s.ByHand && p.tag("failback") == nil {
		s.Failback.Mode = FailbackManual
	}
	s.setDefaults()
	p.steerWhole(&s)
	return s, p.done()
}

// setDefaults applies the defaults of the policy's version. The tags must have been read.
func (s *Steer) setDefaults() {
	d := s.Version.defaults()
	s.BuiltinChecks = d.builtinChecks
	s.Widens = d.widens
	s.MailNeedsType = d.mailNeedsType && s.Types == nil
	s.Backup = cmp.Or(s.Backup, s.defaultBackup())
	if s.Pick != PickRotate {
		s.PickedAnswers = d.pickedAnswers
	}
	if s.TTLHigh == 0 {
		s.MaxTTL = d.maxTTL
	}
}

// AddressAnswers returns the maximum number of addresses in an answer, or 0 for no limit.
func (s *Steer) AddressAnswers() int { return cmp.Or(s.Answers, s.PickedAnswers) }

// AnswerTTL returns an answer's TTL in seconds: the zone's value, unless the policy replaces or caps it.
func (s *Steer) AnswerTTL(zone uint32, unsteady bool) uint32 {
	switch {
	case s.MaxTTL > 0:
		return min(zone, s.MaxTTL)
	case s.TTLHigh == 0:
		return zone
	case unsteady:
		return s.TTLLow
	}
	return s.TTLHigh
}

func (s *Steer) defaultBackup() Backup {
	if !s.Steers(wire.TypeMX) {
		return BackupUnset
	}
	return BackupForwards
}

// noCheck is the value of check= for a policy that is meant to probe nothing.
const noCheck = "none"

// checks parses check=.
func (s *Steer) checks(p *parser, t *Tag) {
	s.Check = p.labels(t, readCheckName)
	if !s.Version.defaults().needsCheck || !slices.Contains(s.Check, noCheck) {
		return
	}
	if len(s.Check) > 1 {
		p.clash(t.ValueAt, t.Key, "check=none cannot be combined with other checks", "remove none, or rename the check")
	}
	s.Check = nil
}

func (s *Steer) checksText() []string {
	if s.Check == nil && s.Version.defaults().needsCheck {
		return []string{noCheck}
	}
	return joined(s.Check)
}

func (s *Steer) fields(w *walker) {
	w.field("type", func(p *parser, t *Tag) { s.Types = p.types(t) }, func() []string { return typesText(s.Types) })
	wordField(w, "policy", &s.Policy, policyWords...)
	labelsField(w, "order", &s.Order, (*parser).step)
	eitherField(w, "failover", &s.ByHand, "auto", "manual")
	w.field("failback", func(p *parser, t *Tag) { s.Failback = p.failback(t) }, s.Failback.value)
	eitherField(w, "lead", &s.LeadSelf, "primary", "self")
	labelField(w, "default", &s.Default, (*parser).label)
	labelField(w, "map", &s.Map, (*parser).label)
	eachField(w, "country", &s.CountryOverrides, (*parser).countryOverride,
		func(c CountryOverride) string { return c.Country + ":" + c.Site })
	w.field("check", s.checks, s.checksText)
	w.field("floor", func(p *parser, t *Tag) { s.Floor = p.floor(t) }, s.Floor.value)
	w.field("empty", func(p *parser, t *Tag) { p.empty(s, t) }, s.emptyText)
	wordField(w, "pick", &s.Pick, pickWords[:]...)
	eachField(w, "weight", &s.Weights, (*parser).weight, func(w Weight) string { return strconv.Itoa(w.Weight) + "@" + w.What })
	numberField(w, "answers", &s.Answers, 1, 65535, 0)
	w.field("backup", func(p *parser, t *Tag) { s.Backup = p.backup(t) }, s.backupText)
	eachField(w, "cname", &s.CNAMEs, (*parser).cname, func(c CNAME) string { return c.Site + ":" + c.Target.String() })
	labelsField(w, "pool", &s.Pool, (*parser).label)
	w.field("ttl", func(p *parser, t *Tag) { s.TTLLow, s.TTLHigh = p.ttl(t) }, s.ttlText)
	durationField(w, "ramp", &s.Ramp, time.Second, day, 0)
	w.field("with", func(p *parser, t *Tag) { s.With = p.zone(t) }, func() []string { return nameValue(s.With) })
}

// Enumeration keywords, indexed by value.
var (
	pickWords   = [...]string{"rotate", "weighted", "sticky"}
	emptyWords  = [...]string{"all", "none", "hold"}
	backupWords = [...]string{"", "forwards", "delivers"}
)

// steered lists the record types that a policy can apply to.
var steered = []wire.Type{wire.TypeA, wire.TypeAAAA, wire.TypeMX, wire.TypeSRV, wire.TypeHTTPS, wire.TypeSVCB}

func (p *parser) types(t *Tag) (out []wire.Type) {
	for _, it := range t.items() {
		i := slices.IndexFunc(steered, func(s wire.Type) bool { return strings.EqualFold(wire.TypeString(s), it.text) })
		switch {
		case i < 0:
			p.fail(it.at, t.Key, quote(it.text)+" is not a type that can be steered", "use A, AAAA, MX or SRV, separated by commas")
		case slices.Contains(out, steered[i]):
			p.twice(it.at, t.Key, wire.TypeString(steered[i])+" appears twice in type=", "remove the duplicate")
		default:
			out = append(out, steered[i])
		}
	}
	return out
}

func (p *parser) failback(t *Tag) Failback {
	switch strings.ToLower(t.Value) {
	case "auto":
		return Failback{}
	case "manual":
		return Failback{Mode: FailbackManual}
	}
	if !digit(t.Value[0]) {
		p.bad(t, "failback="+quote(t.Value)+" is not a valid value", "use auto, manual, or a duration such as 10m")
		return Failback{}
	}
	d, ok := p.duration(t, time.Second, 30*day)
	if !ok {
		return Failback{}
	}
	return Failback{Mode: FailbackAfter, After: d}
}

func (p *parser) backup(t *Tag) Backup {
	word, _ := p.word(t, backupWords[BackupForwards:]...)
	return Backup(max(slices.Index(backupWords[:], word), 0))
}

// backupText formats backup=, omitting the default. An ALIAS takes a policy without its MX type, and so without the tag.
func (s *Steer) backupText() []string {
	if !s.Steers(wire.TypeMX) || s.Backup == s.defaultBackup() || int(s.Backup) >= len(backupWords) {
		return nil
	}
	return valueIf(s.Backup != BackupUnset, backupWords[s.Backup])
}

// pair parses a value of the form LEFT:RIGHT.
func (p *parser) pair(t *Tag, form string) (left, right item, ok bool) {
	i := strings.IndexByte(t.Value, ':')
	if i <= 0 || trim(t.Value[i+1:]) == "" {
		p.bad(t, t.Key+"="+quote(t.Value)+" does not have the form "+form, "use a value such as "+find(docsOf(p.record), t.Key).Example)
		return left, right, false
	}
	rest := t.Value[i+1:]
	at := t.ValueAt
	if !strings.ContainsAny(t.Value[:i], ";%") { // escapes would shift the offset
		at += i + 1 + indent(rest)
	}
	return item{trim(t.Value[:i]), t.ValueAt}, item{trim(rest), at}, true
}

func (p *parser) countryOverride(t *Tag) (c CountryOverride, ok bool) {
	country, site, ok := p.pair(t, "COUNTRY:SITE")
	if !ok {
		return c, false
	}
	code, okCountry := p.country(t.Key, country)
	to, okSite := p.label(t.Key, site)
	ok = okCountry && okSite && p.once(t, code, "country "+code+" is assigned to a site more than once", "keep only one assignment")
	return CountryOverride{code, to}, ok
}

func (p *parser) floor(t *Tag) (f Floor) {
	digits, percent := strings.CutSuffix(t.Value, "%")
	n, err := strconv.ParseUint(trim(digits), 10, 31)
	switch {
	case err != nil:
		p.bad(t, "floor="+quote(t.Value)+" is neither a percentage nor a number", "use a value such as floor=50% or floor=2")
	case n == 0:
		p.bad(t, "floor="+t.Value+" has no effect", "remove floor=, or use 1 or more")
	case percent && n > 100:
		p.bad(t, "floor="+t.Value+" exceeds 100%", "use 1% to 100%")
	case percent:
		f.Percent = int(n)
	case n > 65535:
		p.bad(t, "floor="+t.Value+" exceeds the maximum size of an RRset", "use 65535 or less")
	default:
		f.Count = int(n)
	}
	return f
}

// zone parses a zone name. It is always absolute, because it refers to another zone.
func (p *parser) zone(t *Tag) wire.Domain {
	n, wrong := readName(t.Value, nil)
	switch {
	case wrong != "" || t.Value == "@":
		wrong = cmp.Or(wrong, "@ refers to the current zone")
		p.bad(t, quote(t.Value)+" is not a valid zone name: "+wrong, "use the full name of a zone that is served here")
		return ""
	case wire.EqualFold([]byte(n), p.origin.Apex):
		p.bad(t, "with= refers to the current zone",
			"remove with=, because a zone's own sites, checks and nodes are always looked up first")
		return ""
	}
	return n
}

// empty parses empty=, which sets the answer when no record is live. A hostname that equals a
// keyword needs a trailing dot.
func (p *parser) empty(s *Steer, t *Tag) {
	words := emptyWords[:]
	if i := slices.Index(words, strings.ToLower(t.Value)); i >= 0 {
		s.Empty = Empty(i)
		return
	}
	items := t.items()
	if !looksLikeAddr(items[0].text) {
		if near := Nearest(t.Value, words); near != "" && !strings.HasSuffix(t.Value, ".") {
			p.warn(RuleWord, t, "empty="+quote(t.Value)+" is treated as a hostname", "did you mean "+near+"?")
		}
		n, ok := p.name(t.Key, item{t.Value, t.ValueAt})
		switch {
		case !ok:
		case !isHost(n):
			p.bad(t, "empty="+quote(t.Value)+" is not all, none, hold or a valid hostname",
				"use IP addresses, or a hostname containing only letters, digits, hyphens and underscores")
		default:
			s.Empty, s.EmptyHost = EmptyHost, n
		}
		return
	}
	seen := map[netip.Addr]bool{}
	for _, it := range items {
		a, ok := p.addr(t.Key, it)
		switch {
		case !ok:
		case seen[a]:
			p.twice(it.at, t.Key, a.String()+" appears twice in empty=", "remove the duplicate")
		default:
			seen[a] = true
			s.Empty, s.EmptyAddrs = EmptyAddress, append(s.EmptyAddrs, a)
		}
	}
}

func (p *parser) weight(t *Tag) (w Weight, ok bool) {
	number, what, ok := strings.Cut(t.Value, "@")
	n, err := strconv.ParseUint(trim(number), 10, 16)
	if !ok || err != nil {
		p.bad(t, "weight="+quote(t.Value)+" is not a valid weight",
			"use a number from 0 to 65535 followed by @ and a site, node or address, as in weight=3@lon")
		return w, false
	}
	label, ok := readMember(p, t.Key, item{trim(what), t.ValueAt + len(number) + 1 + indent(what)})
	return Weight{label, int(n)}, ok && p.once(t, label, label+" has two weights", "keep only one")
}

func (p *parser) cname(t *Tag) (c CNAME, ok bool) {
	left, right, ok := p.pair(t, "SITE:NAME")
	if !ok {
		return c, false
	}
	site, okSite := p.label(t.Key, left)
	target, okTarget := p.name(t.Key, right)
	ok = okSite && okTarget &&
		p.once(t, site, "site "+site+" has more than one cname= tag", "keep only one tag: a name can have only one CNAME (RFC 2181 10.1)")
	return CNAME{site, target}, ok
}

func (p *parser) ttl(t *Tag) (low, high uint32) {
	first, second, ok := strings.Cut(t.Value, "-")
	if !ok {
		second = first
	}
	a, errA := strconv.ParseUint(trim(first), 10, 31)
	b, errB := strconv.ParseUint(trim(second), 10, 31)
	switch {
	case errA != nil || errB != nil:
		p.bad(t, "ttl="+quote(t.Value)+" is not a valid TTL range",
			fmt.Sprintf("use seconds without a unit, as in ttl=30-300; the maximum is %d (RFC 2181 8)", uint32(math.MaxInt32)))
	case b == 0:
		p.bad(t, "ttl="+t.Value+" would disable caching", "use 1 or more")
	case a > b:
		p.bad(t, fmt.Sprintf("ttl=%s: the minimum (%d) exceeds the maximum (%d)", t.Value, a, b),
			fmt.Sprintf("put the lower value first: ttl=%d-%d", b, a))
	default:
		return uint32(a), uint32(b)
	}
	return 0, 0
}

func (s *Steer) ttlText() []string {
	text := strconv.FormatUint(uint64(s.TTLHigh), 10)
	if s.TTLLow != s.TTLHigh {
		text = strconv.FormatUint(uint64(s.TTLLow), 10) + "-" + text
	}
	return valueIf(s.TTLHigh > 0, text)
}

// emptyText formats empty=, omitting the policy's default.
func (s *Steer) emptyText() []string {
	switch {
	case s.Empty == EmptyHost:
		return nameValue(s.EmptyHost)
	case s.Empty == EmptyAddress:
		return joined(lists.Strings(s.EmptyAddrs))
	case s.Empty != policies[s.Policy].empty:
		return []string{emptyWords[s.Empty]}
	}
	return nil
}

func (f Floor) value() []string {
	if f.Percent > 0 {
		return []string{strconv.Itoa(f.Percent) + "%"}
	}
	return valueIf(f.Count > 0, strconv.Itoa(f.Count))
}

func (f Failback) value() []string {
	switch f.Mode {
	case FailbackManual:
		return []string{"manual"}
	case FailbackAfter:
		return valueIf(f.After > 0, durationText(f.After))
	}
	return nil
}

func typesText(list []wire.Type) []string { return joined(lists.Map(list, wire.TypeString)) }
