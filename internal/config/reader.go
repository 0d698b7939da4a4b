package config

import (
	"fmt"
	"math"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/goccy/go-yaml/ast"
)

// place is a 1-based position in the file.
type place struct{ line, column int }

// reader reads a configuration and collects its errors.
type reader struct {
	locate func(string) string // see LoadCopy; may be nil

	name string
	errs Errors
	// unreadable is set if the text is not valid YAML, so its keys are unknown.
	unreadable bool
	// places maps key paths to the positions of their values.
	places map[string]place
	// failed is the set of keys with invalid values.
	failed map[string]bool
	// warnings lists settings that are valid but risky.
	warnings Errors
	// typography holds the result of findTypography.
	typography Errors
	// keys holds the valid "keys" entries, and badKeys is set if any were rejected. cited lists the
	// references to TSIG keys from other settings.
	keys    []keyEntry
	badKeys bool
	cited   []keyRef
	// checks holds the valid "checks" entries.
	checks []checkEntry
	// noSecrets is set if the files that only the server needs may be absent.
	noSecrets *withoutSecrets
}

func (r *reader) failAt(p place, format string, args ...any) {
	r.errs = append(r.errs, Error{File: r.name, Line: p.line, Column: p.column, Message: fmt.Sprintf(format, args...)})
}

// fail records an error for key at the position of node n.
func (r *reader) fail(key string, n ast.Node, format string, args ...any) {
	if r.failed == nil {
		r.failed = map[string]bool{}
	}
	r.failed[key] = true
	if key != "" {
		format = strings.ReplaceAll(key, "%", "%%") + ": " + format
	}
	r.failAt(placeOf(n), format, args...)
}

// failKey reports an error in the value of key, or in its default if the key is absent.
func (r *reader) failKey(key, format string, args ...any) {
	message := key + ": " + fmt.Sprintf(format, args...)
	p, given := r.places[key]
	if !given {
		message += " (using the default because " + key + " is not set)"
	}
	r.errs = append(r.errs, Error{File: r.name, Line: p.line, Column: p.column, Message: message})
}

func (r *reader) warnKey(key, format string, args ...any) {
	p := r.places[key]
	r.warnings = append(r.warnings, Error{File: r.name, Line: p.line, Column: p.column, Message: key + ": " + fmt.Sprintf(format, args...)})
}

// resolvePath resolves p against the directory of the configuration file.
func (r *reader) resolvePath(p string) string {
	if p == "" || filepath.IsAbs(p) || p[0] == '/' { // the server's paths are absolute on Windows, too
		return located(r, p)
	}
	return located(r, filepath.Join(filepath.Dir(r.name), p))
}

func located(r *reader, path string) string {
	if r.locate == nil || path == "" {
		return path
	}
	return r.locate(path)
}

// placeOf returns the start of a node. A block mapping's token is its first colon, so the first key
// is used instead.
func placeOf(n ast.Node) place {
	if m, ok := n.(*ast.MappingNode); ok && !m.IsFlowStyle && len(m.Values) > 0 {
		return placeOf(m.Values[0].Key)
	}
	t := n.GetToken()
	if t == nil || t.Position == nil {
		return place{1, 1}
	}
	return place{t.Position.Line, t.Position.Column}
}

// kindOf describes a node for messages of the form "must be .., not ..".
func kindOf(n ast.Node) string {
	switch n := n.(type) {
	case *ast.MappingNode:
		// The YAML library reads {to: [192.0.2.1:53]} as if a space followed the last colon.
		if len(n.Values) == 1 {
			colon, value := n.Values[0].Start.Position, placeOf(n.Values[0].Value)
			if value == (place{colon.Line, colon.Column + 1}) && n.Values[0].Value.Type() != ast.NullType {
				return "a mapping (inside braces, quote values that contain a colon)"
			}
		}
		return "a mapping"
	case *ast.SequenceNode:
		return "a list"
	case *ast.StringNode:
		if strings.Contains(n.Value, "://") {
			return "a URL" // URLs may contain tokens.
		}
		return "the string " + quote(n.Value)
	case *ast.LiteralNode:
		return "a multi-line string"
	case *ast.BoolNode:
		return strconv.FormatBool(n.Value)
	case *ast.NullNode:
		return "nothing"
	}
	if t := n.GetToken(); t != nil {
		return "the number " + t.Value
	}
	return "this"
}

// quote quotes s for a message, shortened if it is long.
func quote(s string) string {
	const most = 60
	if r := []rune(s); len(r) > most {
		return strconv.Quote(string(r[:most])) + ".."
	}
	return strconv.Quote(s)
}

// field describes a valid key in a mapping.
type field struct {
	name string
	// read parses and stores the value n, or reports an error.
	read func(r *reader, key string, n ast.Node)
	// value points to the destination, or is a list of such pointers. It is nil if the key stores
	// no value itself.
	value any
	// atStart is set if changing the value requires a restart.
	atStart bool
	// missing is the remedy to show if the referenced file does not exist, or "" if the file is not
	// required.
	missing string
	// keys lists the allowed subkeys of a mapping.
	keys []field
	// shape describes the value to editors. If it is nil, the value is a mapping of keys, or else a string.
	shape *shape
}

// mapping reads the fields of n. prefix is the key path of n, or "" for the root. A key with a null
// value keeps its default.
func (r *reader) mapping(prefix string, n ast.Node, fields []field) {
	m, ok := n.(*ast.MappingNode)
	if !ok {
		want := "the configuration must consist of \"key: value\" lines"
		if prefix != "" {
			want = fmt.Sprintf("must be a mapping such as {%s: ..}", fields[0].name)
		}
		r.fail(prefix, n, "%s, not %s", want, kindOf(n))
		return
	}
	seen := map[string]place{}
	for _, kv := range m.Values {
		name, ok := kv.Key.(*ast.StringNode)
		if !ok {
			r.fail(prefix, kv.Key, "a key must be a string, not %s", kindOf(kv.Key))
			continue
		}
		key := join(prefix, name.Value)
		if first, twice := seen[name.Value]; twice {
			r.failAt(placeOf(name), "%s: duplicate key; first set at line %d, column %d", shorten(key), first.line, first.column)
			continue
		}
		seen[name.Value] = placeOf(name)
		f := find(fields, name.Value)
		if f == nil {
			r.failAt(placeOf(name), "%s: unknown key; %s", shorten(key), suggest(prefix, name.Value, fields))
			continue
		}
		r.places[key] = placeOf(kv.Value)
		if kv.Value.Type() != ast.NullType {
			f.read(r, key, kv.Value)
		}
	}
}

func join(prefix, name string) string {
	if prefix == "" {
		return name
	}
	return prefix + "." + name
}

// item returns the key path of a list item.
func item(key string, i int) string { return fmt.Sprintf("%s[%d]", key, i) }

func find(fields []field, name string) *field {
	for i := range fields {
		if fields[i].name == name {
			return &fields[i]
		}
	}
	return nil
}

// section returns a field for a nested mapping.
func section(name string, fields ...field) field {
	return field{name: name, keys: fields, read: func(r *reader, key string, n ast.Node) {
		r.mapping(key, n, fields)
	}}
}

// str returns n as a string. For any other type it reports an error and returns false.
func (r *reader) str(key string, n ast.Node) (s string, ok bool) {
	switch n := n.(type) {
	case *ast.StringNode:
		return n.Value, true
	case *ast.MappingNode, *ast.SequenceNode, *ast.LiteralNode:
		r.fail(key, n, "must be a string, not %s", kindOf(n))
	default:
		r.fail(key, n, "must be a string, not %s; put it in quotes: %q", kindOf(n), n.GetToken().Value)
	}
	return "", false
}

// text returns a field for a string without control characters. most is the maximum length in
// bytes.
func text(name string, dst *string, most int) field {
	return field{name: name, value: dst, read: func(r *reader, key string, n ast.Node) {
		s, ok := r.str(key, n)
		switch {
		case !ok:
		case len(s) > most:
			r.fail(key, n, "is %d bytes long; the limit is %d", len(s), most)
		case strings.ContainsFunc(s, func(c rune) bool { return c < ' ' || c == 0x7f }):
			r.fail(key, n, "%s contains a control character; use a single line of plain text", quote(s))
		default:
			*dst = s
		}
	}}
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
		v, ok := wholeNumber(i.Value)
		if !ok || v < low || v > high {
			r.fail(key, n, "%s is out of range; it must be from %d to %d", i.GetToken().Value, low, high)
			return
		}
		*dst = v
	}}
}

func wholeNumber(v any) (int, bool) {
	switch v := v.(type) {
	case int64:
		return int(v), v == int64(int(v))
	case uint64:
		return int(v & math.MaxInt), v <= math.MaxInt
	}
	return 0, false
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
