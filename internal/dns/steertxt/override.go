package steertxt

import (
	"cmp"
	"strconv"
	"strings"
)

// Overrides holds the parts of checks that a site or node replaces.
type Overrides struct{ Ports, Hosts, Paths []Override }

// Override is a tag such as check-port=8443 or check-port=web:8443.
type Override struct {
	Check string // a label in lower case, or "" for all checks
	Value string // in canonical form
}

func (o Override) String() string { return strings.TrimPrefix(o.Check+":"+o.Value, ":") }

func (o *Overrides) fields(w *walker) {
	overrideField(w, "check-port", &o.Ports, func(p *parser, t *Tag) string {
		n, _ := p.number(t, 1, 65535)
		return strconv.FormatUint(n, 10)
	})
	overrideField(w, "check-host", &o.Hosts, func(p *parser, t *Tag) string {
		host, _ := p.hostname(t)
		return host + "."
	})
	overrideField(w, "check-path", &o.Paths, (*parser).path)
}

func overrideField(w *walker, key string, v *[]Override, read func(*parser, *Tag) string) {
	eachField(w, key, v, func(p *parser, t *Tag) (o Override, ok bool) {
		value, errors := *t, p.errors
		if OverriddenCheck(t.Value) != "" {
			left, right, ok := p.pair(t, "CHECK:VALUE")
			if !ok {
				return o, false
			}
			o.Check, _ = p.label(key, left)
			value.Value, value.ValueAt = right.text, right.at
		}
		o.Value = read(p, &value)
		return o, p.errors == errors && p.once(t, o.Check+"\x00", key+"= appears twice for the same check",
			"keep only one, or name the checks, as in "+key+"=web:"+o.Value)
	}, Override.String)
}

// Overridden returns the check with the given label as sites and nodes change it; the last wins, and
// nil ones are skipped. Within one, a tag that names the check wins. host, if not empty, is the default
// for host= and sni=.
func (c Check) Overridden(label, host string, list ...*Overrides) Check {
	if c.Host != "" {
		host = ""
	}
	for _, o := range list {
		if o == nil {
			continue
		}
		if port := valueFor(o.Ports, label); port != "" && c.Type.Knows("port") {
			n, _ := strconv.ParseUint(port, 10, 16)
			c.Port = uint16(n)
		}
		if path := valueFor(o.Paths, label); path != "" && c.Type.Knows("path") {
			c.Path = path
		}
		host = cmp.Or(strings.TrimSuffix(valueFor(o.Hosts, label), "."), host)
	}
	if host != "" && c.TLS != TLSNone && !c.Tags.Has("sni") {
		c.SNI = host
	}
	if host != "" && c.Type.Knows("host") {
		c.Host = host
	}
	return c
}

func valueFor(list []Override, label string) (value string) {
	for _, o := range list {
		// An override that names the check wins over one for all checks.
		if o.Check == label || (o.Check == "" && value == "") {
			value = o.Value
		}
	}
	return value
}

// Empty reports whether nothing is overridden.
func (o *Overrides) Empty() bool { return len(o.Ports)+len(o.Hosts)+len(o.Paths) == 0 }

// OverriddenCheck returns the label of the check that an override's value names, or "".
func OverriddenCheck(value string) string {
	if label, _, ok := strings.Cut(value, ":"); ok && value[0] != '/' {
		return strings.ToLower(trim(label))
	}
	return ""
}

// Overridable reports whether a tag such as check-port= can change the check.
func (c *Check) Overridable(tag string) bool {
	setsSNI := tag == "check-host" && c.TLS != TLSNone && !c.Tags.Has("sni")
	return c.Type.Knows(strings.TrimPrefix(tag, "check-")) || setsSNI
}
