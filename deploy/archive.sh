#!/usr/bin/env bash
# Packs the static binary, its licences and the systemd units into a release archive in the directory $2, and prints the archive's path.
#
# $1 is the root file system of the image, which deploy/image.sh leaves in target/image.
set -euo pipefail
image=$(realpath "$1") out=$(realpath -m "$2")
cd "$(dirname "$0")/.."
umask 022

version=$("$image/hearth" --version | awk 'NR == 1 { print $2 }')
name=hearth-$version-$(uname -m)-linux
staging=$(mktemp -d)
trap 'rm -rf "$staging"' EXIT

install -D -m 755 "$image/hearth" "$staging/$name/hearth"
install -m 644 "$image"/usr/share/doc/hearth/{LICENSE,THIRD-PARTY-NOTICES} CHANGELOG.md docs/operations/upgrading.md "$staging/$name"
install -D -m 644 -t "$staging/$name/upgrading" docs/operations/upgrading/*.md
install -D -m 644 -t "$staging/$name/systemd" deploy/*.service deploy/*.timer deploy/backup-follow.env

mkdir -p "$out"
epoch=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || date +%s)}
tar --create --directory "$staging" --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$epoch" "$name" | gzip -9n >"$out/$name.tar.gz"
echo "$out/$name.tar.gz"
