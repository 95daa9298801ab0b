// Command generate writes the methods and types of the TypeScript, Python and PHP clients from the OpenAPI document.
// Each generated file has a template beside it, with the suffix ".tmpl".
// Run the command with "go generate ./router/client".
package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"text/template"

	"stockade/internal/clientnames"
)

// syntaxByGeneratedFile maps the path of each generated file, relative to the clients' directory, to the type syntax of
// its language.
var syntaxByGeneratedFile = map[string]typeSyntax{
	"typescript/src/operations.cjs": {}, // JavaScript has no types.
	"typescript/stockade.d.cts":     typeScriptSyntax,
	"python/stockade/api.py":        pythonSyntax,
	"python/stockade/api_types.py":  pythonSyntax,
	"php/src/Stockade.php":          phpDocSyntax,
}

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: generate OPENAPI_FILE CLIENTS_DIRECTORY")
		os.Exit(2)
	}
	if err := generate(os.Args[1], os.Args[2]); err != nil {
		fmt.Fprintln(os.Stderr, "generate:", err)
		os.Exit(1)
	}
}

// generate writes all generated files in clientsDir.
func generate(specPath, clientsDir string) error {
	files, err := renderFiles(specPath, clientsDir)
	if err != nil {
		return err
	}
	for path, content := range files {
		if err := os.WriteFile(path, content, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// renderFiles executes the templates in clientsDir, and returns the content of each generated file by its path.
func renderFiles(specPath, clientsDir string) (map[string][]byte, error) {
	api, err := readSpec(specPath)
	if err != nil {
		return nil, err
	}
	files := make(map[string][]byte)
	for name, syntax := range syntaxByGeneratedFile {
		path := filepath.Join(clientsDir, name)
		tmpl := template.New(filepath.Base(path) + ".tmpl").Funcs(templateFuncs(api, syntax))
		tmpl, err := tmpl.ParseFiles(path + ".tmpl")
		if err != nil {
			return nil, err
		}
		var content bytes.Buffer
		if err := tmpl.Execute(&content, api); err != nil {
			return nil, err
		}
		files[path] = content.Bytes()
	}
	return files, nil
}

// templateFuncs returns the functions that the templates can call.
func templateFuncs(api *spec, syntax typeSyntax) template.FuncMap {
	return template.FuncMap{
		"type":             func(s *schema) string { return api.formatType(syntax, s) },
		"phpType":          api.phpParameterType,
		"isSwitch":         api.isSwitch,
		"camel":            clientnames.CamelCase,
		"pascal":           clientnames.PascalCase,
		"pythonName":       clientnames.Python,
		"hasPythonKeyword": hasPythonKeyword,
		"list":             formatStringList,
		"wrap":             wrapIndented,
		"commentLines":     formatCommentLines,
		"blockComment":     formatBlockComment,
		"docstring":        formatDocstring,
		"escapePython":     pythonEscaper.Replace,
	}
}
