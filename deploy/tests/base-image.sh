#!/bin/sh
# Fills a folder with all that building the image needs without a registry or a network: a minimal
# Debian, and the packages that are its only source. It does nothing if the folder is complete.
set -eu
cache=$1
packages='ca-certificates curl tini ffmpegthumbnailer heif-thumbnailer libtiff-tools
  poppler-utils caddy'
[ "$(cat "$cache/complete" 2>/dev/null)" != "$packages" ] || exit 0
cd "$cache"
rm -rf --one-file-system complete debian packages storage
# The binary needs the libraries of the release on which it was built.
unshare --mount debootstrap --variant=minbase "$(. /etc/os-release && echo "$VERSION_CODENAME")" debian
mkdir -p packages/partial
apt-get install --yes --quiet --download-only --no-install-recommends \
    -o Dir::State::status="$PWD/debian/var/lib/dpkg/status" -o Dir::Cache::archives="$PWD/packages" \
    -o Dir::State::extended_states="$PWD/packages/states" -o Dir::Cache::pkgcache= $packages
(cd packages && dpkg-scanpackages . >Packages)
echo 'deb [trusted=yes] file:/packages ./' >debian/etc/apt/sources.list
echo force-unsafe-io >debian/etc/dpkg/dpkg.cfg.d/no-sync
rm -r debian/var/cache/apt/archives/*.deb debian/var/lib/apt/lists/*
tar -C debian -cf debian.tar .
rm -r --one-file-system debian
echo "$packages" >complete
