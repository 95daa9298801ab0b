package scripts

import (
	"strings"
	"testing"
)

func TestMissingPHPExtensionIsReported(t *testing.T) {
	r := newRepository(t, "scripts/install.sh")
	r.write("tools/php", "#!/bin/sh\n[ \"$*\" != '--ri zip' ]\n")
	// The script cannot install anything, because its PATH lacks apt-get.
	r.mustRun(`for tool in bash dirname id; do ln -s "$(command -v $tool)" tools; done`)
	output, err := r.run(`PATH="$PWD/tools" scripts/install.sh php`)
	if err == nil || !strings.Contains(output, "php-zip") || strings.Contains(output, "php-curl") {
		t.Errorf("the script printed %q and returned %v, want an error that names php-zip but not php-curl", output, err)
	}
}
