#!/usr/bin/env bash
# Builds a static binary on the host and packs it into the image $1, without pulling anything. Without cargo, builds in Docker.
#
# The image trusts the CA certificates of this machine, or those in the PEM file CA_BUNDLE.
set -euo pipefail
cd "$(dirname "$0")/.."
image=$1 cargo=${CARGO:-cargo}

if ! command -v "$cargo" >/dev/null; then
    # The build context has no .git directory.
    commit=${HEARTH_COMMIT:-$(git rev-parse --short=7 HEAD 2>/dev/null || true)}
    exec docker build ${commit:+--build-arg "HEARTH_COMMIT=$commit"} --tag "$image" .
fi

bundle=${CA_BUNDLE:-/etc/ssl/certs/ca-certificates.crt}
[ -n "${CA_BUNDLE:-}" ] || [ -e "$bundle" ] || bundle=/etc/pki/tls/certs/ca-bundle.crt
if ! grep -qs 'BEGIN CERTIFICATE' "$bundle"; then
    echo "no CA certificates in $bundle; install the package ca-certificates, or set CA_BUNDLE to a PEM file" >&2
    exit 1
fi

built=$(realpath -m "${CARGO_TARGET_DIR:-target}")
# Since 2.34, a static glibc resolves host names without loading NSS modules.
glibc=$(getconf GNU_LIBC_VERSION 2>/dev/null | cut -d' ' -f2)
if command -v musl-gcc >/dev/null && rustup --quiet target add "$(uname -m)-unknown-linux-musl"; then
    target=$(uname -m)-unknown-linux-musl
elif [ "$(printf '2.34\n%s\n' "$glibc" | sort -V | head -n1)" = 2.34 ]; then
    target=$(uname -m)-unknown-linux-gnu
else
    echo "a static binary needs musl-gcc (package musl-tools) and rustup, or glibc 2.34 or newer" >&2
    exit 1
fi
echo "building for $target" >&2
static='-C target-feature=+crt-static'
if [ "${PGO:-}" = 1 ]; then
    RUSTFLAGS=$static deploy/pgo.sh "$target"
else
    RUSTFLAGS=$static "$cargo" build --profile dist --locked --bin hearth --target "$target"
fi

context=$built/image
rm -rf "$context"
mkdir -p "$context"/{data,secret,usr/local/bin}
ln -s ../../../hearth "$context/usr/local/bin/hearth"
install -D -m 644 "$bundle" "$context/etc/ssl/certs/ca-certificates.crt"
install -D -m 644 LICENSE "$context/usr/share/doc/hearth/LICENSE"
deploy/notices.py "$target" >"$context/usr/share/doc/hearth/THIRD-PARTY-NOTICES"
strip --strip-debug -o "$context/hearth" "$built/$target/dist/hearth"
# Build only the Dockerfile's last stage, copying from the context instead of the build stage.
sed -n '/^FROM scratch/,$p' Dockerfile | sed 's|--from=build \(.*\) /image/ /|\1 . /|' | docker build --tag "$image" --file - "$context"
