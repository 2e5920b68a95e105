//! Records tests that cannot run on this machine. They appear to pass, so the Makefile's
//! targets read the record and fail.

use std::fmt::Display;
use std::fs::OpenOptions;
use std::io::Write;
use std::panic::Location;

/// Notes that a test does not run here, and why.
#[track_caller]
pub fn skip(reason: impl Display) {
    let line = format!("{}: {reason}\n", Location::caller().file());
    eprint!("skipped: {line}");
    if let Some(list) = std::env::var_os("SKIPPED") {
        let list = OpenOptions::new().append(true).create(true).open(list);
        let written = list.and_then(|mut list| list.write_all(line.as_bytes()));
        written.expect("the list of skipped tests");
    }
}
