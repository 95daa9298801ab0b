#!/bin/sh
# Lints a separate Go module with the repository's configuration, and reports the findings in the given files. Without
# files it does nothing, because compiling a module for the linter can take minutes.
#
# Usage, in the root of the repository: lint-module.sh MODULE [FILE...]
set -eu
root=$(pwd)
module=$1
shift
[ $# != 0 ] || exit 0

linter=$("${GO:-go}" tool -modfile=tools.mod -n golangci-lint)
patch=$(mktemp)
trap 'rm -f "$patch"' EXIT

# The linter analyzes whole packages, but can limit its report to the files that a patch changes. The paths in
# the patch must be relative to the module, or the linter reports nothing.
for file in "$@"; do
  printf '%s\n' '--- /dev/null' "+++ b/${file#"$module"/}" '@@ -0,0 +1 @@' '+'
done >"$patch"

cd "$module"
"$linter" run --config "$root/.golangci.yml" --allow-parallel-runners --new-from-patch "$patch" --whole-files ./...
