# The package for Debian, from what make install put into ROOT: see packaging/dist.
name: gavel
arch: ${ARCH}
platform: linux
version: ${VERSION}
section: devel
priority: optional
maintainer: ${MAINTAINER}
license: Apache-2.0
description: |-
  build farm whose machines need not trust each other
  Gavel auctions a build among workers. The winner builds it in a sandbox,
  other machines, drawn at random, build it again, and the winner is paid only
  when the results agree. Every machine signs what it built, and anybody can
  check that offline.
  .
  This one program is the farm's coordinators, its workers and their client.
  Its own sandbox needs Linux with user namespaces, and no other program.
recommends:
  - ca-certificates
  - e2fsprogs
  - git
suggests:
  - bash-completion
  - crun | runc
  - debootstrap
  - diffoscope-minimal
  - docker.io
scripts:
  postinstall: packaging/package/postinst
  preremove: packaging/package/prerm
  postremove: packaging/package/postrm
contents:
  - src: ${ROOT}/usr
    dst: /usr
    type: tree
    expand: true
