#!/bin/sh
# Prints the version of this commit. Tags are vX.Y.0, and the last number counts the commits since: installers compare
# versions and not contents, so each commit needs a higher one, in a form that all of them take. The first tag must be v0.2.0 or
# higher, and the clone must have all commits.
set -eu
cd "$(dirname "$0")"
[ "$(git rev-parse --is-shallow-repository)" = false ] || echo "this clone lacks commits, so the version is too low: git fetch --unshallow" >&2
tag=$(git describe --tags --abbrev=0 --match 'v*.*.0' 2>/dev/null || true)
base=${tag:-v0.1.0}
base=${base#v}
commits=$(git rev-list --count "${tag:+$tag..}HEAD")
echo "${base%.0}.$commits"
