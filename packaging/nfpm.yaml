# packaging/build sets the variables, and generates the files in STAGE.
name: geodns
arch: ${ARCH}
version: ${VERSION}
version_schema: none
release: "1"
section: net
priority: optional
maintainer: ${MAINTAINER}
license: Apache-2.0
umask: 0o022
description: |-
  authoritative DNS server that steers traffic
  geodns sends each client to the nearest site, or chooses by weight, stickiness
  or failover order. It probes nodes and drops dead ones from its answers.
  Steering is declared in TXT records in ordinary zone files.

contents:
  - {src: "${STAGE}/geodns", dst: /usr/bin/geodns, expand: true}
  - {dst: /etc/geodns, type: dir}
  # Never change conffile.yaml: dpkg would ask about each edited copy, and an unedited one would get new settings.
  # On a first installation, setup replaces it with geodns.yaml.
  - {src: conffile.yaml, dst: /etc/geodns/geodns.yaml, type: config|noreplace, file_info: &data {mode: 0o644}}
  - {dst: /usr/share/geodns, type: dir}
  - {src: geodns.yaml, dst: /usr/share/geodns/geodns.yaml, file_info: *data}
  - {src: ../internal/tools/starter/geodns.schema.json, dst: /usr/share/geodns/, file_info: *data}
  - {src: systemd/geodns*, dst: /lib/systemd/system/, packager: deb, file_info: *data}
  - {src: systemd/geodns*, dst: /usr/lib/systemd/system/, packager: rpm, file_info: *data}
  - {src: systemd/sysusers.conf, dst: /usr/lib/sysusers.d/geodns.conf, file_info: *data}
  - {dst: /usr/libexec/geodns, type: dir}
  - {src: systemd/sysctl, dst: /usr/libexec/geodns/sysctl, file_info: &program {mode: 0o755}}
  - {src: setup, dst: /usr/libexec/geodns/setup, file_info: *program}
  - {src: "${STAGE}/geodns.1.gz", dst: /usr/share/man/man1/, expand: true}
  - {src: "${STAGE}/geodns.yaml.5.gz", dst: /usr/share/man/man5/, expand: true}
  - {src: "${STAGE}/geodns-steering.5.gz", dst: /usr/share/man/man5/, expand: true}
  - {src: "${STAGE}/geodns.8.gz", dst: /usr/share/man/man8/, expand: true}
  - {src: "${STAGE}/bash", dst: /usr/share/bash-completion/completions/geodns, expand: true}
  - {src: "${STAGE}/fish", dst: /usr/share/fish/vendor_completions.d/geodns.fish, expand: true}
  - {src: "${STAGE}/zsh", dst: /usr/share/zsh/vendor-completions/_geodns, expand: true, packager: deb}
  - {src: "${STAGE}/zsh", dst: /usr/share/zsh/site-functions/_geodns, expand: true, packager: rpm}
  - {src: "${STAGE}/doc", dst: /usr/share/doc/geodns, type: tree, expand: true}
  # On minimal images, dpkg drops /usr/share/doc. The status then names the runbooks in this copy.
  - {src: "${STAGE}/manual", dst: /usr/share/geodns/manual, type: tree, expand: true}
  - {src: "${STAGE}/copyright", dst: /usr/share/doc/geodns/, expand: true, packager: deb}
  - {src: "${STAGE}/changelog.Debian.gz", dst: /usr/share/doc/geodns/, expand: true, packager: deb}
  - {dst: /usr/share/licenses/geodns, type: dir, packager: rpm}
  - {src: ../LICENSE, dst: /usr/share/licenses/geodns/LICENSE, type: license, packager: rpm, file_info: *data}
  - {src: deb/lintian-overrides, dst: /usr/share/lintian/overrides/geodns, packager: deb, file_info: *data}
  - {src: deb/needrestart.conf, dst: /etc/needrestart/conf.d/geodns.conf, type: config, packager: deb, file_info: *data}

overrides:
  deb:
    depends: [systemd | systemd-standalone-sysusers | systemd-sysusers]
    recommends: [ca-certificates]
    suggests: [bind9-dnsutils, git]
    scripts: {postinstall: deb/postinst, preremove: deb/prerm, postremove: deb/postrm}
  rpm:
    depends: [systemd]
    scripts: {postinstall: rpm/post, preremove: rpm/preun, postremove: rpm/postun}

rpm:
  buildhost: localhost
