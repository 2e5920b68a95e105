//! The files in `deploy`: the packages, the dashboard, the alerts, the containers and the
//! configuration of the balancer.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
#![allow(
    clippy::disallowed_types,
    reason = "the rule is for the server's locks"
)]

mod alerts;
mod compose;
mod dashboard;
mod metrics;
mod package;
mod service;
mod timing {
    mod balancer;
}

use std::path::{Path, PathBuf};

use cluster_tests::skip;

/// A file in the repository.
fn file(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .unwrap()
        .join(path)
}

/// A program, if it is installed.
#[track_caller]
fn program(name: &str, package: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let found = std::env::split_paths(&path)
        .chain(["/usr/sbin".into()])
        .map(|dir| dir.join(name))
        .find(|file| file.exists());
    if found.is_none() {
        skip(format!(
            "there is no {name} here (Debian's package is called {package})"
        ));
    }
    found
}

/// The text of a file in the repository.
fn text(path: &str) -> String {
    let file = file(path);
    std::fs::read_to_string(&file).unwrap_or_else(|error| panic!("{}: {error}", file.display()))
}
