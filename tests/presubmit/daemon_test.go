package presubmit

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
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

// Admin and Member only wire their parts. If a type outgrows these limits, give the new state a part of its own.
func TestPartsStaySmall(t *testing.T) {
	const maxMethodsOfPart = 25
	for _, c := range []struct {
		pkg, whole string
		maxMethods int
	}{
		{"internal/operate/admin", "Admin", 5},
		{"internal/owners/member", "Member", 32},
	} {
		methods, heldTypes := methodsAndFields(t, c.pkg)
		if n := methods[c.whole]; n == 0 || n > c.maxMethods {
			t.Errorf("%s: %s has %d methods, want 1 to %d", c.pkg, c.whole, n, c.maxMethods)
		}
		for name, n := range methods {
			if name != c.whole && n > maxMethodsOfPart {
				t.Errorf("%s: %s has %d methods, want at most %d", c.pkg, name, n, maxMethodsOfPart)
			}
		}
		for name, held := range heldTypes {
			for _, everything := range []string{c.whole, "Owners", "Uses"} {
				if name != c.whole && slices.Contains(held, everything) {
					t.Errorf("%s: %s has a field of type %s, want fields for only what it uses", c.pkg, name, everything)
				}
			}
		}
	}
}

// methodsAndFields returns the number of methods, and the types of the fields, for each type of a package.
func methodsAndFields(t *testing.T, pkg string) (map[string]int, map[string][]string) {
	methods := map[string]int{}
	fields := map[string][]string{}
	typeOf := func(f *ast.Field) string { return strings.TrimPrefix(types.ExprString(f.Type), "*") }
	for _, file := range list(t)[module+pkg].files() {
		tree, err := parser.ParseFile(token.NewFileSet(), file, read(t, file), 0)
		if err != nil {
			t.Fatal(err)
		}
		for n := range ast.Preorder(tree) {
			switch n := n.(type) {
			case *ast.FuncDecl:
				if n.Recv != nil {
					methods[typeOf(n.Recv.List[0])]++
				}
			case *ast.TypeSpec:
				if s, ok := n.Type.(*ast.StructType); ok {
					for _, f := range s.Fields.List {
						fields[n.Name.Name] = append(fields[n.Name.Name], typeOf(f))
					}
				}
			}
		}
	}
	return methods, fields
}
