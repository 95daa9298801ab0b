#!/bin/sh
# notices.sh PLATFORM… prints the licences and notices of all that others wrote of the program for these platforms.
set -eu
cd "$(dirname "$0")/../.."
export LC_ALL=C CGO_ENABLED=0

heading() { printf '\n%s\n%s\n' ================================================================================ "$1"; }

# show ROOT prints the files whose names it reads, each under its name below ROOT.
show() {
  while read -r file; do
    printf '\n--- %s\n\n' "${file#"$1"/}"
    tr -d '\r' <"$file"
  done
}

# terms ROOT reads folders of packages, and lists the files with terms that are in them, or above them up to ROOT. Modules
# keep code of others in folders with licences of their own.
terms() {
  while read -r dir; do
    while [ "${#dir}" -ge "${#1}" ]; do
      echo "$dir"
      dir=${dir%/*}
    done
  done | sort -u | while read -r dir; do
    for file in "$dir"/*; do
      case ${file##*/} in
      *.go) ;;
      LICEN[CS]E* | [Ll]icen[cs]e* | *-LICENSE* | COPYING* | COPYRIGHT* | NOTICE* | PATENTS*) [ -d "$file" ] || echo "$file" ;;
      esac
    done
  done
}

# A line for each package of another module: the module, its folder, and the package's.
# shellcheck disable=SC2016 # the variable is the template's
format='{{$dir := .Dir}}{{with .Module}}{{if not .Main}}{{with or .Replace .}}{{.Path}}@{{.Version}}|{{.Dir}}|{{$dir}}{{end}}{{end}}{{end}}'
packages=$(for platform in "$@"; do GOOS=${platform%/*} GOARCH=${platform#*/} go list -deps -f "$format" ./cmd/stockade || exit; done)

cat <<'END'
Stockade is under the Apache License 2.0. Its program contains the works of others
that follow, under their own terms. The Go modules are unchanged: the command under
each name gets its source, also of those under the Mozilla Public License 2.0.
END

heading "Go $(go env GOVERSION): the runtime and the standard library"
echo "Source: https://go.dev/dl/"
root=$(go env GOROOT)
# Linux distributions move these files out of GOROOT, each to a different place. The Go project's modules have the same files.
[ -f "$root/LICENSE" ] && [ -f "$root/PATENTS" ] || root=$(go list -m -f '{{.Dir}}' golang.org/x/sys)
printf '%s\n' "$root/LICENSE" "$root/PATENTS" | show "$root"

for file in router/console/assets/vendor/*.LICENSE; do
  heading "$(basename "$file" .LICENSE), in the console"
  echo "$file" | show "${file%/*}"
done

echo "${packages:?}" | cut -d '|' -f 1,2 | sort -u | while IFS='|' read -r module root; do
  files=$(echo "$packages" | awk -F '|' -v module="$module" '$1 == module { print $3 }' | terms "$root")
  [ -n "$files" ] || { echo "$module has no file with a licence" >&2; exit 1; }
  heading "$module"
  echo "Source: go mod download -json $module"
  echo "$files" | show "$root"
done
