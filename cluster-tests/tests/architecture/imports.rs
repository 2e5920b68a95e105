//! Imports between the layers of ARCHITECTURE.md point down.
//!
//! So each layer can be understood without those above it.

use super::source::{Source, all, line};

/// The number of the layer that a top-level module is in.
fn layer(module: &str) -> Option<u8> {
    Some(match module {
        "base" | "config" | "http" | "ldap" | "stream" | "telemetry" => 0,
        "state" => 1,
        "actors" | "wire" => 2,
        "raft" => 3,
        "cluster" => 4,
        "actions" => 5,
        "import" => 6,
        "rest" | "userservice" | "xmpp" | "console" => PROTOCOLS,
        "cli" | "node" | "main" | "lib" => 8,
        _ => return None,
    })
}

/// Modules in this layer must not import each other: each is a separate protocol.
const PROTOCOLS: u8 = 7;

/// The forbidden imports of a source file.
pub fn faults(source: &Source) -> Vec<String> {
    let Some(own) = layer(source.module()) else {
        return vec![format!(
            "{}: `{}` is in no layer",
            source.path,
            source.module()
        )];
    };
    let forbidden = |module: &str| match layer(module) {
        Some(other) => {
            other > own || (other == own && own == PROTOCOLS && module != source.module())
        }
        None => false,
    };
    let used = absolute(&source.code).into_iter().chain(relative(source));
    used.filter(|(_, module)| forbidden(module))
        .map(|(at, module)| format!("{}:{} uses {module}", source.path, line(&source.code, at)))
        .collect()
}

/// Modules named by `crate::…`, with groups in braces.
fn absolute(code: &str) -> Vec<(usize, String)> {
    let paths = ["crate::", "hearth::"].into_iter().flat_map(|root| {
        code.match_indices(root)
            .map(move |(at, _)| (at, at + root.len()))
    });
    paths
        .flat_map(|(at, from)| {
            heads(&code[from..])
                .into_iter()
                .map(move |module| (at, module))
        })
        .collect()
}

/// Top-level modules reached through `super::`.
fn relative(source: &Source) -> Vec<(usize, String)> {
    let code = &source.code;
    let depth = source.modules().len();
    let mut used = Vec::new();
    let mut from = 0;
    while let Some(at) = code[from..].find("super::").map(|at| from + at) {
        let climbed = code[at..]
            .split("super::")
            .take_while(|part| part.is_empty())
            .count();
        let after = at + climbed * "super::".len();
        if climbed >= depth {
            used.extend(heads(&code[after..]).into_iter().map(|module| (at, module)));
        }
        from = after;
    }
    used
}

/// The first names of a path or of each path in a group.
fn heads(path: &str) -> Vec<String> {
    let name = |text: &str| {
        text.trim_start()
            .chars()
            .take_while(|c| c.is_alphanumeric() || *c == '_')
            .collect::<String>()
    };
    let Some(group) = path.strip_prefix('{') else {
        return vec![name(path)];
    };
    let mut depth = 0_usize;
    let mut heads = vec![name(group)];
    for (at, c) in group.char_indices() {
        match c {
            '{' => depth += 1,
            '}' if depth == 0 => break,
            '}' => depth -= 1,
            ',' if depth == 0 => heads.push(name(&group[at + 1..])),
            _ => {}
        }
    }
    heads
}

#[test]
fn a_bad_import_is_found() {
    let bad = |path: &str, text: &str| faults(&Source::new(path, text));
    assert_eq!(
        bad(
            "state/users.rs",
            "use crate::base::x;\nuse crate::raft::Node;"
        ),
        ["state/users.rs:2 uses raft"]
    );
    assert_eq!(
        bad("state/users.rs", "use crate::{base::{a, b}, actors};"),
        ["state/users.rs:1 uses actors"]
    );
    assert_eq!(
        bad("state/users.rs", "fn f() { super::super::rest::x() }"),
        ["state/users.rs:1 uses rest"]
    );
    assert_eq!(
        bad("state/mod.rs", "use super::actions;"),
        ["state/mod.rs:1 uses actions"]
    );
    assert_eq!(
        bad("rest/users.rs", "use crate::userservice::x;"),
        ["rest/users.rs:1 uses userservice"]
    );
    assert_eq!(
        bad("attic/x.rs", ""),
        ["attic/x.rs: `attic` is in no layer"]
    );
    let good = "// use crate::rest;\nuse crate::state::x; use super::users; use crate::{base, config}; fn f() { super::super::base::g() }";
    assert_eq!(bad("actors/owner.rs", good), [""; 0]);
    assert_eq!(
        bad("node.rs", "use crate::rest::server; use crate::cli;"),
        [""; 0]
    );
}

#[test]
fn imports_point_only_downward() {
    let faults: Vec<String> = all().iter().flat_map(faults).collect();
    assert!(faults.is_empty(), "\n{}", faults.join("\n"));
}
