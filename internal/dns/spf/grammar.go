package spf

import (
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"geodns/internal/dns/wire"
)

// This file has the grammar of RFC 7208 12, for text in lower case. A function that returns a remedy returns "" for valid text.

const (
	literal      = `[!-$&-~]`
	transformers = `[0-9]*r?[-.+,/_=]*`
	anyMacro     = `%\{[slodiphvcrt]` + transformers + `\}|%[-%_]`
	// The letters c, r and t are only for the text of an explanation (RFC 7208 7.2).
	nameMacro = `%\{[slodiphv]` + transformers + `\}|%[-%_]`
	topLabel  = `[a-z0-9]*[a-z][a-z0-9]*|[a-z0-9]+-[-a-z0-9]*[a-z0-9]`
)

var (
	modifierName = compile(`[a-z][-a-z0-9_.]*`)
	macroString  = compile(`(` + anyMacro + `|` + literal + `)*`)
	domainSpec   = compile(`(` + nameMacro + `|` + literal + `)*(\.(` + topLabel + `)\.?|` + nameMacro + `)`)
)

// compile returns a test for whole texts. Most commands read no SPF record, so it is compiled on demand.
func compile(pattern string) func(string) bool {
	re := sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^(?:` + pattern + `)$`) })
	return func(text string) bool { return re().MatchString(text) }
}

// parser collects the terms of one record.
type parser struct {
	Record
	hasAll   bool
	redirect string   // the whole term, or ""
	seen     []string // the modifiers that may appear only once
}

func (p *parser) add(word string) {
	var remedy string
	name, value, hasValue := strings.Cut(word, "=")
	switch {
	case strings.ContainsFunc(word, func(r rune) bool { return r < '!' || r > '~' }):
		remedy = "use only plain ASCII characters, and spaces between the terms"
	case hasValue && modifierName(name):
		remedy = p.addModifier(word, name, value)
	default:
		remedy = p.addMechanism(word)
	}
	if remedy == "" {
		return
	}
	if strings.ContainsAny(word, ",;") {
		remedy = "separate the terms with spaces only"
	}
	p.Mistakes = append(p.Mistakes, Mistake{word, remedy})
}

func (p *parser) addModifier(word, name, value string) (remedy string) {
	switch {
	case name != "redirect" && name != "exp":
		if !macroString(value) {
			return "write a percent sign as %%"
		}
		return "" // receivers ignore an unknown modifier (RFC 7208 6)
	case slices.Contains(p.seen, name):
		return "keep only one " + name + "="
	}
	p.seen = append(p.seen, name)
	if remedy = checkDomain(value); remedy == "" && name == "redirect" {
		p.redirect = word
	}
	return remedy
}

func (p *parser) addMechanism(word string) (remedy string) {
	t, spec := Term{Text: word}, word[1:]
	switch word[0] {
	case '+':
	case '-', '~':
		t.Result = Fail
	case '?':
		t.Result = Neutral
	default:
		spec = word
	}
	end := strings.IndexAny(spec+":", ":/")
	if remedy = t.parseMechanism(spec[:end], spec[end:]); remedy != "" || p.hasAll {
		return remedy // no receiver gets beyond all (RFC 7208 5.1)
	}
	p.hasAll = t.Kind == All
	return p.addTerm(t)
}

// addTerm adds a term that receivers can reach.
func (p *parser) addTerm(t Term) (remedy string) {
	if t.Target != nil && !isName(t.Target) {
		if t.Kind == Include || t.Kind == Redirect { // it has no SPF record (RFC 7208 4.3)
			return "use a name whose labels have 1 to 63 characters"
		}
		t.Kind, t.Target = Opaque, nil // receivers differ (RFC 7208 4.8)
	}
	p.Terms = append(p.Terms, t)
	return ""
}

// finish adds the redirect, which applies only if no mechanism matches (RFC 7208 6.1).
func (p *parser) finish() Record {
	if p.redirect == "" || p.hasAll {
		return p.Record
	}
	t := Term{Text: p.redirect}
	t.setTarget(Redirect, strings.TrimPrefix(p.redirect, "redirect="))
	if remedy := p.addTerm(t); remedy != "" {
		p.Mistakes = append(p.Mistakes, Mistake{t.Text, remedy})
	}
	return p.Record
}

// parseMechanism takes a mechanism's name, and all that follows it.
func (t *Term) parseMechanism(name, rest string) (remedy string) {
	switch name {
	case "all":
		t.Kind = All
		if rest != "" {
			return "write nothing after all"
		}
		return ""
	case "ip4", "ip6":
		return t.parseNetwork(name == "ip4", rest)
	case "a":
		return t.parseHosts(A, rest)
	case "mx":
		return t.parseHosts(MX, rest)
	case "include":
		return t.parseTarget(Include, rest)
	case "exists":
		return t.parseTarget(Exists, rest)
	case "ptr":
		if rest == "" {
			return ""
		}
		return t.parseTarget(Opaque, rest)
	}
	return "use ip4:, ip6:, a, mx, include:, exists:, ptr or all, with a space between the terms"
}

func (t *Term) parseNetwork(isIPv4 bool, rest string) (remedy string) {
	text := strings.TrimPrefix(rest, ":")
	network, err := netip.ParsePrefix(text)
	if a, notAddress := netip.ParseAddr(text); notAddress == nil && a.Zone() == "" {
		network, err = a.Prefix(a.BitLen())
	}
	switch {
	case err != nil && isIPv4:
		return "write an address or network such as ip4:192.0.2.0/24"
	case err != nil:
		return "write an address or network such as ip6:2001:db8::/32"
	case network.Addr().Is4() != isIPv4:
		return "use ip4: for IPv4, and ip6: for IPv6"
	}
	t.Kind, t.Net = Network, network.Masked()
	return ""
}

// parseHosts parses what follows a or mx.
func (t *Term) parseHosts(k Kind, rest string) (remedy string) {
	var valid4, valid6 bool
	rest, t.bits6, valid6 = cutLength(rest, "//", 128)
	rest, t.bits4, valid4 = cutLength(rest, "/", 32)
	switch {
	case !valid4 || !valid6 || strings.HasPrefix(rest, "/"):
		return "write prefix lengths as in a/24, a//64 or a/24//64"
	case rest == "":
		t.Kind = k
		return ""
	}
	return t.parseTarget(k, rest)
}

// cutLength removes a final prefix length. Without one, the length is whole.
func cutLength(text, mark string, whole int) (rest string, bits int, valid bool) {
	rest, found := strings.CutSuffix(strings.TrimRight(text, "0123456789"), mark)
	if !found {
		return text, whole, true
	}
	digits := text[len(rest)+len(mark):]
	bits, err := strconv.Atoi(digits)
	return rest, bits, err == nil && bits <= whole && digits == strconv.Itoa(bits)
}

// parseTarget parses a colon and a name.
func (t *Term) parseTarget(k Kind, rest string) (remedy string) {
	name, hasColon := strings.CutPrefix(rest, ":")
	if !hasColon {
		name = ""
	}
	if remedy = checkDomain(name); remedy == "" {
		t.setTarget(k, name)
	}
	return remedy
}

func checkDomain(name string) (remedy string) {
	if domainSpec(name) {
		return ""
	}
	if _, err := netip.ParseAddr(name); err == nil {
		return "use ip4: or ip6: for an address"
	}
	if strings.Contains(name, "%") {
		return "correct the macro, or the end of the name (RFC 7208 7.1)"
	}
	return "give it a full domain name, such as mail.example.org"
}

// setTarget takes a valid domain-spec, in which a backslash is an ordinary character.
func (t *Term) setTarget(k Kind, name string) {
	if k == Opaque || strings.Contains(name, "%") {
		return
	}
	t.Kind = k
	for label := range strings.SplitSeq(strings.TrimSuffix(name, "."), ".") {
		t.Target = append(append(t.Target, byte(min(len(label), maxLabel+1))), label...)
	}
	t.Target = append(t.Target, 0)
}

const maxLabel = 63

// isName reports whether the result of setTarget can be looked up.
func isName(name []byte) bool {
	at := 0
	for name[at] != 0 && name[at] <= maxLabel {
		at += 1 + int(name[at])
	}
	return at == len(name)-1 && len(name) <= wire.MaxName
}
