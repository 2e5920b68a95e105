//! No code compares a store format with a number or a constant of its own. It asks for a named rule
//! of `src/state/format_rules.rs`, so that this file lists everything that a format changed.

use super::source::{Source, all, line};

const EXEMPT: [&str; 4] = [
    // Implements `Since`.
    "base/formats.rs",
    // `cluster.format = 0` stands for the newest.
    "base/config/cluster.rs",
    // These files have version numbers of their own.
    "raft/identity.rs",
    "raft/snapshot/format.rs",
];

const COMPARISONS: [&str; 6] = ["<=", ">=", "==", "!=", "<", ">"];

fn is_word(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

fn is_path(c: char) -> bool {
    is_word(c) || c == '.' || c == ':'
}

/// The operand that `code` starts with, without the arguments of calls, and the code after it.
fn operand(code: &str) -> (String, &str) {
    let (mut path, mut depth) = (String::new(), 0_usize);
    for (at, c) in code.char_indices() {
        match c {
            '(' if !path.is_empty() => depth += 1,
            ')' if depth > 0 => depth -= 1,
            _ if depth > 0 => {}
            _ if is_path(c) => path.push(c),
            _ => return (path, code[at..].trim_start()),
        }
    }
    (path, "")
}

fn last_segment(path: &str) -> &str {
    path.rsplit(['.', ':']).next().unwrap()
}

fn is_format(path: &str) -> bool {
    let name = last_segment(path);
    ["format", "format_of"].contains(&name)
        || name.ends_with("_format")
        || path.ends_with("formats::current")
}

/// Whether `code` starts with a number, a range of numbers, or a constant. The bounds of the known
/// formats do not count, because they name no rule.
fn starts_with_constant(code: &str) -> bool {
    let code = code.trim_start().trim_start_matches("Some(");
    let (path, _) = operand(code.trim_start_matches(['.', '=']));
    let name = last_segment(&path);
    let is_upper_case = name.len() > 1 && !name.contains(char::is_lowercase);
    path.starts_with(|c: char| c.is_ascii_digit())
        || is_upper_case && !["NEWEST", "OLDEST", "OLDEST_SERVED"].contains(&name)
}

/// Whether a comparison or a `match` of a format with a constant starts at this offset.
fn is_bare_comparison(code: &str, at: usize) -> bool {
    let (left, rest) = operand(&code[at..]);
    if let Some(right) = COMPARISONS.iter().find_map(|sign| rest.strip_prefix(sign)) {
        let right = right.trim_start();
        return is_format(&left) && starts_with_constant(right)
            || starts_with_constant(&left) && is_format(&operand(right).0);
    }
    let before = code[..at].trim_end();
    let is_matched = before.ends_with("match") || before.ends_with("matches!(");
    let pattern = rest.strip_prefix(['{', ',']);
    is_matched && is_format(&left) && pattern.is_some_and(starts_with_constant)
}

fn faults(source: &Source) -> Vec<String> {
    if source.is_test() || EXEMPT.contains(&&*source.path) {
        return Vec::new();
    }
    let code = source.shipped();
    let starts_operand = |at: &usize| !code[..*at].ends_with(is_path);
    let starts = code.match_indices(is_word).map(|(at, _)| at);
    starts
        .filter(|at| starts_operand(at) && is_bare_comparison(&code, *at))
        .map(|at| format!("{}:{}", source.path, line(&code, at)))
        .collect()
}

#[test]
fn a_bare_comparison_is_detected() {
    let count = |code| faults(&Source::new("state/collections/users.rs", code)).len();
    for bad in [
        "if cx.format >= 3 {}",
        "if 3 <= cx.format {}",
        "self.backend.local().nodes.format() < quotas::FORMAT",
        "encoding::format_of(value) >= Some(COMPRESSION)",
        "(formats::current() == 2)",
        "match cx.format {\n    ..3 => a,\n    _ => b,\n}",
        "matches!(newest_format, 3..)",
    ] {
        assert_eq!(count(bad), 1, "{bad}");
    }
    for good in [
        "if cx.rules().has_guests() {}",
        "applicant.format < format",
        "writer.format > NEWEST.into()",
        "match format { Format::Xml => 1 }",
        "fn with_format<T>(format: u8) {}",
    ] {
        assert_eq!(count(good), 0, "{good}");
    }
}

#[test]
fn formats_are_compared_only_by_named_rules() {
    let faults: Vec<String> = all().iter().flat_map(faults).collect();
    assert!(
        faults.is_empty(),
        "use a rule of src/state/format_rules.rs at:\n{}",
        faults.join("\n")
    );
}
