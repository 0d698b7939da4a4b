package config

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/goccy/go-yaml/ast"
)

// valueReader reads the value n of a key. If that is invalid, it reports an error and returns false.
type valueReader[T any] = func(r *reader, key string, n ast.Node) (T, bool)

// parsed returns the reader for a string that parse converts.
func parsed[T any](parse func(string) (T, error)) valueReader[T] {
	return func(r *reader, key string, n ast.Node) (value T, ok bool) {
		s, ok := r.str(key, n)
		if !ok {
			return value, false
		}
		value, err := parse(s)
		return value, r.valid(key, n, err)
	}
}

// single returns a field for one value. An invalid one leaves the default in place.
func single[T any](name string, dst *T, read valueReader[T]) field {
	return field{name: name, value: dst, read: func(r *reader, key string, n ast.Node) {
		if value, ok := read(r, key, n); ok {
			*dst = value
		}
	}}
}

// items returns a field for a list of the given shape. read parses and stores each item. value is as in field.
func items(name string, value any, form *shape, example string, read func(r *reader, key string, n ast.Node)) field {
	return field{name: name, value: value, shape: form, read: func(r *reader, key string, n ast.Node) {
		r.each(key, n, example, func(key string, n ast.Node) { read(r, key, n) })
	}}
}

// listOf returns a field for a list that must not contain duplicates. read parses each item.
func listOf[T any](name string, dst *[]T, example string, read valueReader[T]) field {
	return field{name: name, value: dst, shape: aList(aString()), read: func(r *reader, key string, n ast.Node) {
		*dst = nil
		seen := firstSeen{}
		r.each(key, n, example, func(item string, n ast.Node) {
			if one, ok := read(r, item, n); ok && !seen.duplicate(r, key, n, one) {
				*dst = append(*dst, one)
			}
		})
	}}
}

// firstSeen maps each value to its first position, to detect duplicates.
type firstSeen map[string]place

// duplicate reports an error and returns true if the value was seen before. Otherwise it records
// the value's position.
func (o firstSeen) duplicate(r *reader, key string, n ast.Node, what any) bool {
	text := fmt.Sprint(what)
	first, twice := o[text]
	if twice {
		r.fail(key, n, "%s is a duplicate; first listed at line %d, column %d", text, first.line, first.column)
		return true
	}
	o[text] = placeOf(n)
	return false
}

// then returns f with an extra validation step, which runs only if the value was parsed without
// errors.
func (f field) then(check func(r *reader, key string, n ast.Node)) field {
	read := f.read
	f.read = func(r *reader, key string, n ast.Node) {
		before := len(r.errs)
		read(r, key, n)
		if len(r.errs) == before {
			check(r, key, n)
		}
	}
	return f
}

// listen returns a field for a list of listen addresses. key is the full key path.
func listen(key string, dst *[]netip.AddrPort, example string) field {
	return listOf(key[strings.LastIndexByte(key, '.')+1:], dst, example, func(r *reader, _ string, n ast.Node) (netip.AddrPort, bool) {
		return r.address(key, n, 53)
	}).as(aList(anAddress("")))
}

// listenForQueries is like listen for the top-level key, where ports are optional.
func listenForQueries(dst *[]netip.AddrPort) field {
	return listOf("listen", dst, `["127.0.0.1:53", "[::1]:53"]`, func(r *reader, _ string, n ast.Node) (netip.AddrPort, bool) {
		return r.readNameServer("listen", n)
	}).as(aList(aNameServer("")))
}

// networks returns a field for a list of addresses and prefixes that replaces the default.
func networks(name string, dst *[]netip.Prefix, example string) field {
	return listOf(name, dst, example, (*reader).prefix).as(prefixList())
}

// optionalAddress returns a field for IP:PORT, where an empty string stands for the zero value.
func optionalAddress(name string, dst *netip.AddrPort, examplePort uint16) field {
	return single(name, dst, func(r *reader, key string, n ast.Node) (netip.AddrPort, bool) {
		if s, ok := n.(*ast.StringNode); ok && s.Value == "" {
			return netip.AddrPort{}, true
		}
		return r.address(key, n, examplePort)
	}).as(anAddress("|"))
}

// optionalResolver is like optionalAddress for a resolver, whose port is optional.
func optionalResolver(name string, dst *netip.AddrPort) field {
	return single(name, dst, func(r *reader, key string, n ast.Node) (netip.AddrPort, bool) {
		if s, ok := n.(*ast.StringNode); ok && s.Value == "" {
			return netip.AddrPort{}, true
		}
		return r.readNameServer(key, n)
	}).as(aNameServer("|"))
}

// readNameServer parses n as an IP address with an optional port.
func (r *reader) readNameServer(key string, n ast.Node) (netip.AddrPort, bool) {
	if _, ok := n.(*ast.StringNode); !ok {
		return r.address(key, n, DNSPort) // reports the wrong type
	}
	return parsed(parseNameServer)(r, key, n)
}

// address parses n as IP:PORT. examplePort is the port to suggest in error messages.
func (r *reader) address(key string, n ast.Node, examplePort uint16) (netip.AddrPort, bool) {
	s, ok := n.(*ast.StringNode)
	if !ok {
		r.fail(key, n, "must be IP:PORT, such as \"127.0.0.1:%d\", not %s", examplePort, kindOf(n))
		return netip.AddrPort{}, false
	}
	a, err := parseAddress(s.Value, examplePort)
	return a, r.valid(key, n, err)
}

// percent returns a field for an integer percentage from 0% to 100%.
func percent(name string, dst *int) field {
	form := matching(`[0-9]+%`, "a percentage, such as 50%").or("integer")
	form.Maximum = new(int) // only 0 needs no sign
	return field{name: name, value: dst, shape: form, read: func(r *reader, key string, n ast.Node) {
		if i, ok := n.(*ast.IntegerNode); ok && i.Token.Value == "0" {
			*dst = 0
			return
		}
		s, ok := n.(*ast.StringNode)
		if !ok {
			r.fail(key, n, "must be a percentage such as 50%%, not %s", kindOf(n))
			return
		}
		digits, sign := strings.CutSuffix(s.Value, "%")
		v, err := strconv.ParseUint(digits, 10, 8)
		if !sign || err != nil || v > 100 {
			r.fail(key, n, "%s is not a valid percentage; expected 0%% to 100%%", quote(s.Value))
			return
		}
		*dst = int(v)
	}}
}

// choice returns a field for an enumeration. words is a comma-separated list with one name for each
// of values.
func choice[T any](name string, dst *T, words string, values ...T) field {
	names := strings.Split(words, ", ")
	return single(name, dst, parsed(func(s string) (none T, err error) {
		if i := slices.Index(names, s); i >= 0 {
			return values[i], nil
		}
		return none, fmt.Errorf("%s is not a valid value; expected one of %s", quote(s), words)
	})).as(aChoice(names))
}

// orEmpty makes a field accept every kind of empty value.
func orEmpty(f field) field {
	read := f.read
	f.read = func(r *reader, key string, n ast.Node) {
		m, ok := n.(*ast.MappingNode)
		hasKeys := ok && len(m.Values) > 0 && len(f.keys) > 0
		if !empty(n) || hasKeys {
			read(r, key, n)
		}
	}
	other := "object"
	if f.keys != nil {
		other = "array"
	}
	return f.as(f.form().or(other).orText(matching("", "a list or a mapping")))
}

// empty reports whether n is null, "", [], {} or a mapping of empty values.
func empty(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.NullNode:
		return true
	case *ast.StringNode:
		return n.Value == ""
	case *ast.SequenceNode:
		return len(n.Values) == 0
	case *ast.MappingNode:
		return !slices.ContainsFunc(n.Values, func(kv *ast.MappingValueNode) bool { return !empty(kv.Value) })
	}
	return false
}

// prefixes returns a field for a list of networks. risk, unless empty, is the warning for one that covers all addresses.
func prefixes(name string, dst *[]netip.Prefix, risk string) field {
	return field{name: name, value: dst, shape: prefixList(), read: func(r *reader, key string, n ast.Node) {
		seen := firstSeen{}
		r.each(key, n, `[10.0.0.0/8, "fd00::/8"]`, func(key string, n ast.Node) {
			p, ok := r.prefix(key, n)
			if !ok || seen.duplicate(r, key, n, p) {
				return
			}
			if p.Bits() == 0 && risk != "" {
				r.warnKey(key, "%s %s", p, risk)
			}
			*dst = append(*dst, p)
		})
	}}
}

func (r *reader) prefix(key string, n ast.Node) (netip.Prefix, bool) {
	if _, isMap := n.(*ast.MappingNode); isMap {
		r.fail(key, n, "must be a string; put IPv6 addresses and prefixes in quotes")
		return netip.Prefix{}, false
	}
	s, ok := n.(*ast.StringNode)
	if !ok {
		r.fail(key, n, "must be an address or a prefix, not %s", kindOf(n))
		return netip.Prefix{}, false
	}
	p, err := parsePrefix(s.Value)
	if errors.Is(err, errNoPrefix) {
		err = fmt.Errorf("%s is not an address or prefix; expected something like 192.0.2.1, 192.0.2.0/24 or \"2001:db8::/32\"",
			quote(s.Value))
	}
	return p, r.valid(key, n, err)
}

// label returns a field for a site name, which is the NAME in a NAME._site record.
func label(name string, dst *string) field {
	return single(name, dst, parsed(func(s string) (string, error) {
		if len(s) > maxCheckName || strings.ContainsFunc(s, func(c rune) bool { return !isLabelRune(c) }) {
			return "", fmt.Errorf("%s is not a valid site name; "+
				"use the NAME part of a NAME._site record (letters, digits, hyphens and underscores)", quote(s))
		}
		return strings.ToLower(s), nil
	}))
}

// text returns a field for a string without control characters. most is the maximum length in
// bytes.
func text(name string, dst *string, most int) field {
	return single(name, dst, parsed(func(s string) (string, error) {
		switch {
		case len(s) > most:
			return "", fmt.Errorf("is %d bytes long; the limit is %d", len(s), most)
		case strings.ContainsFunc(s, func(c rune) bool { return c < ' ' || c == 0x7f }):
			return "", fmt.Errorf("%s contains a control character; use a single line of plain text", quote(s))
		}
		return s, nil
	}))
}

// path returns a field for a file or directory path. Relative paths are resolved against the
// configuration file's directory.
func path(name string, dst *string, mayBeEmpty bool) field {
	return field{name: name, value: dst, read: func(r *reader, key string, n ast.Node) {
		s, ok := r.str(key, n)
		switch {
		case !ok:
		case s == "" && !mayBeEmpty:
			r.fail(key, n, "is empty; specify a path, either absolute or relative to this file")
		case strings.ContainsRune(s, 0):
			r.fail(key, n, "%s contains a NUL byte, which is not allowed in a path", quote(s))
		default:
			*dst = r.resolvePath(s)
		}
	}}
}

// file returns a field for an optional path. If the path is set, the file must exist; remedy is the
// hint shown otherwise.
func file(name string, dst *string, remedy string) field {
	f := path(name, dst, true)
	f.missing = remedy
	return f
}

// integer returns a field for an integer in the range [low, high].
func integer(name string, dst *int, low, high int) field {
	form := &shape{Type: []string{"integer"}, Minimum: &low, Maximum: &high}
	return field{name: name, value: dst, shape: form, read: func(r *reader, key string, n ast.Node) {
		i, ok := n.(*ast.IntegerNode)
		if !ok {
			r.fail(key, n, "must be an unquoted integer from %d to %d, not %s", low, high, kindOf(n))
			return
		}
		v, err := strconv.Atoi(fmt.Sprint(i.Value)) // an int64 or a uint64
		if err != nil || v < low || v > high {
			r.fail(key, n, "%s is out of range; it must be from %d to %d", i.GetToken().Value, low, high)
			return
		}
		*dst = v
	}}
}

// duration returns a field for a duration in the range [low, high]. The unit is required.
func duration(name string, dst *time.Duration, low, high time.Duration) field {
	return field{name: name, value: dst, shape: aDuration(), read: func(r *reader, key string, n ast.Node) {
		if i, ok := n.(*ast.IntegerNode); ok {
			r.fail(key, n, "%s has no unit; use %ss for seconds, or add ms, m or h", i.GetToken().Value, i.GetToken().Value)
			return
		}
		s, ok := r.str(key, n)
		if !ok {
			return
		}
		d, err := time.ParseDuration(s)
		switch {
		case err != nil:
			r.fail(key, n, "%s is not a valid duration; expected a number with a unit, such as 10s, 500ms or 2m", quote(s))
		case d < low || d > high:
			r.fail(key, n, "%s is out of range; it must be from %s to %s", s, shortTime(low), shortTime(high))
		default:
			*dst = d
		}
	}}
}

// shortTime formats d without trailing zero units: 1h instead of 1h0m0s.
func shortTime(d time.Duration) string {
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = strings.TrimSuffix(s, "0s")
	}
	if strings.HasSuffix(s, "h0m") {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}

func boolean(name string, dst *bool) field {
	return field{name: name, value: dst, shape: &shape{Type: []string{"boolean"}}, read: func(r *reader, key string, n ast.Node) {
		b, ok := n.(*ast.BoolNode)
		if !ok {
			r.fail(key, n, "must be true or false, not %s", kindOf(n))
			return
		}
		*dst = b.Value
	}}
}

// size returns a field for a size in bytes with an optional unit.
func size(name string, dst *int64, low, high int64) field {
	units := map[string]int64{"": 1, "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30, "TiB": 1 << 40}
	form := matching(`[+]?[0-9]+([KMGT]iB)?`, "a whole number of KiB, MiB or GiB, such as 64MiB").or("integer")
	return field{name: name, value: dst, shape: form, read: func(r *reader, key string, n ast.Node) {
		text := n.GetToken().Value
		switch n.(type) {
		case *ast.StringNode, *ast.IntegerNode:
		default:
			r.fail(key, n, "must be a size such as 64MiB, not %s", kindOf(n))
			return
		}
		digits := strings.TrimRight(text, "KMGTiB")
		unit, known := units[text[len(digits):]]
		v, err := strconv.ParseInt(digits, 10, 64)
		switch {
		case !known || err != nil || v < 0:
			r.fail(key, n, "%s is not a valid size; expected a whole number of KiB, MiB or GiB, such as 64MiB", quote(text))
		case v > high/unit || v*unit < low:
			r.fail(key, n, "%s is out of range; it must be from %s to %s", text, sizeText(low), sizeText(high))
		default:
			*dst = v * unit
		}
	}}
}

// sizeText formats a size in configuration syntax.
func sizeText(n int64) string {
	units := []string{"", "KiB", "MiB", "GiB", "TiB"}
	for n > 0 && n%1024 == 0 && len(units) > 1 {
		n, units = n/1024, units[1:]
	}
	return fmt.Sprint(n, units[0])
}

// words returns a field for a list of strings, each validated by check.
func words(name string, dst *[]string, example string, check func(string) error) field {
	return items(name, dst, aList(aString()), example, func(r *reader, key string, n ast.Node) {
		if s, ok := r.str(key, n); ok && r.valid(key, n, check(s)) {
			*dst = append(*dst, s)
		}
	})
}
