package steertxt

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// MaxHeaders limits the request headers of a check, and those of an entry in geodns.yaml.
const MaxHeaders = 16

// tokenChars are those of a header's name in lower case (RFC 9110 5.6.2).
const tokenChars = "abcdefghijklmnopqrstuvwxyz0123456789!#$%&'*+-.^_`|~"

// reservedHeaders would change a request's framing, protocol or method.
var reservedHeaders = strings.Fields(`connection content-length expect keep-alive proxy-connection te trailer
	transfer-encoding upgrade x-http-method x-http-method-override x-method-override`)

// ParseHeader returns a request header as "Name: value", or what is wrong with it and the remedy. The message never
// quotes the line, which may be a secret.
func ParseHeader(line string) (header, wrong, remedy string) {
	name, value, _ := strings.Cut(line, ":")
	name, value = trim(name), trim(value)
	switch lower := strings.ToLower(name); {
	case name == "" || strings.Trim(lower, tokenChars) != "" || value == "":
		return "", "is not a valid header", `expected "Name: value"`
	case strings.ContainsFunc(name+value, func(r rune) bool { return r < ' ' || r > '~' }):
		return "", "contains a line break, control character or non-ASCII character", "remove it"
	case lower == "host":
		return "", "sets Host", "use the check's host= tag instead"
	case slices.Contains(reservedHeaders, lower):
		return "", "sets " + lower + ", which would change how the request is sent", "remove it"
	}
	return name + ": " + value, "", ""
}

func (c *Check) header(p *parser, t *Tag) {
	line, ok := p.text255(t)
	if !ok {
		return
	}
	h, wrong, remedy := ParseHeader(line)
	name, _, _ := strings.Cut(strings.ToLower(h), ":")
	switch {
	case wrong != "":
		p.bad(t, "header= "+wrong, remedy)
	case len(h) > 255 || len(c.Headers) == MaxHeaders:
		p.bad(t, "header= exceeds a limit", fmt.Sprintf("use at most %d headers of 255 bytes each", MaxHeaders))
	case p.once(t, name, "the header "+name+" appears twice", "join the values with a comma"):
		c.Headers = append(c.Headers, h)
	}
}

func (c *Check) send(p *parser, t *Tag) {
	if c.Send, _ = p.text255(t); strings.ContainsFunc(c.Send, unicode.IsControl) {
		p.bad(t, "send= contains a line break or control character", "send one line of text; geodns adds CR LF")
	} else if strings.HasSuffix(c.Send, `\n`) {
		p.warn(RuleTypography, t, `send= ends in \n, which is sent as two characters`, "remove the line ending; geodns adds CR LF")
	}
}
