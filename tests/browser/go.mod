module stockade/tests/browser

go 1.26.0

require (
	github.com/chromedp/cdproto v0.162.1
	github.com/chromedp/chromedp v0.24.8
)

require github.com/go-json-experiment/json v1.27.2 // indirect
