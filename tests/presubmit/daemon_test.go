package presubmit

import (
	"go/ast"
	"go/parser"
	"go/token"
	"strings"
	"testing"
)

// daemon only wires. If it outgrows these limits, give the new state an owner.
func TestDaemonOnlyWires(t *testing.T) {
	const maxLines, maxFields, maxMethods = 2000, 25, 60
	lines, fields, methods := 0, 0, 0
	for _, file := range list(t)[module+"internal/daemon"].files() {
		text := string(read(t, file))
		lines += strings.Count(text, "\n")
		methods += strings.Count(text, " *instance) ")
		tree, err := parser.ParseFile(token.NewFileSet(), file, text, 0)
		if err != nil {
			t.Fatal(err)
		}
		for n := range ast.Preorder(tree) {
			if spec, ok := n.(*ast.TypeSpec); ok && spec.Name.Name == "instance" {
				fields = spec.Type.(*ast.StructType).Fields.NumFields()
			}
		}
	}
	if lines > maxLines || fields == 0 || fields > maxFields || methods > maxMethods {
		t.Errorf("daemon has %d lines, and instance has %d fields and %d methods; the limits are %d, %d and %d", lines, fields, methods, maxLines, maxFields, maxMethods)
	}
}
