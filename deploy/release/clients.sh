#!/bin/sh
# clients.sh DIR packs the clients for TypeScript, Python and PHP into DIR, as npm, pip and Composer install them.
set -eu

# build_wheel ARGUMENT... runs "pip wheel" with the installed build tools if they are recent enough. Otherwise, pip downloads them.
build_wheel() {
  for python in python3 /usr/bin/python3; do
    if $python -c 'import setuptools, wheel, pip; assert int(setuptools.__version__.split(".")[0]) >= 61' 2>/dev/null; then
      $python -m pip wheel --no-build-isolation "$@"
      return
    fi
  done
  python3 -m pip wheel "$@"
}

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
build_wheel --quiet --no-deps --wheel-dir "$out" router/client/python
# An old setuptools ignores pyproject.toml, and builds an empty package with another name.
ls "$out"/stockade-*.whl >/dev/null || { echo "pip built the wrong package. Upgrade pip, and try again." >&2; exit 1; }

sed -i "s/^{/{\n    \"version\": \"$version\",/" composer.json
tar --exclude '*.tmpl' -czf "$out/stockade-php-$version.tar.gz" LICENSE composer.json router/client/php
