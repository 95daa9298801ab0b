// Package console contains the web console: its static files, and the live data that it shows during a sale.
// Package httpapi serves both.
//
// Each process has a Recorder, which takes a sample every second and keeps the last five minutes. An Aggregator
// combines the samples of all nodes while a console is open, and does nothing otherwise.
//
// The page consists of index.html and the CSS and JavaScript files in assets, which need no build step.
// assets/vendor contains third-party files and their licenses. DESIGN.md explains the design.
package console

import (
	"embed"
	"io/fs"
)

//go:embed assets
var assets embed.FS

//go:embed index.html
var index []byte

// IndexHTML returns the HTML of the console's page.
func IndexHTML() []byte { return index }

// Assets returns the scripts, styles and other files that the page loads.
func Assets() fs.FS {
	files, err := fs.Sub(assets, "assets")
	if err != nil {
		panic(err) // fs.Sub fails only for an invalid path.
	}
	return files
}
