//! The checked-in code for messages between nodes was generated from the current protocol files.

use std::fs;

use sha2::{Digest, Sha256};

use super::source::repository;

/// Whether a line of `sha256sum` output matches the file that it names.
fn digest_matches(line: &str, read: impl Fn(&str) -> Vec<u8>) -> bool {
    let (digest, name) = line.split_once("  ../").expect("a digest and a file");
    digest == data_encoding::HEXLOWER.encode(&Sha256::digest(read(name)))
}

#[test]
fn the_generated_code_matches_the_protocol_files() {
    let folder = repository().join("proto");
    let sums = fs::read_to_string(folder.join("generated/SHA256SUMS")).expect("the digests");
    let read = |name: &str| fs::read(folder.join(name)).expect("a protocol file");
    assert_eq!(sums.lines().count(), 4);
    for line in sums.lines() {
        assert!(digest_matches(line, read), "run `make proto`: {line}");
        assert!(!digest_matches(line, |_| b"changed".to_vec()));
    }
}
