//! Fuzzes log entries. Whatever decodes must re-encode and apply, and the resulting records must
//! restore the same state.

use std::path::Path;

use hearth_state::{LogEntry, State};

/// The stored log of the unit tests. Each line begins with an entry in hexadecimal.
const LOG: &str = include_str!("../../../src/state/tests/golden/1/log.txt");

/// The input is a sequence of entries, each prefixed with its length in two bytes.
pub(crate) fn any(mut bytes: &[u8]) {
    let mut state = State::default();
    let mut index = 0;
    while let Some((length, rest)) = bytes.split_first_chunk::<2>() {
        let length = usize::from(u16::from_be_bytes(*length)).min(rest.len());
        let (entry, rest) = rest.split_at(length);
        bytes = rest;
        let Ok(entry) = LogEntry::decode(entry) else {
            continue;
        };
        let again = entry.encode().expect("what was read can be written");
        assert_eq!(LogEntry::decode(&again).as_ref(), Ok(&entry));
        index += 1;
        let _ = state.apply(index, entry);
    }
    let mut restored = State {
        index,
        ..State::default()
    };
    for (collection, record) in state.records() {
        restored
            .restore(collection, &record)
            .expect("what was written can be read");
    }
    assert_eq!(restored.checksum(), state.checksum());
}

/// Writes the seed inputs: each stored entry alone, and all together.
pub fn seeds(folder: &Path) {
    let entry = |line: &str| {
        let hex = line.split(' ').next().unwrap_or_default();
        let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).expect("two digits");
        let bytes: Vec<u8> = (0..hex.len()).step_by(2).map(byte).collect();
        let length = u16::try_from(bytes.len()).expect("a short entry");
        [&length.to_be_bytes()[..], &bytes].concat()
    };
    let entries: Vec<Vec<u8>> = LOG.lines().map(entry).collect();
    for (n, entry) in entries.iter().chain([&entries.concat()]).enumerate() {
        std::fs::write(folder.join(format!("seed-{n}")), entry).expect("a seed is written");
    }
}
