#!/usr/bin/env bash
# Builds target/$1/dist/hearth with profile-guided optimisation (PGO), for a Rust target $1 that this machine can run.
#
# An instrumented binary runs a part of the benchmarks, and the final build is optimised for what it executed.
set -euo pipefail
cd "$(dirname "$0")/.."
target=$1 cargo=${CARGO:-cargo}
built=$(realpath -m "${CARGO_TARGET_DIR:-target}")
work=$built/$target/pgo

# The tool must not be of another LLVM version than the compiler, so rustup's comes first.
profdata=$(PATH="$(rustc --print target-libdir)/../bin:$PATH" command -v llvm-profdata) || {
    echo "llvm-profdata is missing; run \`rustup component add llvm-tools\`" >&2
    exit 1
}

# With --target, the flags do not reach build scripts and procedural macros.
build() {
    RUSTFLAGS="${RUSTFLAGS:-} $1" "$cargo" build --profile dist --locked --bin hearth --target "$target"
}

# Both builds need the same Cargo profile, because the names of their symbols depend on it. Only the time for LTO is saved.
build '-C profile-generate -C lto=off -C linker-plugin-lto=no -C debuginfo=0'
env -u RUSTFLAGS "$cargo" build --locked --package test-features --package benchmarks --bin bench

rm -rf "$work"
mkdir -p "$work"
server=$built/$target/dist/hearth
# Code that does not run here is optimised for size, so this covers every path that a busy server spends its time on.
LLVM_PROFILE_FILE="$work/%m.profraw" HEARTH_BIN=$server HEARTH_BEFORE=$server "$built/debug/bench" \
    get lists pagination create backup logins releases publish talk talk-rooms chat chat-search conversations capacity-nodes \
    --rounds 1 --users 10000 --messages 40000 >"$work/training.txt"
"$profdata" merge --output "$work/hearth.profdata" "$work"/*.profraw

build "-C profile-use=$work/hearth.profdata"
