# The packages for Debian and Red Hat, made by release.sh beside this file.
name: stockade
version: ${VERSION}
arch: ${ARCH}
maintainer: The Stockade authors <stockade@localhost>
description: |
  Reservations of stock that never oversell
  Stockade holds stock counts in memory, replicates them with Raft, and hands
  out reservations at flash-sale rates. This package has the program, which is
  node, router and command line, and its systemd units.
license: Apache-2.0
section: database
contents:
  - {src: "${FILES}/image/out/stockade", dst: /usr/bin/stockade, expand: true}
  - {src: "${FILES}/systemd/", dst: /usr/lib/systemd/system/, expand: true}
  - {src: "${FILES}/bash", dst: /usr/share/bash-completion/completions/stockade, expand: true}
  - {src: "${FILES}/fish", dst: /usr/share/fish/vendor_completions.d/stockade.fish, expand: true}
  - {src: "${FILES}/zsh", dst: /usr/share/zsh/vendor-completions/_stockade, expand: true, packager: deb}
  - {src: "${FILES}/zsh", dst: /usr/share/zsh/site-functions/_stockade, expand: true, packager: rpm}
  - {src: node.yaml, dst: /etc/stockade/node.yaml, type: config|noreplace}
  - {src: needrestart.conf, dst: /etc/needrestart/conf.d/stockade.conf, type: config|noreplace}
  - {src: "../../docs/*.md", dst: /usr/share/doc/stockade/}
  - {src: ../../docs/operations/, dst: /usr/share/doc/stockade/operations/}
  - {src: ../../docs/reference/, dst: /usr/share/doc/stockade/reference/}
  - {src: ../../docs/runbooks/, dst: /usr/share/doc/stockade/runbooks/}
  - {src: ../../CHANGELOG.md, dst: /usr/share/doc/stockade/CHANGELOG.md}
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
  buildhost: localhost # else it has the name of the machine that made it
overrides:
  deb: {depends: [passwd]}
  rpm: {depends: [/bin/sh, /usr/bin/getent, /usr/sbin/useradd]}
