#!/usr/bin/env bash
# Builds a Debian package from the binary $1 in the directory $2, and prints its path.
#
# The binary must be built from this checkout, whose Cargo.lock determines the third-party notices (needs cargo and Python 3).
# DEBFULLNAME and DEBEMAIL set the maintainer; DPKG_DEB_COMPRESSOR_TYPE and _LEVEL set the compression (see dpkg-deb(1)).
set -euo pipefail
cd "$(dirname "$0")/.."
hearth=$(realpath "$1") out=$(realpath -m "$2")
umask 022

command -v dpkg-deb >/dev/null || { echo "dpkg-deb not found; build the package on Debian or Ubuntu" >&2; exit 1; }

root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
chmod 755 "$root"
doc=$root/usr/share/doc/hearth

put() { install -D -m "$1" "$2" "$root/$3"; }
put 755 "$hearth" usr/bin/hearth
strip --strip-debug "$root/usr/bin/hearth"
for unit in hearth.service hearth-backup.service hearth-backup.timer hearth-backup-follow.service; do
    put 644 "deploy/$unit" "usr/lib/systemd/system/$unit"
done
put 644 deploy/debian/needrestart.conf etc/needrestart/conf.d/hearth.conf
put 644 deploy/debian/copyright usr/share/doc/hearth/copyright
deploy/notices.py | gzip -9n >"$doc/THIRD-PARTY-NOTICES.gz"
put 644 deploy/debian/lintian-overrides usr/share/lintian/overrides/hearth
put 755 deploy/balancer-config.sh usr/share/doc/hearth/examples/balancer-config.sh
for example in haproxy.cfg nginx.conf grafana.json alerts.yml backup-follow.env; do
    put 644 "deploy/$example" "usr/share/doc/hearth/examples/$example"
done

mkdir -p "$root/etc/hearth"
"$hearth" config example | sed 's|^data_dir = .*|data_dir = "/var/lib/hearth"|' >"$root/etc/hearth/hearth.toml"
"$hearth" config check --config "$root/etc/hearth/hearth.toml" >/dev/null

if "$hearth" man --help >/dev/null 2>&1; then
    mkdir -p "$root/usr/share/man/man1"
    "$hearth" man "$root/usr/share/man/man1"
    gzip -9n "$root"/usr/share/man/man1/*
    complete() { mkdir -p "$(dirname "$root/$2")" && "$hearth" completion "$1" >"$root/$2"; }
    complete bash usr/share/bash-completion/completions/hearth
    complete zsh usr/share/zsh/vendor-completions/_hearth
    complete fish usr/share/fish/vendor_completions.d/hearth.fish
fi

# The tilde sorts a release candidate before the release.
version=$("$hearth" --version | awk 'NR == 1 { print $2 }' | sed 's/-/~/')-1
maintainer="${DEBFULLNAME:-The Hearth maintainers} <${DEBEMAIL:-hearth@localhost}>"
export SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || date +%s)}
gzip -9nc CHANGELOG.md >"$doc/changelog.gz"
gzip -9nc docs/operations/upgrading.md >"$doc/upgrading.md.gz"
install -D -m 644 -t "$doc/upgrading" docs/operations/upgrading/*.md
gzip -9n "$doc"/upgrading/*.md
printf 'hearth (%s) unstable; urgency=medium\n\n  * New upstream release; see changelog.gz.\n\n -- %s  %s\n' \
    "$version" "$maintainer" "$(date -R -d "@$SOURCE_DATE_EPOCH")" | gzip -9nc >"$doc/changelog.Debian.gz"

mkdir -p "$root/DEBIAN"
glibc=$(objdump --dynamic-syms "$hearth" | grep -o 'GLIBC_[0-9.]*' | sort -V | tail -n1) ||
    { echo "$hearth is a static binary; the package needs a dynamically linked one" >&2; exit 1; }
architecture=$(dpkg --print-architecture)
sed -e "s|@VERSION@|$version|; s|@ARCHITECTURE@|$architecture|; s|@MAINTAINER@|$maintainer|; s|@GLIBC@|${glibc#GLIBC_}|" \
    -e "s|@SIZE@|$(du -sk --apparent-size "$root" | cut -f1)|" deploy/debian/control >"$root/DEBIAN/control"
(cd "$root" && find etc -type f -printf '/%p\n' | sort) >"$root/DEBIAN/conffiles"
(cd "$root" && find usr -type f -print0 | sort -z | xargs -0 md5sum) >"$root/DEBIAN/md5sums"
install -m 755 deploy/debian/{postinst,prerm,postrm} "$root/DEBIAN"

mkdir -p "$out"
package=$out/hearth_${version}_$architecture.deb
dpkg-deb --root-owner-group --build "$root" "$package" >/dev/null
echo "$package"
