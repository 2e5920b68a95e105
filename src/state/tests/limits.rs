//! Pins the numeric constants of the state machine.
//!
//! Nodes with different limits reach different states from the same log. The golden logs are too
//! short to reach most limits, so `golden/limits.txt` lists them all.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

const NUMERIC_TYPES: [&str; 10] = [
    "usize", "u8", "u16", "u32", "u64", "i8", "i32", "i64", "Duration", "Limit",
];

/// Tests, and the budget, which is checked before an entry is proposed.
const NOT_RULES: [&str; 5] = ["tests", "tests.rs", "testing", "arbitrary.rs", "budget"];

/// The numeric constants of a source file, as `NAME = value`.
fn constants(source: &str) -> Vec<String> {
    let product = source.split("\nmod tests {").next().unwrap();
    let constant = |text: &str| {
        let (name, rest) = text.split_once(';')?.0.split_once(": ")?;
        let (kind, value) = rest.split_once(" =")?;
        let value = value.split_whitespace().collect::<Vec<_>>().join(" ");
        let real = value.split_once("real: ");
        let value = real.map_or(&*value, |(_, rest)| rest.split(',').next().unwrap());
        NUMERIC_TYPES
            .contains(&kind)
            .then(|| format!("{name} = {value}"))
    };
    product.split("const ").filter_map(constant).collect()
}

fn collect(path: &Path, found: &mut BTreeSet<String>) {
    if NOT_RULES.iter().any(|name| path.ends_with(name)) {
        return;
    }
    if path.is_dir() {
        for entry in fs::read_dir(path).unwrap() {
            collect(&entry.unwrap().path(), found);
        }
    } else if path.extension().is_some_and(|extension| extension == "rs") {
        let file = path.strip_prefix(env!("CARGO_MANIFEST_DIR")).unwrap();
        let constants = constants(&fs::read_to_string(path).unwrap()).into_iter();
        found.extend(constants.map(|constant| format!("{} {constant}", file.display())));
    }
}

fn declared() -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    collect(Path::new(env!("CARGO_MANIFEST_DIR")), &mut found);
    found
}

#[test]
fn constants_are_found_with_their_real_values() {
    let source = "pub const A: usize = 4 << 20;\nconst B: &str = \"b\";\n\
        const C: Limit = Limit {\n    real: 1_000,\n    reduced: 3,\n};\n\
        #[cfg(test)]\nmod tests {\n    const D: u64 = 1;\n}";
    assert_eq!(constants(source), ["A = 4 << 20", "C = 1_000"]);
}

#[test]
fn no_limit_has_changed() {
    let pinned = include_str!("golden/limits.txt").lines();
    let (pinned, declared) = (pinned.map(str::to_owned).collect(), declared());
    let differences: Vec<_> = declared.symmetric_difference(&pinned).collect();
    assert!(
        differences.is_empty(),
        "the constants differ from tests/golden/limits.txt: {differences:#?}\n\
         Add new, moved and renamed constants to that file. A different value is a changed rule, \
         which needs a new format: see docs/formats.md."
    );
}
