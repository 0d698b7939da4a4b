package presubmit

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"unicode"
)

// A test's failure must make sense to a reader who does not have its source open.
func TestFailuresHaveWords(t *testing.T) {
	for _, p := range list(t) {
		if !p.ours() {
			continue
		}
		files := p.testFiles()
		if strings.HasPrefix(p.name(), "tests") {
			files = append(files, p.files()...)
		}
		for _, path := range files {
			for _, at := range bareFailures(t, path, read(t, path)) {
				t.Errorf("%s: this message has no words; say what was done, what came and what was wanted", at)
			}
		}
	}
}

func TestBareFailures(t *testing.T) {
	for call, want := range map[string]int{
		`t.Errorf("%v", got)`:                         1,
		`c.t.Fatalf("%s: %+v\n\t%q", a, b, c)`:        1,
		"b.Fatalf(`%[1]d, % x, %-8.*f %%`, a, b, c)":  1,
		"t.Errorf(\n\"%v\", got)":                     1,
		`t.Errorf("Drain(%q) = %v, want 1", in, got)`: 0,
		`t.Errorf(format, got)`:                       0,
		`t.Fatal(err)`:                                0,
		`t.Logf("%v", got)`:                           0,
		`fmt.Errorf("%s: %w", path, err)`:             0,
	} {
		if got := bareFailures(t, "x.go", []byte("package x\nfunc f() {\n"+call+"\n}")); len(got) != want {
			t.Errorf("found %d bare failures in %s, want %d", len(got), call, want)
		}
	}
}

var formatVerb = regexp.MustCompile(`%[-+# \d.*\[\]]*[a-zA-Z%]`)

// bareFailures finds the calls of Errorf and Fatalf whose format has only verbs and punctuation.
func bareFailures(t *testing.T, path string, text []byte) (found []token.Position) {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, path, text, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	for n := range ast.Preorder(file) {
		if format, ok := failureFormat(n); ok && !strings.ContainsFunc(formatVerb.ReplaceAllString(format, ""), unicode.IsLetter) {
			found = append(found, positions.Position(n.Pos()))
		}
	}
	return found
}

// failureFormat returns the format of a call that fails a test, if it is a literal.
func failureFormat(n ast.Node) (format string, ok bool) {
	call, ok := n.(*ast.CallExpr)
	if !ok || len(call.Args) == 0 {
		return "", false
	}
	method, ok := call.Fun.(*ast.SelectorExpr)
	if !ok || method.Sel.Name != "Errorf" && method.Sel.Name != "Fatalf" || types.ExprString(method.X) == "fmt" {
		return "", false
	}
	literal, ok := call.Args[0].(*ast.BasicLit)
	if !ok {
		return "", false
	}
	format, err := strconv.Unquote(literal.Value)
	return format, err == nil
}
