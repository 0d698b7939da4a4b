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

// daemon only wires. Each further field of instance would be state that has no owner.
func TestDaemonOnlyWires(t *testing.T) {
	const maxFields = 25
	if n := len(listFieldTypes(t, "internal/daemon")["instance"]); n == 0 || n > maxFields {
		t.Errorf("daemon's instance has %d fields, want 1 to %d; give new state an owner", n, maxFields)
	}
}

// Admin and Member only wire their parts. A part that held the whole could reach every other part.
func TestPartsNameWhatTheyUse(t *testing.T) {
	for pkg, whole := range map[string]string{"internal/status/admin": "Admin", "internal/service/member": "Member"} {
		fieldTypes := listFieldTypes(t, pkg)
		if fieldTypes[whole] == nil {
			t.Errorf("%s has no struct %s; correct this test", pkg, whole)
		}
		for name, held := range fieldTypes {
			for _, everything := range []string{whole, "Services", "Uses"} {
				if name != whole && slices.Contains(held, everything) {
					t.Errorf("%s: %s has a field of type %s, want fields for only what it uses", pkg, name, everything)
				}
			}
		}
	}
}

// listFieldTypes returns the type of each field, for each struct of a package.
func listFieldTypes(t *testing.T, pkg string) map[string][]string {
	fields := map[string][]string{}
	typeOf := func(f *ast.Field) string { return strings.TrimPrefix(types.ExprString(f.Type), "*") }
	for _, file := range list(t)[module+pkg].files() {
		tree, err := parser.ParseFile(token.NewFileSet(), file, read(t, file), 0)
		if err != nil {
			t.Fatal(err)
		}
		for n := range ast.Preorder(tree) {
			spec, ok := n.(*ast.TypeSpec)
			if !ok {
				continue
			}
			if s, ok := spec.Type.(*ast.StructType); ok {
				for _, f := range s.Fields.List {
					for range max(1, len(f.Names)) { // an embedded field has no name
						fields[spec.Name.Name] = append(fields[spec.Name.Name], typeOf(f))
					}
				}
			}
		}
	}
	return fields
}
