//! The top-level modules of a crate form no import cycle. Test code is exempt.
//!
//! A name that `lib.rs` re-exports counts for the module that it comes from. Whatever else is taken
//! from the crate's root counts for `lib`, which depends on every module, so neither a glob nor a
//! type alias hides a cycle.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::imports::imports;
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

/// For each module, the modules that it uses, and where.
type Graph = BTreeMap<String, BTreeMap<String, BTreeSet<String>>>;

fn top_level_module(source: &Source) -> &str {
    source.module_path().first().copied().unwrap_or(ROOT)
}

fn graph(sources: &[&Source]) -> Graph {
    let (root, sources): (Vec<&Source>, Vec<&Source>) = sources
        .iter()
        .partition(|source| top_level_module(source) == ROOT);
    let root = root.first().expect("the crate has no lib.rs");
    let modules: BTreeSet<&str> = sources.iter().copied().map(top_level_module).collect();
    let reexports = imports(root);
    let mut graph = Graph::new();
    let mut add = |from: &str, to: &str, location: String| {
        let edges = graph.entry(from.to_owned()).or_default();
        edges.entry(to.to_owned()).or_default().insert(location);
    };
    for source in sources {
        let from = top_level_module(source);
        add(ROOT, from, format!("src/{}", root.path));
        for import in imports(source) {
            let name = import.first_segment();
            let reexport = reexports.iter().find(|one| one.name == name && name != "*");
            let to = match reexport {
                _ if modules.contains(name) => name,
                Some(reexport) => reexport.first_segment(),
                None => ROOT,
            };
            if to != from {
                add(from, to, format!("src/{}:{}", source.path, import.line));
            }
        }
    }
    graph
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
    let is_checked = |source: &&Source| source.module() == name && !source.is_test();
    let graph = graph(&sources.iter().filter(is_checked).collect::<Vec<_>>());
    let cycles = graph
        .keys()
        .filter_map(|start| cycle_through(&graph, start));
    let cycle = cycles.min_by_key(Vec::len).unwrap_or_default();
    let describe = |edge: &[&str]| {
        let (from, to) = (edge[0], edge[1]);
        let locations: Vec<&str> = graph[from][to].iter().map(String::as_str).collect();
        format!("{from} -> {to}: {}", locations.join(", "))
    };
    cycle.windows(2).map(describe).collect()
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
