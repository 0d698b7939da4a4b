package steertxt

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"geodns/internal/base/lists"
	"geodns/internal/dns/wire"
)

// Limits for probe timing.
const (
	minEvery   = 200 * time.Millisecond
	minTimeout = 10 * time.Millisecond
	maxTurns   = 100 // limit for fall= and rise=
)

// ParseCheck parses a _check record. The Check is valid only if none of the problems is an error.
func ParseCheck(text []byte, o Origin) (Check, []Problem) {
	p := newParser(check, text, o)
	c := Check{Version: p.version, Must: p.must, Tags: p.all}
	blank := func(w *walker) { (&Check{Version: c.Version, Type: c.Type}).fields(w) }
	if !p.checkType(&c) {
		p.slips(blank)
		return c, p.done()
	}
	p.dropInapplicableTags(c.Type)
	c.setDefaults(o)
	p.read(c.fields)
	p.slips(blank)
	p.checkWhole(&c)
	c.qualify(o)
	c.setBehaviour()
	return c, p.done()
}

// checkType parses type=, which determines the other tags that are allowed.
func (p *parser) checkType(c *Check) bool {
	t := p.tag("type")
	if t == nil {
		return false
	}
	w, ok := p.word(t, typeNames()...)
	c.Type, p.probeType = CheckType(w), CheckType(w)
	return ok
}

// tag returns the first usable tag with the given key, or nil.
func (p *parser) tag(key string) *Tag {
	for i := range p.tags {
		if p.tags[i].Key == key {
			return &p.tags[i]
		}
	}
	return nil
}

// dropInapplicableTags reports and removes tags that do not apply to the check type.
func (p *parser) dropInapplicableTags(ct CheckType) {
	p.tags = slices.DeleteFunc(p.tags, func(t Tag) bool {
		types := typesWith(t.Key)
		mayRedirectToTLS := t.Key == "verify" && ct == CheckHTTP && p.version.defaults().comparesNodes // see validateVerify
		if types == nil || slices.Contains(types, ct) || mayRedirectToTLS {
			return false
		}
		names := lists.Map(types, func(t CheckType) string { return string(t) })
		p.clash(t.At, t.Key, t.Key+"= does not apply to type="+string(ct), "remove the tag, which is valid only for "+strings.Join(names, ", "))
		return true
	})
}

// setDefaults applies the type's defaults, except those that depend on other tags.
func (c *Check) setDefaults(o Origin) {
	standard := c.timing()
	c.Every = standard.every
	c.Fall = standard.fall
	c.Rise = standard.rise
	switch c.Type {
	case CheckHTTP, CheckHTTPS:
		c.Path = "/"
		c.Method = "GET"
		c.Status = []StatusRange{{200, 299}}
		if c.Type == CheckHTTPS {
			c.TLS = TLSYes
		}
	case CheckDNS:
		c.Name, _ = finish(nil, o.Apex)
		c.QType = wire.TypeSOA
	}
}

// qualify resolves single-label names in answer= against the apex. Longer names are treated as
// absolute even without a trailing dot.
func (c *Check) qualify(o Origin) {
	switch c.QType {
	case wire.TypeNS, wire.TypeCNAME, wire.TypePTR, wire.TypeMX, wire.TypeSRV, wire.TypeDNAME:
	default:
		return
	}
	apex := wire.NameString(o.Apex)
	for i, a := range c.Answers {
		at := strings.LastIndexByte(a, ' ') + 1
		switch label := a[at:]; {
		case label == "@":
			c.Answers[i] = a[:at] + apex
		case label != "" && !strings.Contains(label, "."):
			c.Answers[i] = a + "." + strings.TrimPrefix(apex, ".")
		}
	}
}

// defaultPort returns the default port of the check, or 0 if its type has none.
func defaultPort(c *Check) uint16 {
	p := c.Type.protocol()
	if c.TLS == TLSYes {
		return p.securePort
	}
	return p.port
}

// tlsWords are the values of tls=, by TLSMode.
var tlsWords = []string{"no", "yes", "starttls"}

func (c *Check) fields(w *walker) {
	tls := tlsWords
	switch {
	case c.Type == CheckHTTPS:
		tls = nil // https always uses TLS
	case !c.Type.protocol().startsTLS():
		tls = tlsWords[:2]
	}
	standard := c.timing()
	w.field("type", nil, func() []string { return valueIf(c.Type != "", string(c.Type)) })
	numberField(w, "port", &c.Port, 1, 65535, defaultPort(c))
	durationField(w, "every", &c.Every, minEvery, day, standard.every)
	durationField(w, "timeout", &c.Timeout, minTimeout, day, c.defaultTimeout())
	numberField(w, "fall", &c.Fall, 1, maxTurns, standard.fall)
	numberField(w, "rise", &c.Rise, 1, maxTurns, standard.rise)
	yesField(w, "hold", &c.Hold)
	w.field("path", func(p *parser, t *Tag) { c.Path = p.path(t) }, func() []string { return valueIf(c.Path != "" && c.Path != "/", c.Path) })
	hostField(w, "host", &c.Host, "")
	w.field(
		"method", func(p *parser, t *Tag) { c.Method, _ = p.word(t, "GET", "HEAD") },
		func() []string { return valueIf(c.Method == "HEAD", c.Method) },
	)
	w.field("status", func(p *parser, t *Tag) { c.Status = p.status(t) }, c.statusText)
	textField(w, "body", &c.Body)
	w.field("header", c.header, func() []string { return c.Headers })
	yesField(w, "http2", &c.HTTP2)
	wordField(w, "tls", &c.TLS, tls...)
	hostField(w, "sni", &c.SNI, c.Host)
	yesField(w, "verify", &c.Verify)
	w.field("cert-days", c.certDays, func() []string { return valueIf(c.CertDays > 0 || c.IgnoresExpiry, strconv.Itoa(c.CertDays)) })
	w.field("send", c.send, func() []string { return valueIf(c.Send != "", c.Send) })
	textField(w, "expect", &c.Expect)
	hostField(w, "helo", &c.Helo, "")
	yesField(w, "mail", &c.Mail)
	nameField(w, "name", &c.Name)
	w.field(
		"qtype", func(p *parser, t *Tag) { c.QType = p.qtype(t) },
		func() []string { return valueIf(c.QType != 0 && c.QType != wire.TypeSOA, typeText(c.QType)) },
	)
	w.field("rcode", func(p *parser, t *Tag) { c.Rcode = p.rcode(t) }, c.rcodeText)
	w.field("answer", c.answer, func() []string { return c.Answers })
	eitherField(w, "transport", &c.TCP, "udp", "tcp")
	w.field("use", func(p *parser, t *Tag) { c.Use = p.use(t) }, func() []string { return valueIf(c.Use != "", c.Use) })
	wordField(w, "role", &c.Role, "any", "writable", "replica")
	durationField(w, "lag", &c.Lag, time.Second, day, 0)
	textField(w, "service", &c.Service)
	w.field("flaky", func(p *parser, t *Tag) { c.Flaky = p.flaky(t) }, func() []string { return valueIf(c.Flaky != c.defaultFlaky(), c.Flaky.String()) })
	w.field("vote", func(p *parser, t *Tag) { c.NoVote = !p.yes(t) }, func() []string { return valueIf(c.NoVote, "no") })
}

// certDays parses cert-days=. 0 is allowed where it differs from the default.
func (c *Check) certDays(p *parser, t *Tag) {
	least := uint64(1)
	if c.Version.defaults().demotesExpired {
		least = 0
	}
	if n, ok := p.number(t, least, 3650); ok {
		c.CertDays = int(n)
		c.IgnoresExpiry = n == 0
	}
}

// ExpectsRedirect reports whether status= accepts a redirect, but no page that it could lead to.
func (c *Check) ExpectsRedirect() bool {
	accepts := func(low, high int) bool {
		return slices.ContainsFunc(c.Status, func(r StatusRange) bool { return r.Low <= high && low <= r.High })
	}
	return accepts(300, 399) && !accepts(200, 299)
}

func (c *Check) answer(p *parser, t *Tag) {
	if a, ok := p.text255(t); ok && p.once(t, a, "answer="+quote(a)+" appears twice", "remove the duplicate") {
		c.Answers = append(c.Answers, a)
	}
}

// path parses a request target in origin form (RFC 9112 3.2.1).
func (p *parser) path(t *Tag) string {
	switch {
	case t.Value[0] != '/':
		p.bad(t, "path="+quote(t.Value)+" does not begin with /", "specify only the path, without a scheme or host")
	case strings.ContainsFunc(t.Value, func(r rune) bool { return r <= ' ' || r >= 0x7f || r == '#' }):
		p.bad(t, "path="+quote(t.Value)+" contains a character that is not allowed in a URL path",
			"percent-encode spaces and non-ASCII characters (such as %20), and remove any # fragment")
	case len(t.Value) > 1024:
		p.bad(t, fmt.Sprintf("path= is too long (%d bytes)", len(t.Value)), "shorten it to at most 1024 bytes")
	}
	return t.Value
}

func (p *parser) status(t *Tag) (out []StatusRange) {
	for _, it := range t.items() {
		low, high, ok := strings.Cut(it.text, "-")
		if !ok {
			high = low
		}
		r := StatusRange{code(low), code(high)}
		switch {
		case r.Low == 0 || r.High == 0:
			p.fail(it.at, t.Key, quote(it.text)+" is not a valid HTTP status code",
				"use a code from 100 to 599, or a range, as in status=200-299,404")
		case r.Low > r.High:
			p.fail(it.at, t.Key, "the range "+it.text+" is empty", "put the lower code first")
		default:
			out = append(out, r)
		}
	}
	return out
}

// code parses an HTTP status code. It returns 0 if s is invalid.
func code(s string) int {
	n, err := strconv.ParseUint(trim(s), 10, 16)
	if err != nil || n < 100 || n > 599 {
		return 0
	}
	return int(n)
}

// statusText formats status=, omitting the default.
func (c *Check) statusText() []string {
	if c.HasDefaultStatus() {
		return nil
	}
	var list []string
	for _, r := range c.Status {
		text := strconv.Itoa(r.Low)
		if r.High != r.Low {
			text += "-" + strconv.Itoa(r.High)
		}
		list = append(list, text)
	}
	return joined(list)
}

// HasDefaultStatus reports whether the check accepts exactly the codes that it would without status=.
func (c *Check) HasDefaultStatus() bool { return slices.Equal(c.Status, []StatusRange{{200, 299}}) }

// qtypes lists the types that qtype= accepts by name.
var qtypes = []wire.Type{
	wire.TypeA, wire.TypeAAAA, wire.TypeCNAME, wire.TypeMX, wire.TypeNS, wire.TypePTR, wire.TypeSOA, wire.TypeSRV, wire.TypeTXT,
}

func (p *parser) qtype(t *Tag) wire.Type {
	v := strings.ToUpper(t.Value)
	if i := slices.Index(lists.Map(qtypes, wire.TypeString), v); i >= 0 {
		return qtypes[i]
	}
	// Accept the generic TYPEnnn form (RFC 3597 5).
	if digits, ok := strings.CutPrefix(v, "TYPE"); ok {
		n, err := strconv.ParseUint(digits, 10, 16)
		if err == nil && !wire.MetaType(wire.Type(n)) {
			return wire.Type(n)
		}
	}
	p.bad(t, quote(t.Value)+" is not a valid query type",
		"use A, AAAA, CNAME, MX, NS, PTR, SOA, SRV or TXT, or TYPE followed by a number, as in TYPE257")
	return 0
}

func typeText(t wire.Type) string {
	if slices.Contains(qtypes, t) {
		return wire.TypeString(t)
	}
	return "TYPE" + strconv.Itoa(int(t))
}

// The values of rcode= and their names. The first is the default.
var (
	rcodes     = []wire.Rcode{wire.RcodeNoError, wire.RcodeNXDomain, wire.RcodeRefused, wire.RcodeServFail}
	rcodeWords = []string{"NOERROR", "NXDOMAIN", "REFUSED", "SERVFAIL"}
)

func (p *parser) rcode(t *Tag) wire.Rcode {
	w, _ := p.word(t, rcodeWords...)
	return rcodes[max(slices.Index(rcodeWords, w), 0)]
}

// rcodeText formats rcode=, omitting the default.
func (c *Check) rcodeText() []string {
	i := slices.Index(rcodes, c.Rcode)
	return valueIf(i > 0, rcodeWords[max(i, 0)])
}

// use parses use=, which names an entry in the "checks" section of geodns.yaml.
func (p *parser) use(t *Tag) string {
	if len(t.Value) > 63 || !alphanumeric(t.Value, "-_.") {
		p.bad(t, "use="+quote(t.Value)+" is not a valid entry name",
			"use only letters, digits, hyphens, underscores and dots; define the entry in the checks section of geodns.yaml")
		return ""
	}
	return t.Value
}
