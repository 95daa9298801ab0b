#!/bin/sh
# release.sh DIR makes all that is installed of Stockade: programs, packages for Linux, a chart, and the
# clients. VERSION names it, and PLATFORMS are those to build for; one of them must be this machine's.
set -eu
umask 022 # archives and packages keep the modes of their files
: "${VERSION:?the version is unknown. Correct the error above, or set VERSION}"
rm -rf "$1"
mkdir -p "$1"
out=$(cd "$1" && pwd)
cd "$(dirname "$0")"
export VERSION="${VERSION#v}"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# pack FILE FOLDER makes an archive of a folder of $work. Unpacked by root, it must not belong to the user who made it.
pack() { tar --owner 0 --group 0 --numeric-owner -czf "$out/$1" -C "$work" "$2"; }

# A folder for each platform, with its program.
names="-X main.version=$VERSION -X main.commit=$(git rev-parse --short=12 HEAD)"
folders=
for platform in $PLATFORMS; do
  folder=stockade-$VERSION-${platform%/*}-${platform#*/}
  folders="$folders $folder"
  GOOS=${platform%/*} GOARCH=${platform#*/} CGO_ENABLED=0 go -C ../.. build -trimpath -ldflags "-s -w $names" \
    -o "$work/$folder/stockade" ./cmd/stockade
  go -C "$work" version -m "$folder/stockade" >>"$out/stockade-$VERSION-modules.txt"
done

own=$work/stockade-$VERSION-$(go env GOHOSTOS)-$(go env GOHOSTARCH)/stockade
mkdir -p "$work/licenses" "$work/man/man1"
cp ../../LICENSE "$work/licenses"
# shellcheck disable=SC2086 # a word for each
./notices.sh $PLATFORMS >"$work/licenses/THIRD-PARTY-NOTICES.txt"
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct) go -C ../.. run ./deploy/manpages "$work/man/man1" "$VERSION"
for folder in $folders; do
  cp -r "$work"/licenses/* "$work/man" "$work/$folder"
  pack "$folder.tar.gz" "$folder"
done

go -C ../.. run ./internal/manual/install "$work/manual"

# Packages have the program in /usr/bin.
mkdir -p "$work/systemd"
for unit in ../systemd/*.service ../systemd/*.timer; do
  sed 's,/usr/local/bin/,/usr/bin/,' "$unit" >"$work/systemd/$(basename "$unit")"
done
for shell in bash fish zsh; do "$own" completion $shell >"$work/$shell"; done
gzip -9n "$work"/man/man1/*
gzip -9n >"$work/changelog.gz" <<END
stockade ($(echo "$VERSION" | sed 's/-/~/')) unstable; urgency=medium

  * Commit $(git rev-parse --short=12 HEAD). See CHANGELOG.md in this directory.

 -- $(sed -n 's/^maintainer: //p' nfpm.yaml)  $(git log -1 --format=%cD)
END
for platform in $PLATFORMS; do
  [ "${platform%/*}" = linux ] || continue
  export FILES="$work" ARCH="${platform#*/}"
  install "$work/stockade-$VERSION-linux-$ARCH/stockade" "$work/binary"
  for kind in deb rpm; do go tool nfpm package --packager $kind --target "$out/" >/dev/null; done
done

cp -r ../kubernetes/chart "$work/stockade"
sed -i -e "s/^version: .*/version: $VERSION/" -e "s/^appVersion: .*/appVersion: \"$VERSION\"/" "$work/stockade/Chart.yaml"
sed -i "s/^image: .*/image: stockade:$VERSION/" "$work/stockade/values.yaml"
pack "stockade-chart-$VERSION.tgz" stockade

./clients.sh "$out"
(cd "$out" && sha256sum -- * >SHA256SUMS)
echo "Stockade $VERSION is in $out:"
./list.sh "$out"
