//! `src/state` is deterministic: it uses no clock, randomness, I/O, or iteration order that differs
//! between runs.
//!
//! Otherwise nodes would reach different states from the same log.

use super::source::{Source, all, line, words};

/// Words that are forbidden there.
const IMPURE: &[&str] = &[
    "async",
    "await",
    "thread",
    "tokio",
    "actix",
    "futures_util",
    "SystemTime",
    "Instant",
    "now",
    "getrandom",
    "random_bytes",
    "random_uuid",
    "HashMap",
    "HashSet",
    "RandomState",
    "sled",
    "fs",
    "net",
    "env",
    "process",
    "tracing",
    "f32",
    "f64",
];

/// The forbidden words in a source.
pub(crate) fn faults(source: &Source) -> Vec<String> {
    if source.module() != "state" || source.is_test() {
        return Vec::new();
    }
    let shipped = source.shipped();
    // An address is a plain value.
    let is_address =
        |(at, word): &(usize, &&str)| **word == "net" && shipped[*at..].starts_with("net::IpAddr");
    let found = IMPURE
        .iter()
        .flat_map(|word| words(&shipped, word).map(move |at| (at, word)));
    found
        .filter(|found| !is_address(found))
        .map(|(at, word)| format!("{}:{} knows `{word}`", source.path, line(&shipped, at)))
        .collect()
}

#[test]
fn an_impure_word_is_detected() {
    let source = Source::new(
        "state/collections/users.rs",
        "use std::collections::HashMap;\nfn f() { Timestamp::now() }\n#[cfg(test)]\nmod tests { use std::fs; }",
    );
    assert_eq!(
        faults(&source),
        [
            "state/collections/users.rs:2 knows `now`",
            "state/collections/users.rs:1 knows `HashMap`"
        ]
    );
    assert_eq!(
        faults(&Source::new(
            "raft/users.rs",
            "use std::collections::HashMap;"
        )),
        [""; 0]
    );
}

#[test]
fn the_state_is_pure() {
    let faults: Vec<String> = all().iter().flat_map(faults).collect();
    assert!(faults.is_empty(), "\n{}", faults.join("\n"));
}
