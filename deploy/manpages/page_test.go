package main

import (
	"strings"
	"testing"
)

const sampleHelp = `Change stock.
.csv files are read too.

Usage:
  stockade sku [flags]

Examples:
  stockade sku put 'a b' \
    --on-hand 1

  stockade sku list

Use:
  availability  Show whether a SKU
                can be bought
  help          Help about any
                command

Flags:
  -h, --help        help for sku
      --certs DIR   directory with certificates, as for
                    --ops-url

Global Flags:
      --json   print JSON

Use "stockade sku [command] --help" for more information about a command.
`

const wantPage = `.TH STOCKADE-SKU 1 2026-01-02 "Stockade 0.2.0"
.nh
.ad l
.SH NAME
stockade\-sku \- Stock
.SH SYNOPSIS
.nf
stockade sku [flags]
.fi
.SH DESCRIPTION
Change stock.
\&.csv files are read too.
.SH COMMANDS
.TP
\fBstockade\-sku\-availability\fR(1)
Show whether a SKU can be bought
.SH OPTIONS
.TP
\fB\-h, \-\-help\fR
help for sku
.TP
\fB\-\-certs DIR\fR
directory with certificates, as for \-\-ops\-url
.TP
\fB\-\-json\fR
print JSON
.SH EXAMPLES
.nf
stockade sku put \(aqa b\(aq \e
  \-\-on\-hand 1

stockade sku list
.fi
.SH SEE ALSO
\fBstockade\fR(1),
\fI/usr/share/doc/stockade/README.md\fR
`

func TestFormatManPage(t *testing.T) {
	c, err := parseHelp([]string{"stockade", "sku"}, "Stock", sampleHelp)
	if got := c.formatManPage("0.2.0", "2026-01-02"); err != nil || got != wantPage {
		t.Errorf("got the error %v and the page\n%s\nwant no error and\n%s", err, got, wantPage)
	}
}

// TestMalformedHelpIsRejected checks that a help text in an unexpected format is an error, so that a release fails
// instead of shipping a wrong page.
func TestMalformedHelpIsRejected(t *testing.T) {
	for _, other := range []string{strings.Replace(sampleHelp, "Usage:", "Call:", 1), strings.Replace(sampleHelp, "DIR   ", "DIR\n      ", 1)} {
		if _, err := parseHelp([]string{"stockade"}, "", other); err == nil {
			t.Errorf("parseHelp accepted this text, want an error:\n%s", other)
		}
	}
}
