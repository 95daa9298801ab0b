#!/bin/sh
# list.sh DIR says what each file of a release is for.
set -eu
cd "$1"
for file in *; do
  case $file in
  stockade-[0-9]*.tar.gz) use="binary, manual pages and licenses: tar -xf FILE" ;;
  *.deb) use="package for Debian and Ubuntu: apt install ./FILE" ;;
  *.rpm) use="package for Red Hat and Fedora: dnf install ./FILE" ;;
  stockade-chart-*) use="Helm chart: helm install stockade FILE" ;;
  stockade-npm-*) use="JavaScript and TypeScript client: npm install ./FILE" ;;
  *.whl) use="Python client: pip install ./FILE" ;;
  stockade-php-*) use="PHP client: add it to a Composer artifact repository" ;;
  *-modules.txt) use="Go modules in each binary, with versions and checksums" ;;
  SHA256SUMS) use="checksums of the other files: sha256sum -c FILE" ;;
  *) echo "$0: no description for release file $file" >&2 && exit 1 ;;
  esac
  printf '  %-46s %s\n' "$file" "$use"
done
