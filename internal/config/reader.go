package config

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/goccy/go-yaml/ast"
)

// place is a 1-based position in the file.
type place struct{ line, column int }

// reader reads a configuration and collects its errors.
type reader struct {
	needsDownloads bool // see LoadWithDownloads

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
	// reread lists the files whose contents take effect at a reload.
	reread []string
	// fleet is the section whose keys open sealed files.
	fleet *Fleet
	// noSecrets is set if the files that only the server needs may be absent. skipped lists those that are.
	noSecrets bool
	skipped   Errors
}

func (r *reader) errorAt(p place, message string) Error {
	return Error{File: r.name, Line: p.line, Column: p.column, Message: message}
}

func (r *reader) failAt(p place, format string, args ...any) {
	r.errs = append(r.errs, r.errorAt(p, fmt.Sprintf(format, args...)))
}

// fail records an error for key at the position of node n.
func (r *reader) fail(key string, n ast.Node, format string, args ...any) {
	r.failed[key] = true
	if key != "" {
		format = strings.ReplaceAll(key, "%", "%%") + ": " + format
	}
	r.failAt(placeOf(n), format, args...)
}

// valid reports whether err is nil. Otherwise it records err as fail does.
func (r *reader) valid(key string, n ast.Node, err error) bool {
	if err != nil {
		r.fail(key, n, "%v", err)
	}
	return err == nil
}

// failKey reports an error in the value of key, or in its default if the key is absent.
func (r *reader) failKey(key, format string, args ...any) {
	message := key + ": " + fmt.Sprintf(format, args...)
	p, given := r.places[key]
	if !given {
		message += " (using the default because " + key + " is not set)"
	}
	r.failAt(p, "%s", message)
}

func (r *reader) warnKey(key, format string, args ...any) {
	r.warnings = append(r.warnings, r.errorAt(r.places[key], key+": "+fmt.Sprintf(format, args...)))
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

// mapping reads the fields of n, and reports whether all are valid. prefix is the key path of n, or "" for
// the root. A key with a null value keeps its default.
func (r *reader) mapping(prefix string, n ast.Node, fields []field) bool {
	m, ok := n.(*ast.MappingNode)
	if !ok {
		want := "the configuration must consist of \"key: value\" lines"
		if prefix != "" {
			want = fmt.Sprintf("must be a mapping such as {%s: ..}", fields[0].name)
		}
		r.fail(prefix, n, "%s, not %s", want, kindOf(n))
		return false
	}
	before := len(r.errs)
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
	return len(r.errs) == before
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

// each calls read for each entry of a list.
func (r *reader) each(key string, n ast.Node, example string, read func(key string, n ast.Node)) {
	list, ok := n.(*ast.SequenceNode)
	if !ok {
		r.fail(key, n, "must be a list such as %s, not %s", example, kindOf(n))
		return
	}
	for i, n := range list.Values {
		r.places[item(key, i)] = placeOf(n)
		read(item(key, i), n)
	}
}

// pairs returns the entries of a mapping. For any other value, it reports the message.
func (r *reader) pairs(key string, n ast.Node, message string) []*ast.MappingValueNode {
	if m, ok := n.(*ast.MappingNode); ok {
		return m.Values
	}
	r.fail(key, n, "%s", message)
	return nil
}
