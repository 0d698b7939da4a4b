//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"

	"geodns/tests/harness/builder"
)

// function is a test function, with what it and its helpers in the same package refer to.
// Reading the source means that no list of random tests can fall out of date.
type function struct {
	pkg, name string
	// selectors are the references to the packages suite and rapid, such as "suite.Lab.Only".
	selectors []string
	// calls are the names of the helpers.
	calls []string
}

func (f function) uses(selectors ...string) bool {
	return slices.ContainsFunc(selectors, func(s string) bool { return slices.Contains(f.selectors, s) })
}

// findFunctions returns the test functions of the tree at root.
func findFunctions(ctx context.Context, root string) (all []function, err error) {
	out, err := builder.Output(ctx, root, "go", "list", "-json=Dir,ImportPath,TestGoFiles,XTestGoFiles", "./...")
	if err != nil {
		return nil, err
	}
	for listing := json.NewDecoder(bytes.NewReader(out)); listing.More(); {
		var p struct {
			Dir, ImportPath           string
			TestGoFiles, XTestGoFiles []string
		}
		if err := listing.Decode(&p); err != nil {
			return nil, fmt.Errorf("cannot read the output of go list: %w", err)
		}
		for _, names := range [][]string{p.TestGoFiles, p.XTestGoFiles} {
			found, err := functionsIn(strings.TrimPrefix(p.ImportPath, "geodns/"), p.Dir, names)
			if err != nil {
				return nil, err
			}
			all = append(all, found...)
		}
	}
	return all, nil
}

// functionsIn returns the test functions in the files of one package.
func functionsIn(pkg, dir string, names []string) (found []function, err error) {
	positions := token.NewFileSet()
	var files []*ast.File
	for _, name := range names {
		file, err := parser.ParseFile(positions, filepath.Join(dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	s := newSource(positions, files)
	for _, file := range files {
		for _, declaration := range file.Decls {
			d, ok := declaration.(*ast.FuncDecl)
			if ok && isTest(d) {
				f := function{pkg: pkg, name: d.Name.Name}
				s.follow(d, &f, map[ast.Node]bool{})
				found = append(found, f)
			}
		}
	}
	return found, nil
}

func isTest(d *ast.FuncDecl) bool {
	return d.Recv == nil && strings.HasPrefix(d.Name.Name, "Test") && d.Name.Name != "TestMain"
}

// source resolves the names in a package's test files to their declarations.
type source struct {
	uses         map[*ast.Ident]types.Object
	declarations map[token.Pos]ast.Node // by the position of the declared name
}

func newSource(positions *token.FileSet, files []*ast.File) *source {
	s := &source{uses: map[*ast.Ident]types.Object{}, declarations: map[token.Pos]ast.Node{}}
	// Without the imports there are errors, but the package's own names still resolve.
	checker := types.Config{Error: func(error) {}}
	_, _ = checker.Check("tests", positions, files, &types.Info{Uses: s.uses})
	for _, file := range files {
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				s.declarations[n.Name.Pos()] = n
				return false
			case *ast.ValueSpec: // a table of cases may hold functions
				for _, name := range n.Names {
					s.declarations[name.Pos()] = n
				}
				return false
			}
			return true
		})
	}
	return s
}

// follow adds what a declaration refers to, directly or through other declarations.
func (s *source) follow(declaration ast.Node, f *function, seen map[ast.Node]bool) {
	seen[declaration] = true
	ast.Inspect(declaration, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			text := types.ExprString(n)
			if strings.HasPrefix(text, "suite.") || strings.HasPrefix(text, "rapid.") {
				f.selectors = append(f.selectors, text)
			}
		case *ast.Ident:
			if next := s.declarationOf(n); next != nil && !seen[next] {
				f.calls = append(f.calls, n.Name)
				s.follow(next, f, seen)
			}
		}
		return true
	})
}

func (s *source) declarationOf(name *ast.Ident) ast.Node {
	if object := s.uses[name]; object != nil {
		return s.declarations[object.Pos()]
	}
	return nil
}
