//! The kinds of commands, such as `Users::Create` and `Messages::Push::Wake`. They are derived from the types,
//! so a test that has to cover them all fails as soon as there is a new one.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use serde_json::json;

use crate::Command;

pub(crate) type Kind = &'static str;

static KINDS: LazyLock<BTreeSet<String>> = LazyLock::new(|| kinds_below(&[]).into_iter().collect());

pub(crate) fn every_kind() -> BTreeSet<Kind> {
    KINDS.iter().map(String::as_str).collect()
}

pub(crate) fn kind(command: &Command) -> Kind {
    let text = format!("{command:?}");
    let names = text.split(|c: char| !c.is_alphanumeric());

    let mut path = Vec::new();
    for name in names {
        path.push(name);
        if let Some(kind) = KINDS.get(&path.join("::")) {
            return kind;
        }
    }
    panic!("{text} is of no known kind");
}

/// The kinds that begin with these variants. A variant whose value is an enum has a kind for each of its variants.
fn kinds_below(path: &[&str]) -> Vec<String> {
    // Serde lists the variants of an enum when it rejects an unknown one.
    let nest = |inner, variant: &&str| json!({ *variant: inner });
    let unknown = path.iter().rev().fold(json!("?"), nest);
    let error = serde_json::from_value::<Command>(unknown).err();
    let message = error.map(|error| error.to_string()).unwrap_or_default();
    let Some(expected) = message.strip_prefix("unknown variant `?`") else {
        return vec![path.join("::")];
    };

    let variants = expected.split('`').skip(1).step_by(2);
    variants
        .flat_map(|variant| kinds_below(&[path, &[variant]].concat()))
        .collect()
}

#[test]
fn the_kinds_include_those_of_nested_enums_and_of_enums_with_one_variant() {
    let kinds = every_kind();
    for kind in [
        "Users::Create",
        "Nodes::PinState",
        "Changes::Expire",
        "Messages::Push::Wake",
    ] {
        assert!(kinds.contains(kind), "{kind}");
    }
    assert!(!kinds.contains("Messages::Push"));
}
