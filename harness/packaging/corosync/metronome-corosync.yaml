# The ring in the place of Corosync alone, for nfpm: `.ci/packages build` calls it, and sets the variables.
name: metronome-corosync
arch: all
platform: linux
version: ${VERSION}
release: ${RELEASE}
section: admin
priority: optional
maintainer: ${MAINTAINER}
vendor: Metronome
license: MIT OR Apache-2.0
description: |
  Metronome's ring in the place of Corosync
  The daemon, the service and the commands of Corosync under their own names,
  run by Metronome. Pacemaker, sbd, dlm_controld and corosync-qdevice run on it
  as they are.
contents:
  - src: ${STAGE}/corosync/
    dst: /usr/
    type: tree
  - dst: /etc/corosync/uidgid.d
    type: dir
    file_info: { mode: 0755 }
  - dst: /var/lib/corosync
    type: dir
    file_info: { mode: 0755 }
  - dst: /var/log/corosync
    type: dir
    file_info: { mode: 0755 }
  - src: ${STAGE}/copyright
    dst: /usr/share/doc/metronome-corosync/copyright
    file_info: { mode: 0644 }
    packager: deb
  - src: ${STAGE}/changelog.gz
    dst: /usr/share/doc/metronome-corosync/changelog.Debian.gz
    file_info: { mode: 0644 }
    packager: deb
scripts:
  postinstall: harness/packaging/corosync/after-install
  preremove: harness/packaging/corosync/before-removal
  postremove: harness/packaging/in-place/after-removal
overrides:
  deb:
    depends: ["metronome (>= ${VERSION})"]
    provides: ["corosync (= ${LIKE_COROSYNC})"]
    conflicts: [corosync]
    replaces: [corosync]
  rpm:
    depends: ["metronome >= ${VERSION}"]
    provides: ["corosync = ${LIKE_COROSYNC}"]
    conflicts: [corosync]
deb:
  # When corosync is purged.
  triggers:
    interest_noawait: [/etc/init.d/corosync]
rpm:
  summary: Metronome's ring in the place of Corosync
  group: System/Management
