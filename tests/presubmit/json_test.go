package presubmit

import (
	"go/ast"
	"go/parser"
	"go/token"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// findImplicitKeys returns the exported fields whose JSON key is their Go name, in the structs that have any JSON tag.
func findImplicitKeys(t *testing.T, file string, text []byte) (names []string) {
	t.Helper()
	f, err := parser.ParseFile(token.NewFileSet(), file, text, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	hasTag := func(field *ast.Field) bool { return readJSONTag(field) != "" }
	for node := range ast.Preorder(f) {
		s, ok := node.(*ast.StructType)
		if !ok || !slices.ContainsFunc(s.Fields.List, hasTag) {
			continue
		}
		for _, field := range s.Fields.List {
			key, _, _ := strings.Cut(readJSONTag(field), ",")
			for _, name := range field.Names {
				if key == "" && name.IsExported() {
					names = append(names, name.Name)
				}
			}
		}
	}
	return names
}

func readJSONTag(field *ast.Field) string {
	if field.Tag == nil {
		return ""
	}
	return reflect.StructTag(strings.Trim(field.Tag.Value, "`")).Get("json")
}

func TestJSONKeysAreExplicit(t *testing.T) {
	for _, p := range list(t) {
		// These only read the JSON of other programs.
		if !p.ours() || isWithin(shortName(p.ImportPath), "tests", "tools/migrate", "tools/latencymap") {
			continue
		}
		for _, file := range p.files() {
			if names := findImplicitKeys(t, file, read(t, file)); names != nil {
				t.Errorf("%s: renaming %v would change stored or sent JSON; name each key in a tag", file, names)
			}
		}
	}
}

func TestJSONKeyChecker(t *testing.T) {
	const text = "package p; type a struct{ A int `json:\"a\"`; B int `json:\",omitzero\"`; C, d int }; type e struct{ E int }"
	if got, want := findImplicitKeys(t, "p.go", []byte(text)), []string{"B", "C"}; !slices.Equal(got, want) {
		t.Errorf("findImplicitKeys = %v, want %v", got, want)
	}
}
