package presubmit

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Tests wait with package harness. A sleep in real time needs a comment on its line, which says why time itself matters.
func TestWaits(t *testing.T) {
	for _, p := range list(t) {
		if !p.ours() || strings.HasPrefix(p.name(), "tests/bench") {
			continue
		}
		for _, path := range realTimeTests(t, p) {
			for _, finding := range badWaits(t, path, read(t, path)) {
				t.Error(finding)
			}
		}
	}
}

func TestBadWaits(t *testing.T) {
	for body, want := range map[string]string{
		"time.Sleep(d)":                                              "sleep",
		"time.Sleep(d) // the TTL expires":                           "",
		"select { case <-c: t.Fail(); case <-time.After(d): }":       "sleep",
		"select { case <-c: case <-time.After(d): t.Fatal() }":       "",
		"for !ok() { time.Sleep(d) } // a reason":                    "loop",
		"for ; time.Now().Before(end); time.Sleep(d) {} // a reason": "loop",
		"for !stopped() { time.Sleep(d) } // paces the queries":      "",
		"for range 3 { time.Sleep(d) } // the TTL expires":           "",
	} {
		got := strings.Join(badWaits(t, "x.go", []byte("package x\nfunc f() {\n"+body+"\n}")), "\n")
		if (got == "") != (want == "") || !strings.Contains(got, ": this "+want) && want != "" {
			t.Errorf("%s: got %q, want %q", body, got, want)
		}
	}
}

// realTimeTests returns a package's test files, without those that run on the fake clock of testing/synctest.
// These include the files that only use another file's bubble, unless they import the harness.
func realTimeTests(t *testing.T, p *pkg) []string {
	files := p.testFiles()
	if p.name() == "tests/harness" {
		return slices.DeleteFunc(p.files(), func(path string) bool { return filepath.Base(path) == "wait.go" })
	}
	imports := func(name string) func(string) bool {
		return func(path string) bool { return strings.Contains(string(read(t, path)), "\t\""+name+"\"\n") }
	}
	fake, harness := imports("testing/synctest"), imports(module+"tests/harness")
	shared := slices.ContainsFunc(files, fake)
	return slices.DeleteFunc(files, func(path string) bool { return fake(path) || shared && !harness(path) })
}

// badWaits lists a file's wait loops and unexplained sleeps. Benchmarks are exempt.
func badWaits(t *testing.T, path string, text []byte) (found []string) {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, path, text, 0)
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(string(text), "\n")
	ast.PreorderStack(file, nil, func(n ast.Node, parents []ast.Node) bool {
		if f, ok := n.(*ast.FuncDecl); ok && strings.HasPrefix(f.Name.Name, "Benchmark") {
			return false
		}
		if !sleeps(n) {
			return true
		}
		at := positions.Position(n.Pos())
		_, reason, _ := strings.Cut(lines[at.Line-1], " // ")
		switch {
		case repeated(parents) && !strings.HasPrefix(reason, "paces "):
			found = append(found, at.String()+`: this loop must be harness.Await, Within or Retry, or have a comment "paces .."`)
		case reason == "":
			found = append(found, at.String()+": this sleep must wait for an effect instead, or have a comment on why time itself matters")
		}
		return true
	})
	return found
}

// sleeps reports whether n is a sleep, or a timeout that has no consequence.
func sleeps(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.CallExpr:
		return types.ExprString(n.Fun) == "time.Sleep"
	case *ast.CommClause:
		receive, ok := n.Comm.(*ast.ExprStmt)
		return ok && len(n.Body) == 0 && strings.HasPrefix(types.ExprString(receive.X), "<-time.After(")
	}
	return false
}

// repeated reports whether the innermost function has a loop around the node, other than over a range.
func repeated(parents []ast.Node) bool {
	for _, n := range slices.Backward(parents) {
		switch n.(type) {
		case *ast.ForStmt:
			return true
		case *ast.FuncLit:
			return false
		}
	}
	return false
}
