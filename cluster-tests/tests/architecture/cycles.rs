//! The top-level modules of a crate form no import cycle. Test code is exempt. In `service`, the
//! modules of the top-level folders count, and those folders import in one direction.
//!
//! A name that `lib.rs` re-exports counts for the module that it comes from. Whatever else is taken
//! from the crate's root counts for `lib`, which depends on every module, so neither a glob nor a
//! type alias hides a cycle.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::imports::{Import, imports};
use super::source::{Source, all};

const ACYCLIC_CRATES: [&str; 11] = [
    "actors",
    "backup",
    "console",
    "files",
    "hearth",
    "http",
    "ldap",
    "migrate",
    "service",
    "transport",
    "xml",
];
const ROOT: &str = "lib";

/// A folder of `service` imports only those before it.
const SERVICE_FOLDERS: [&str; 6] = [
    "common",
    "chat",
    "accounts",
    "automation",
    "operations",
    "transfer",
];

/// For each module, the modules that it uses, and where.
type Graph = BTreeMap<String, BTreeMap<String, BTreeSet<String>>>;

/// The module that a path from the crate's root belongs to, such as `users` or `chat/rooms`.
fn module_of(krate: &str, path: &[&str]) -> String {
    match path {
        [] => ROOT.to_owned(),
        [folder, module, ..] if krate == "service" && SERVICE_FOLDERS.contains(folder) => {
            format!("{folder}/{module}")
        }
        [module, ..] => (*module).to_owned(),
    }
}

fn graph(sources: &[Source], krate: &str) -> Graph {
    let own_module = |source: &Source| module_of(krate, &source.module_path());
    let (root, sources): (Vec<&Source>, Vec<&Source>) = sources
        .iter()
        .filter(|source| source.module() == krate && !source.is_test())
        .partition(|source| own_module(source) == ROOT);
    let root = root.first().expect("the crate has no lib.rs");
    let modules: BTreeSet<String> = sources.iter().copied().map(own_module).collect();

    let reexports = imports(root);
    let target = |import: &Import| {
        let path = import.path();
        let module = module_of(krate, &path);
        let mut named = reexports.iter().filter(|one| one.name != "*");
        match named.find(|one| path.first() == Some(&one.name.as_str())) {
            _ if modules.contains(&module) => module,
            Some(reexport) => module_of(krate, &reexport.path()),
            None => ROOT.to_owned(),
        }
    };

    let mut graph = Graph::new();
    let mut add = |from: &str, to: &str, location: String| {
        let edges = graph.entry(from.to_owned()).or_default();
        edges.entry(to.to_owned()).or_default().insert(location);
    };
    for source in sources {
        let from = own_module(source);
        add(ROOT, &from, format!("src/{}", root.path));
        for import in imports(source) {
            let to = target(&import);
            if to != from {
                add(&from, &to, format!("src/{}:{}", source.path, import.line));
            }
        }
    }
    graph
}

fn describe(graph: &Graph, from: &str, to: &str) -> String {
    let locations: Vec<&str> = graph[from][to].iter().map(String::as_str).collect();
    format!("{from} -> {to}: {}", locations.join(", "))
}

/// The shortest path from a module back to itself.
fn cycle_through<'g>(graph: &'g Graph, start: &'g str) -> Option<Vec<&'g str>> {
    let (mut reached, mut paths) = (BTreeSet::new(), VecDeque::from([vec![start]]));
    while let Some(path) = paths.pop_front() {
        for next in graph
            .get(*path.last()?)
            .into_iter()
            .flat_map(BTreeMap::keys)
        {
            let longer = [path.as_slice(), &[next.as_str()]].concat();
            if next == start {
                return Some(longer);
            }
            if reached.insert(next) {
                paths.push_back(longer);
            }
        }
    }
    None
}

/// The shortest cycle of a crate, with a line for each edge. It is empty if there is none.
fn shortest_cycle(sources: &[Source], name: &str) -> Vec<String> {
    let graph = graph(sources, name);
    let cycles = graph
        .keys()
        .filter_map(|start| cycle_through(&graph, start));
    let cycle = cycles.min_by_key(Vec::len).unwrap_or_default();
    let edges = cycle.windows(2);
    Vec::from_iter(edges.map(|edge| describe(&graph, edge[0], edge[1])))
}

/// The imports in `service` from a later folder, or from a module outside the folders.
fn upward_imports(sources: &[Source]) -> Vec<String> {
    let rank = |module: &str| {
        let is_own = |folder: &&str| module.split('/').next() == Some(folder);
        let position = SERVICE_FOLDERS.iter().position(is_own);
        position.unwrap_or(SERVICE_FOLDERS.len())
    };

    let graph = graph(sources, "service");
    let mut upward = Vec::new();
    for (from, edges) in &graph {
        // A re-export of another crate has no module here.
        let is_upward = |to: &&String| graph[ROOT].contains_key(*to) && rank(to) > rank(from);
        let targets = edges.keys().filter(is_upward);
        upward.extend(targets.map(|to| describe(&graph, from, to)));
    }
    upward
}

#[test]
fn the_folders_of_the_service_layer_import_in_one_direction() {
    let upward = upward_imports(&all()).join("\n");
    assert!(
        upward.is_empty(),
        "a folder imports only those before it in {SERVICE_FOLDERS:?}:\n{upward}"
    );
}

#[test]
fn an_upward_import_and_a_cycle_within_a_folder_are_reported() {
    let sources = [
        Source::new("service/lib.rs", "pub use accounts::users;"),
        Source::new("service/accounts/users.rs", "use super::auth;"),
        Source::new("service/accounts/auth.rs", "use crate::accounts::users::U;"),
        Source::new("service/chat/rooms/mod.rs", "use crate::users;"),
    ];
    assert_eq!(
        upward_imports(&sources),
        ["chat/rooms -> accounts/users: src/service/chat/rooms/mod.rs:1"]
    );
    assert_eq!(
        shortest_cycle(&sources, "service"),
        [
            "accounts/auth -> accounts/users: src/service/accounts/auth.rs:1",
            "accounts/users -> accounts/auth: src/service/accounts/users.rs:1"
        ]
    );
}

#[test]
fn modules_form_no_import_cycle() {
    let sources = all();
    for name in ACYCLIC_CRATES {
        let cycle = shortest_cycle(&sources, name).join("\n");
        assert!(
            cycle.is_empty(),
            "`{name}` has an import cycle. Move what is shared to a lower module, or pass it in:\n{cycle}"
        );
    }
}

/// The cycle of a crate in which `a` uses `b`, `b` uses `c`, and `c/inner.rs` has this code.
fn cycle_with(code: &str) -> Vec<String> {
    let root = "pub use a::{A, deep::{Old as New}}; pub use self::a::Own; pub use a::*;
        pub use other::Foreign; type Alias = a::A;";
    let sources = [
        Source::new("x/lib.rs", root),
        Source::new("x/a.rs", "use super::b::B;"),
        Source::new("x/b/mod.rs", "\nuse super::c;"),
        Source::new("x/c/inner.rs", code),
        Source::new("x/c/tests.rs", "use crate::a;"),
    ];
    shortest_cycle(&sources, "x")
}

#[test]
fn a_cycle_is_reported_with_its_files_however_it_is_written() {
    let expected = [
        "a -> b: src/x/a.rs:1",
        "b -> c: src/x/b/mod.rs:2",
        "c -> a: src/x/c/inner.rs:1",
    ];
    for code in [
        "use crate::a::A;",
        "use super::super::a;",
        "use super::{Sibling, super::a::*};",
        "use crate::{c::{self, C as D,}, {a::{self as z}},};",
        "use {std::io, crate::a};",
        "fn f() { crate::a::f::<u8>() }",
        "fn f() -> impl Sized + use<> { S { field: crate::a::A } }",
        "mod m { fn f() {} use super::super::super::a; }",
        "mod m {} use super::super::a;",
        "impl crate::A {}",
        "use crate::New;",
        "use crate::Own;",
    ] {
        assert_eq!(cycle_with(code), expected, "{code}");
    }
}

#[test]
fn the_root_of_a_crate_hides_no_cycle() {
    let expected = ["c -> lib: src/x/c/inner.rs:1", "lib -> c: src/x/lib.rs"];
    for code in [
        "use crate::*;",
        "use crate::Alias;",
        "use crate::FromGlob;",
        "use crate as root;",
    ] {
        assert_eq!(cycle_with(code), expected, "{code}");
    }
}

#[test]
fn comments_tests_and_namesakes_form_no_cycle() {
    for code in [
        "/// See [`crate::a`].",
        "#[cfg(test)] mod tests { use crate::a; }",
        "use super::a;",
        "mod m { use super::super::a; }",
        "pub(crate) use other::a;",
        "use crate::Foreign;",
    ] {
        assert_eq!(cycle_with(code), [""; 0], "{code}");
    }
}
