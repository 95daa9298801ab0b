#!/bin/sh
# test.sh DIR looks into the files of a release. Then it installs its packages, each in a copy of this system that ends
# with it, sells with the settings that they bring, and upgrades and removes them. Needs root.
set -eu
# The commands under test must not inherit the developer's settings.
for setting in $(env | grep -o '^STOCKADE_[A-Z0-9_]*'); do unset "$setting"; done
fail() { echo "$1" >&2; exit 1; }

# install_deb and install_rpm run the commands of the deployment guide, and confirm their prompts.
install_deb() { yes | apt install ./$FILE; }

install_rpm() {
  # Debian's RPM database is empty. This package declares the files that every Red Hat system has.
  printf '%s\n' 'Name: system' 'Version: 1' 'Release: 1' 'Summary: Files of the base system' 'License: none' \
    'Provides: /bin/sh /usr/bin/getent /usr/bin/kill /usr/sbin/useradd' %description %files >/system.spec
  rpmbuild --quiet -bb --define '_rpmdir /system' /system.spec
  rpm -i --force-debian /system/*/*.rpm
  yes | dnf install ./$FILE
}

# installed KIND runs in the copy, whose systemctl only notes what it is told. deploy/systemd/test.sh has a real one.
installed() {
  FILE=package.$1
  if [ $$ != 1 ] || [ ! -f "/$FILE" ]; then fail "this would damage a system that is no copy"; fi
  case $1 in
  deb) again="dpkg --no-triggers -i" remove="dpkg --no-triggers -r" notices=doc ;;
  rpm) again="rpm -U --force --force-debian --nodeps" remove="rpm -e --force-debian" notices=licenses ;;
  esac
  mkdir -p /run/systemd/system
  rm -f /etc/dpkg/dpkg.cfg.d/* # images for containers leave out documents
  printf '#!/bin/sh\necho "$*" >>/told\n' >/usr/local/bin/systemctl
  install /usr/local/bin/systemctl /usr/bin/systemctl

  "install_$1" >/said 2>&1 || fail "$(cat /said)"
  grep -q 'systemctl enable --now stockade@node' /said || fail "the first install does not say how to start"
  for file in lib/systemd/system/stockade@.service lib/systemd/system/stockade-events@.service \
    share/man/man1/stockade-sku-put.1.gz share/$notices/stockade/THIRD-PARTY-NOTICES.txt \
    share/doc/stockade/guides/deploy.md share/doc/stockade/router/client/python/README.md; do
    [ -s "/usr/$file" ] || fail "/usr/$file is missing"
  done
  # shellcheck disable=SC2016 # it is Perl, as needrestart reads it
  perl -e 'our %nrconf; do "/etc/needrestart/conf.d/stockade.conf"; my $rules = $nrconf{override_rc};
    sub spared { grep { $_[0] =~ /$_/ && !$rules->{$_} } keys %$rules }
    exit !(spared(q(stockade@node.service)) && spared(q(stockade@router.service)) &&
      spared(q(stockade-events@shop.service)) && !spared("ssh.service"))' ||
    fail "needrestart is not told to leave nodes, routers and exporters alone"

  install -d -o stockade /var/lib/stockade
  setpriv --reuid stockade --regid stockade --clear-groups \
    stockade node --config /etc/stockade/node.yaml --data-dir /var/lib/stockade >/log 2>&1 &
  stockade health --wait 60s >/dev/null || fail "$(cat /log)"
  stockade bench hot --rate 100 --duration 1s --warmup 0s --quiet | grep "^proof: [1-9]"
  kill $!
  wait $!

  $again "/$FILE" >/said
  grep -q 'nothing was restarted' /said || fail "an upgrade does not say what is left to do"
  ! grep -v daemon-reload /told || fail "an install or an upgrade starts or stops something"
  $remove stockade >/dev/null
  grep -q '^stop stockade@\*' /told || fail "removing the package leaves the node running"
  grep -q '^stop .*stockade-events@\*' /told || fail "removing the package leaves the exporters running"
}

# copy PACKAGE makes the copy, in name spaces of its own.
copy() {
  [ $$ = 1 ] || fail "this needs name spaces of its own"
  dir=$(mktemp -d)
  mount -t tmpfs tmpfs "$dir"
  cd "$dir"
  mkdir new work root
  mount -t overlay overlay -o lowerdir=/,upperdir=new,workdir=work root
  mount -t proc proc root/proc
  mount --rbind /dev root/dev
  ip link set lo up
  cp "$1" "root/package.${1##*.}"
  cp "$self" root/test.sh
  exec chroot root /test.sh --installed "${1##*.}"
}

# contents looks into what is not installed.
contents() {
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  sha256sum --quiet --check SHA256SUMS
  tar -xf stockade-*-linux-"$(go env GOARCH)".tar.gz -C "$work" --strip-components 1
  modules=$(go version -m "$work/stockade" | awk '$1 == "dep" { last++ } $1 == "dep" || $1 == "=>" { all[last] = $2 "@" $3 }
    END { for (i in all) print all[i] }')
  for want in ${modules:?} 'Mozilla Public License' '--- NOTICE' 'SIL Open Font License'; do
    grep -qF -e "$want" "$work/THIRD-PARTY-NOTICES.txt" || fail "the notices lack $want"
  done
  cmp "$work/LICENSE" "${self%/*}/../../LICENSE"
  grep -qF -e --on-hand "$work/man/man1/stockade-sku-put.1" || fail "the manual lacks the flags of a command"
  ! grep -E '(^|[[:space:]=])/' stockade-*-modules.txt || fail "the list of modules has a path of this machine"
  ! tar -tf stockade-php-* | grep '\.tmpl$' || fail "the archive for PHP has a template"
  version=$("$work/stockade" version | sed 's/^stockade \([^+]*\)+.*/\1/')
  tar -xOf stockade-chart-* stockade/Chart.yaml | grep -qx "appVersion: \"$version\"" || fail "the chart is not of $version"
}

# dependencies checks that the packages require the program that the units run to reload. This system has it anyway.
dependencies() {
  for package in stockade_*.deb; do
    dpkg-deb --field "$package" Depends | grep -qw procps || fail "$package does not depend on procps"
  done
  for package in stockade-*.rpm; do
    rpm --query --package --requires "$package" | grep -qx /usr/bin/kill || fail "$package does not require /usr/bin/kill"
  done
}

# versions checks that dpkg and RPM sort the packages after those of the untagged releases, which are 0.1.N. A pre-release
# must also sort before its release.
versions() {
  release=${version%%-*}
  case $version in
  *-*) relation=lt ;;
  *) relation=eq ;;
  esac
  for package in stockade_*.deb; do
    got=$(dpkg-deb --field "$package" Version)
    dpkg --compare-versions "$got" gt 0.1.99999 || fail "dpkg sorts $got before an untagged release"
    dpkg --compare-versions "$got" "$relation" "$release" || fail "dpkg does not sort $got as $relation $release"
  done
  for package in stockade-*.rpm; do
    got=$(rpm --query --package --queryformat '%{VERSION}' "$package")
    [ "$(compare_with_rpm "$got" 0.1.99999)" = gt ] || fail "RPM sorts $got before an untagged release"
    [ "$(compare_with_rpm "$got" "$release")" = "$relation" ] || fail "RPM does not sort $got as $relation $release"
  done
}

# compare_with_rpm A B prints lt, eq or gt.
compare_with_rpm() { rpm --eval "%{expr: v\"$1\" < v\"$2\" ? \"lt\" : v\"$1\" > v\"$2\" ? \"gt\" : \"eq\"}"; }

self=$(realpath "$0")
case $1 in
--installed) installed "$2" ;;
--copy) copy "$2" ;;
*)
  cd "$1"
  contents
  dependencies
  versions
  for kind in deb rpm; do
    package=$(find . -name "*.$kind" | grep -E "$(uname -m)|$(dpkg --print-architecture)")
    basename "$package"
    unshare --mount --net --pid --fork "$self" --copy "$(realpath "$package")"
  done
  ;;
esac
