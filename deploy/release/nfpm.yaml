# The packages for Debian and Red Hat, made by release.sh beside this file.
name: stockade
version: ${VERSION}
arch: ${ARCH}
maintainer: The Stockade authors <stockade@localhost>
description: Reservations of stock that never oversell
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
  - {src: ../../docs/runbooks/, dst: /usr/share/doc/stockade/runbooks/}
  - {src: ../../LICENSE, dst: /usr/share/doc/stockade/copyright}
scripts:
  postinstall: postinstall.sh
  preremove: preremove.sh
overrides:
  deb: {depends: [passwd]}
  rpm: {depends: [/usr/sbin/useradd]}
