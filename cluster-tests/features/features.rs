//! Building the tests compiles nothing again that was compiled for the server.
#![allow(clippy::unwrap_used)]

use std::collections::BTreeSet;
use std::process::Command;

/// Each crate of a build, with its features.
fn crates(selection: &str) -> BTreeSet<String> {
    let output = Command::new(env!("CARGO"))
        .args("tree --frozen --prefix none --format {p}:{f}".split(' '))
        .args(selection.split(' '))
        .output()
        .unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{errors}");
    let lines = String::from_utf8(output.stdout).unwrap();
    let lines = lines.lines().map(|line| line.trim_end_matches(" (*)"));
    lines.map(str::to_owned).collect()
}

#[test]
fn the_tests_use_the_features_of_the_server() {
    let server = crates("--package test-features --edges no-dev");
    let tests = crates("--workspace --exclude generate-proto");
    let rebuilt: Vec<_> = server.difference(&tests).collect();
    assert!(server.len() > 100, "{server:?}");
    assert!(
        rebuilt.is_empty(),
        "tests enable more features of these crates; enable them in cluster-tests/features/Cargo.toml too: {rebuilt:#?}"
    );
}
