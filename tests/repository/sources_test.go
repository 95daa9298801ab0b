package repository

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// sources reads the declarations of any package from its source, including unexported ones and those of tests.
type sources struct {
	t     *testing.T
	files map[string]string // The key is the path from the root.
}

func readSources(t *testing.T) sources { return sources{t, readRepositoryFiles(t)} }

// paths returns the files that match any of the space-separated patterns of path.Match. It omits Go's test files unless the
// pattern asks for them.
func (s sources) paths(patterns string) (paths []string) {
	s.t.Helper()
	for pattern := range strings.FieldsSeq(patterns) {
		for name := range s.files {
			isUnwantedTest := strings.HasSuffix(name, "_test.go") && !strings.HasSuffix(pattern, "_test.go")
			if matches, _ := path.Match(pattern, name); matches && !isUnwantedTest {
				paths = append(paths, name)
			}
		}
	}
	if len(paths) == 0 {
		s.t.Fatalf("no file matches %s", patterns)
	}
	slices.Sort(paths)
	return paths
}

// declaration is a top-level function, type, variable or constant.
type declaration struct {
	name, text string
	node       ast.Node
}

// declarations returns the declarations of the Go files that match a pattern, in their order.
func (s sources) declarations(pattern string) (all []declaration) {
	s.t.Helper()
	for _, name := range s.paths(pattern) {
		text := s.files[name]
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
		if err != nil {
			s.t.Fatal(err)
		}
		add := func(name *ast.Ident, node ast.Node) {
			all = append(all, declaration{name.Name, text[node.Pos()-file.FileStart : node.End()-file.FileStart], node})
		}
		ast.Inspect(file, func(node ast.Node) bool {
			switch node := node.(type) {
			case *ast.FuncDecl:
				add(node.Name, node)
			case *ast.TypeSpec:
				add(node.Name, node)
			case *ast.ValueSpec:
				add(node.Names[0], node)
			default:
				return true
			}
			return false
		})
	}
	return all
}

// text returns the text of a place, which is a pattern of files, or "pattern#name" for a Go declaration in those files.
func (s sources) text(place string) string {
	s.t.Helper()
	var text strings.Builder
	pattern, name, isDeclaration := strings.Cut(place, "#")
	if !isDeclaration {
		for _, file := range s.paths(pattern) {
			text.WriteString(s.files[file])
		}
		return text.String()
	}
	for _, d := range s.declarations(pattern) {
		if d.name == name {
			text.WriteString(d.text)
		}
	}
	if text.Len() == 0 {
		s.t.Fatalf("%s does not declare %s", pattern, name)
	}
	return text.String()
}

// find returns the first group of each match of a regular expression in a place, without duplicates.
func (s sources) find(place, expression string) (found []string) {
	s.t.Helper()
	for _, match := range regexp.MustCompile(expression).FindAllStringSubmatch(s.text(place), -1) {
		if !slices.Contains(found, match[1]) {
			found = append(found, match[1])
		}
	}
	return found
}

// structField is a field of a struct type.
type structField struct {
	name, typeName        string
	jsonName, jsonOptions string
}

// structs returns the fields of the struct types in the Go files that match a pattern. The fields of an embedded struct take
// its place. A type that is defined as another struct type has that type's fields.
func (s sources) structs(pattern string) map[string][]structField {
	s.t.Helper()
	definitions := make(map[string]ast.Expr)
	for _, d := range s.declarations(pattern) {
		if spec, isType := d.node.(*ast.TypeSpec); isType {
			definitions[d.name] = spec.Type
		}
	}
	structs := make(map[string][]structField)
	for name, definition := range definitions {
		structs[name] = fieldsOf(definition, definitions)
	}
	maps.DeleteFunc(structs, func(_ string, fields []structField) bool { return fields == nil })
	return structs
}

func fieldsOf(definition ast.Expr, definitions map[string]ast.Expr) (fields []structField) {
	switch definition := definition.(type) {
	case *ast.Ident:
		return fieldsOf(definitions[definition.Name], definitions)
	case *ast.StarExpr:
		return fieldsOf(definition.X, definitions)
	case *ast.StructType:
		for _, f := range definition.Fields.List {
			var tag reflect.StructTag
			if f.Tag != nil {
				tag = reflect.StructTag(strings.Trim(f.Tag.Value, "`"))
			}
			jsonName, jsonOptions, _ := strings.Cut(tag.Get("json"), ",")
			if len(f.Names) == 0 {
				fields = append(fields, fieldsOf(f.Type, definitions)...)
			}
			for _, name := range f.Names {
				fields = append(fields, structField{name.Name, types.ExprString(f.Type), jsonName, jsonOptions})
			}
		}
	}
	return fields
}

func hasField(fields []structField, name string) bool {
	return slices.ContainsFunc(fields, func(f structField) bool { return f.name == name })
}
