#!/bin/sh
# clients.sh DIR packs the clients for TypeScript, Python and PHP into DIR, as npm, pip and Composer install them.
set -eu
mkdir -p "$1"
out=$(cd "$1" && pwd)
cd "$(dirname "$0")/../.."
version=${VERSION:-$(deploy/release/version.sh)}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp -r --parents LICENSE package.json composer.json router/client/typescript router/client/python router/client/php "$work"
cd "$work"

npm version --silent --no-git-tag-version --allow-same-version "$version" >/dev/null
mv "$(npm pack --silent)" "$out/stockade-npm-$version.tgz"

sed -i "s/^version = .*/version = \"$version\"/" router/client/python/pyproject.toml
cp LICENSE router/client/python
$python -m pip wheel --quiet --no-deps --no-build-isolation --wheel-dir "$out" router/client/python

sed -i "s/^{/{\n    \"version\": \"$version\",/" composer.json
tar --exclude '*.tmpl' -czf "$out/stockade-php-$version.tar.gz" LICENSE composer.json router/client/php
