package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	yaml "github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/parser"
	"github.com/goccy/go-yaml/token"

	"geodns/internal/base/bulkinput"
)

// These limits protect the YAML parser, which recurses on nesting and takes quadratic time in the
// number of keys.
const (
	maxSize  = 1 << 20 // bytes
	maxKeys  = 20_000
	maxDepth = 200 // sum of open brackets, list markers on the line, and indentation
)

// document parses data and returns the root node. It returns nil for an empty file, or after
// reporting invalid YAML.
func (r *reader) document(data []byte) ast.Node {
	data, _ = io.ReadAll(bulkinput.UTF8(bytes.NewReader(data))) // decoding never fails
	if len(data) > maxSize {
		r.errs = append(r.errs, Error{File: r.name, Message: fmt.Sprintf("configuration file exceeds the limit of %d bytes", maxSize)})
		return nil
	}
	if !r.checkText(data) {
		return nil
	}
	// The lexer counts CRLF after a comment as two lines.
	data = bytes.ReplaceAll(data, []byte("\r\n"), []byte("\n"))
	r.typography = findTypography(r.name, string(data))
	tokens := lexer.Tokenize(string(data))
	if !r.checkTokens(tokens) {
		return nil
	}
	file, err := parser.Parse(tokens, 0, parser.AllowDuplicateMapKey())
	if err != nil {
		r.syntaxError(data, err)
		return nil
	}
	return r.onlyBody(file)
}

// checkText reports invalid UTF-8 and control characters.
func (r *reader) checkText(data []byte) bool {
	n := 0
	for line := range bytes.Lines(data) {
		n++
		// The parser treats a lone CR as a line break, but editors do not.
		line = bytes.TrimSuffix(bytes.TrimSuffix(line, []byte("\n")), []byte("\r"))
		for column := 1; len(line) > 0; column++ {
			switch c, size := utf8.DecodeRune(line); {
			case c == utf8.RuneError && size == 1:
				r.failAt(place{n, column}, "invalid UTF-8; save the file as UTF-8")
			case c == '\r':
				r.failAt(place{n, column}, "unexpected control character %U; use LF or CRLF line endings", c)
			case (c < ' ' && c != '\t') || c == 0x7f:
				r.failAt(place{n, column}, "unexpected control character %U; remove it", c)
			default:
				line = line[size:]
				continue
			}
			return false
		}
	}
	return true
}

// checkTokens reports unsupported YAML features and input that is too expensive to parse.
func (r *reader) checkTokens(tokens token.Tokens) bool {
	before := len(r.errs)
	keys, brackets := 0, 0
	line := 0
	marks, indent := 0, 0 // of the current line
	for _, t := range tokens {
		at := place{t.Position.Line, t.Position.Column}
		if at.line != line {
			line = at.line
			marks, indent = 0, 0
			if brackets == 0 {
				indent = at.column - 1
			}
		}
		switch t.Type {
		case token.MappingStartType, token.SequenceStartType:
			brackets++
		case token.MappingEndType, token.SequenceEndType:
			brackets--
		case token.SequenceEntryType:
			marks++
		case token.MappingValueType:
			keys++
		case token.AnchorType, token.AliasType, token.MergeKeyType:
			r.failAt(at,
				"YAML anchors, aliases and merge keys (& * <<) are not supported; "+
					"write the value out (in quotes, if it begins with & or *)")
		case token.TagType:
			r.failAt(at, "YAML tags (!) are not supported; remove the tag, or quote the value")
		case token.MappingKeyType, token.DirectiveType:
			r.failAt(at, "%q is not supported; use plain \"key: value\" lines", t.Value)
		}
		if brackets+marks+indent > maxDepth {
			r.failAt(at, "nested too deeply; check the indentation and brackets")
			return false
		}
		if keys > maxKeys {
			r.failAt(at,
				"configuration file has more than %d keys; "+
					"to shorten it, use wildcards in the \"zone\" section and replace \"secondary\" entries with a catalog zone", maxKeys)
			return false
		}
	}
	return len(r.errs) == before
}

// syntaxError reports a parser error. The parser stops at the first error and is vague about tabs,
// so all lines indented with tabs are reported instead.
func (r *reader) syntaxError(data []byte, err error) {
	tabs := 0
	for n, line := range strings.Split(string(data), "\n") {
		margin := line[:len(line)-len(strings.TrimLeft(line, " \t"))]
		if i := strings.IndexByte(margin, '\t'); i >= 0 && strings.TrimSpace(line) != "" {
			r.failAt(place{n + 1, i + 1}, "tab in the indentation; YAML requires spaces")
			tabs++
		}
	}
	if tabs > 0 {
		return
	}
	yamlErr, ok := errors.AsType[yaml.Error](err)
	if !ok || yamlErr.GetToken() == nil {
		r.errs = append(r.errs, Error{File: r.name, Message: "invalid YAML: " + err.Error()})
		return
	}
	p := yamlErr.GetToken().Position
	r.failAt(place{p.Line, p.Column}, "invalid YAML: %s; check quotes, brackets and indentation from this line on", yamlErr.GetMessage())
}

// onlyBody returns the root node of the YAML document. It reports an error if the file has more
// than one document.
func (r *reader) onlyBody(file *ast.File) ast.Node {
	var body ast.Node
	for _, d := range file.Docs {
		switch {
		case d.Body == nil || d.Body.Type() == ast.CommentType || d.Body.Type() == ast.NullType:
		case body == nil:
			body = d.Body
		default:
			r.failAt(placeOf(d.Body), "multiple YAML documents are not supported; remove the \"---\" line")
			return nil
		}
	}
	return body
}
