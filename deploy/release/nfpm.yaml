# Defines the .deb and .rpm packages. release.sh in this directory builds them.
name: stockade
version: ${VERSION}
arch: ${ARCH}
maintainer: The Stockade authors <stockade@localhost>
description: |
  Inventory reservation service that never oversells
  Stockade keeps inventory in memory, replicates it with Raft, and serves
  reservations at flash-sale rates. This package contains the systemd units
  and the stockade binary, which provides the node, the router, the event
  exporter and the command-line tools.
license: Apache-2.0
section: database
contents:
  - {src: "${FILES}/binary", dst: /usr/bin/stockade, expand: true}
  - {src: "${FILES}/systemd/", dst: /usr/lib/systemd/system/, expand: true}
  - {src: "${FILES}/bash", dst: /usr/share/bash-completion/completions/stockade, expand: true}
  - {src: "${FILES}/fish", dst: /usr/share/fish/vendor_completions.d/stockade.fish, expand: true}
  - {src: "${FILES}/zsh", dst: /usr/share/zsh/vendor-completions/_stockade, expand: true, packager: deb}
  - {src: "${FILES}/zsh", dst: /usr/share/zsh/site-functions/_stockade, expand: true, packager: rpm}
  - {src: node.yaml, dst: /etc/stockade/node.yaml, type: config|noreplace}
  - {src: needrestart.conf, dst: /etc/needrestart/conf.d/stockade.conf, type: config|noreplace}
  - {src: "${FILES}/manual", dst: /usr/share/doc/stockade, type: tree, expand: true}
  - {src: "${FILES}/man/man1/", dst: /usr/share/man/man1/, expand: true}
  - {src: "${FILES}/licenses/", dst: /usr/share/licenses/stockade/, expand: true, packager: rpm}
  - {src: "${FILES}/licenses/THIRD-PARTY-NOTICES.txt", dst: /usr/share/doc/stockade/, expand: true, packager: deb}
  - {src: "${FILES}/changelog.gz", dst: /usr/share/doc/stockade/, expand: true, packager: deb}
  - {src: copyright, dst: /usr/share/doc/stockade/copyright, packager: deb}
  - {src: lintian-overrides, dst: /usr/share/lintian/overrides/stockade, packager: deb}
scripts:
  postinstall: postinstall.sh
  preremove: preremove.sh
  postremove: postremove.sh
rpm:
  buildhost: localhost # keeps the build machine's host name out of the package
overrides:
  # The units run /bin/kill to reload. Debian has that program in procps, and Red Hat in util-linux.
  deb: {depends: [passwd, procps]}
  rpm: {depends: [/bin/sh, /usr/bin/getent, /usr/bin/kill, /usr/sbin/useradd]}
