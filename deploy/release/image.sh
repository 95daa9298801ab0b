#!/bin/sh
# Adds the container image to a release, with one variant for each of the release's Linux archives.
#
# Usage: VERSION=X.Y.Z image.sh DIR
set -eu
umask 022 # The image keeps the modes of its files.
: "${VERSION:?set VERSION to the version of the release}"
version=${VERSION#v}
out=$(cd "$1" && pwd)
cd "$(dirname "$0")"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# The release's files take the place of the Containerfile's build stage.
context=$work/context
mkdir -p "$context/out/data" "$context/out/licenses"
mkdir -p "$context/out/certs/nodes" "$context/out/certs/router" "$context/out/certs/prometheus"
sed -e '/^FROM scratch/,$!d' -e '/^HEALTHCHECK/d' -e 's/--from=build //' ../container/Containerfile >"$context/Containerfile"

image=localhost/stockade:$version
podman manifest rm "$image" >/dev/null 2>&1 || true
for archive in "$out/stockade-$version-linux-"*.tar.gz; do
  folder=$(basename "$archive" .tar.gz)
  tar -xf "$archive" -C "$work"
  cp "$work/$folder/stockade" "$context/out"
  cp "$work/$folder/LICENSE" "$work/$folder/THIRD-PARTY-NOTICES.txt" "$context/out/licenses"
  podman build --quiet --layers=false --identity-label=false --platform "linux/${folder##*-}" --manifest "$image" \
    --build-arg VERSION="$version" --build-arg REVISION="$(git rev-parse HEAD)" "$context" >>"$work/variants"
done

file=stockade-image-$version.tar
podman manifest push --quiet --all "$image" "oci-archive:$out/$file:$image" >/dev/null
podman manifest rm "$image" >/dev/null
xargs podman rmi <"$work/variants" >/dev/null

cd "$out"
sha256sum "$file" >>SHA256SUMS
echo "Added the container image $image. Load it with: podman load -i $out/$file"
