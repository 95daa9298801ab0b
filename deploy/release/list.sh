#!/bin/sh
# list.sh DIR says what each file of a release is for.
set -eu
cd "$1"
for file in *; do
  case $file in
  stockade-[0-9]*.tar.gz) use="the program for that system, with manual pages and licences: tar -xf FILE" ;;
  *.deb) use="the program as a service, for Debian and Ubuntu: apt install ./FILE" ;;
  *.rpm) use="the program as a service, for Red Hat and Fedora: dnf install ./FILE" ;;
  stockade-image-*) use="the container image: podman load -i FILE" ;;
  stockade-chart-*) use="the Helm chart: helm install stockade FILE" ;;
  stockade-npm-*) use="the client for JavaScript and TypeScript: npm install ./FILE" ;;
  *.whl) use="the client for Python: pip install ./FILE" ;;
  stockade-php-*) use="the client for PHP, for a Composer repository of the type artifact" ;;
  *-modules.txt) use="the Go modules in each program, with versions and checksums" ;;
  SHA256SUMS) use="checksums of all others: sha256sum -c FILE" ;;
  *) echo "$0 does not know what $file is for" >&2 && exit 1 ;;
  esac
  printf '  %-39s %s\n' "$file" "$use"
done
