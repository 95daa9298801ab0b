// Package manual provides the manual that the admin port serves and that the Linux packages install.
//
// The manual has the files of stockade.ManualSources. The contents of the directory docs are at its top, and every other
// file has its path in the repository. Links are adjusted to that layout.
package manual

//go:generate go run ./apiref ../../router/httpapi/openapi.json ../../docs/reference

import (
	"fmt"
	"io/fs"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"sync"

	"stockade"
)

// sourcePaths maps the name of each file in the manual to its path in the repository.
var sourcePaths = sync.OnceValue(func() map[string]string {
	paths := make(map[string]string)
	// Walking embedded files cannot fail.
	_ = fs.WalkDir(stockade.ManualSources, ".", func(source string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			paths[nameInManual(source)] = source
		}
		return err
	})
	return paths
})

func nameInManual(source string) string { return strings.TrimPrefix(source, "docs/") }

// Names returns the names of all files in the manual, such as runbooks/StockadeDown.md, in no particular order.
func Names() []string {
	var names []string
	for name := range sourcePaths() {
		names = append(names, name)
	}
	return names
}

// ReadFile returns a file of the manual. The error is fs.ErrNotExist if the manual has no such file.
func ReadFile(name string) ([]byte, error) {
	source, exists := sourcePaths()[name]
	if !exists {
		return nil, fs.ErrNotExist
	}
	content, err := stockade.ManualSources.ReadFile(source)
	if err != nil || path.Ext(name) != ".md" {
		return content, err
	}
	return adjustLinks(source, content), nil
}

// inlineLink matches a link in Markdown. Its groups are the text and the destination.
var inlineLink = regexp.MustCompile(`\[((?:[^\[\]]|\[[^\[\]]*\])*)\]\(([^()\s]+)\)`)

// adjustLinks makes the links of a page work in the manual. A link to a file that only the repository has becomes text
// that gives the file's path.
func adjustLinks(source string, markdown []byte) []byte {
	isLink := linkDestinations(markdown) // The pattern also matches code, such as handlers[name](request).
	return inlineLink.ReplaceAllFunc(markdown, func(link []byte) []byte {
		groups := inlineLink.FindSubmatch(link)
		text, destination := string(groups[1]), string(groups[2])
		file, _, _ := strings.Cut(destination, "#")
		if !isLink[destination] || file == "" || strings.Contains(file, ":") {
			return link
		}
		target := path.Join(path.Dir(source), file)
		if sourcePaths()[nameInManual(target)] != target {
			return []byte(describeRepositoryFile(text, target))
		}
		// Rel cannot fail for two paths below the same root.
		relative, _ := filepath.Rel(path.Dir(nameInManual(source)), nameInManual(target))
		fragment := destination[len(file):]
		return fmt.Appendf(nil, "[%s](%s%s)", text, filepath.ToSlash(relative), fragment)
	})
}

// describeRepositoryFile returns the replacement for a link with the given text.
func describeRepositoryFile(text, target string) string {
	if textIsPath := strings.HasSuffix("/"+target, "/"+strings.Trim(text, "`/")); textIsPath {
		return fmt.Sprintf("`%s` (in the source repository)", target)
	}
	return fmt.Sprintf("%s (`%s` in the source repository)", text, target)
}
