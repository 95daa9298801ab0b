#!/bin/sh
# Prints the version of the current commit. docs/contributing/releases.md has the rules, and scripts/version_test.go tests them.
#
# Package managers compare versions and not contents, so each commit needs a higher version than its ancestors.
# X.Y.Z-alpha.N is a pre-release for npm, Composer and Helm. nFPM converts it to X.Y.Z~alpha.N, and pip to X.Y.ZaN.
set -eu
cd "$(dirname "$0")"

fail() {
  echo "Cannot determine the version: $1" >&2
  exit 1
}

# highest_release OPTION... prints the highest release among the tags that the options of "git tag" select. Earlier
# commits were packaged as 0.1.N, so releases start at v0.2.0.
highest_release() {
  number='(0|[1-9][0-9]*)'
  git tag --list --sort=-version:refname "$@" | grep -Ex "v$number\.$number\.$number" | grep -v '^v0\.[01]\.' | head -n 1
}

# is_on_patch_branch TAG succeeds if the commit contains no commit of main that came after the release. A local main can
# be out of date, so the remote branches count too.
is_on_patch_branch() {
  mains=$(git for-each-ref --format='%(objectname)' refs/heads/main 'refs/remotes/*/main')
  # shellcheck disable=SC2086 # Each commit is one word.
  if [ -z "$mains" ] || ! fork=$(git merge-base HEAD $mains); then
    echo "Warning: This clone lacks the history of main, so the commit counts as part of main." \
      "On a patch branch, run: git fetch origin main:refs/remotes/origin/main" >&2
    return 1
  fi
  git merge-base --is-ancestor "$fork" "$1"
}

commit_count=$(git rev-list --count HEAD) || fail "this directory is not a Git clone. Build from a clone."

tag=$(highest_release --points-at HEAD)
if [ -z "$tag" ]; then
  invalid_tag=$(git tag --list --points-at HEAD 'v[0-9]*' | head -n 1)
  [ -z "$invalid_tag" ] || fail "the tag $invalid_tag is not a release. Use the form vX.Y.Z, and at least v0.2.0."
elif [ -z "$(git status --porcelain)" ]; then
  echo "${tag#v}"
  exit
else
  echo "Warning: This build is a pre-release, because the files differ from $tag. To list them, run: git status" >&2
fi

if [ "$(git rev-parse --is-shallow-repository)" = true ]; then
  echo "Warning: The version is too low, because this clone is shallow. Run: git fetch --unshallow" >&2
fi

if git config --get-regexp '^remote\..*\.tagopt$' 'no-tags' >/dev/null; then
  echo "Warning: The version can be too low, because this clone fetches no tags. Run: git fetch --tags" >&2
fi

previous=$(highest_release --merged HEAD)
IFS=. read -r major minor patch <<END
${previous#v}
END

if [ -z "$previous" ]; then
  next=0.2.0
elif is_on_patch_branch "$previous"; then
  next=$major.$minor.$((patch + 1))
else
  next=$major.$((minor + 1)).0
fi
echo "$next-alpha.$commit_count"
