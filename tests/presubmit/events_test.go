package presubmit

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strings"
	"testing"
)

// unnamedEvents lists the log calls in a source file that have no "event" attribute.
func unnamedEvents(t *testing.T, file string, text []byte) (problems []string) {
	files := token.NewFileSet()
	f, err := parser.ParseFile(files, file, text, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	source := func(n ast.Node) string { return string(text[n.Pos()-f.FileStart : n.End()-f.FileStart]) }
	for n := range ast.Preorder(f) {
		call, ok := n.(*ast.CallExpr)
		if !ok || len(call.Args) == 0 {
			continue
		}
		method, ok := call.Fun.(*ast.SelectorExpr)
		if ok && slices.Contains([]string{"Debug", "Info", "Warn", "Error", "Log"}, method.Sel.Name) &&
			strings.Contains(strings.ToLower(source(method.X)), "log") && !strings.Contains(source(call), `"event"`) {
			problems = append(problems, fmt.Sprintf(`%s: add a stable name, such as "event", "zone-expired"`, files.Position(call.Pos())))
		}
	}
	return problems
}

// Users match the event of a log line, so that its message can be reworded.
func TestLogLinesNameTheirEvent(t *testing.T) {
	for _, p := range list(t) {
		if !p.ours() || strings.HasPrefix(p.name(), "tests") {
			continue
		}
		for _, file := range p.files() {
			for _, problem := range unnamedEvents(t, file, read(t, file)) {
				t.Error(problem)
			}
		}
	}
}

func TestEventChecker(t *testing.T) {
	text := []byte(`package a
func f() { log.Warn("a", "event", "a"); d.log.Warn("b") }`)
	if got := unnamedEvents(t, "a.go", text); len(got) != 1 {
		t.Errorf("got the problems %q, want one", got)
	}
}
