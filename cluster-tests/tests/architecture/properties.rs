//! The catalog of system properties matches what the code reads. The console relies on that when it
//! says which properties have an effect.

use crate::source::{self, Source};

const CATALOG: &str = "service/common/properties/catalog.rs";
/// Code that defines, displays or converts properties, without acting on them.
const PRESENTATION: [&str; 6] = [
    "service/automation/manifest/report.rs",
    "service/common/properties/",
    "service/accounts/ldap/presets.rs",
    "service/accounts/ldap/draft.rs",
    "console/",
    "migrate/",
];
/// Other code that handles stored values as such: it writes or repairs them, or needs one
/// below the service layer.
const STORAGE: [&str; 9] = [
    "cluster/history/mod.rs",
    "cluster/local_node.rs",
    "service/common/property_manager",
    "service/common/roles.rs",
    "service/transfer/import/",
    "service/automation/manifest/draft/properties.rs",
    "hearth/node/bootstrap/",
    "state/apply/credential.rs",
    "state/collections/nodes/retention.rs",
];

fn is_in(source: &Source, folders: &[&str]) -> bool {
    folders.iter().any(|folder| source.path.starts_with(folder))
}

/// The names of the declared properties that no code uses.
fn unused(sources: &[Source]) -> Vec<String> {
    let catalog = sources
        .iter()
        .find(|source| source.path == CATALOG)
        .unwrap();
    let (_, declarations) = catalog.code.split_once("\nproperties! {").unwrap();
    let code: Vec<String> = sources
        .iter()
        .filter(|source| !source.is_test() && !is_in(source, &PRESENTATION))
        .map(Source::shipped)
        .collect();
    let words: std::collections::HashSet<&str> = code
        .iter()
        .flat_map(|code| code.split(|c: char| !c.is_alphanumeric() && c != '_'))
        .collect();
    declarations
        .lines()
        .filter(|line| line.contains(" = "))
        .filter_map(|line| Some(line.trim().split_once(": ")?.0))
        .filter(|name| !words.contains(name))
        .map(str::to_owned)
        .collect()
}

/// Whether the source reads a property by its key, and so possibly one that is not declared.
fn bypasses_catalog(source: &Source) -> bool {
    let code: String = source.shipped().split_whitespace().collect();
    let is_exempt = source.is_test() || is_in(source, &PRESENTATION) || is_in(source, &STORAGE);
    !is_exempt && code.contains(".properties.value(")
}

#[test]
fn every_declared_property_is_used() {
    assert_eq!(unused(&source::all()), [""; 0]);
}

#[test]
fn properties_are_read_through_the_catalog() {
    for source in source::all() {
        assert!(!bypasses_catalog(&source), "{}", source.path);
    }
}

#[test]
fn an_unused_and_an_undeclared_property_are_found() {
    let declarations = "\nproperties! {\n    USED: Flag = a, b;\n    UNUSED: Flag = c, d;\n}";
    let reader = "fn f() { USED.get(state); state.properties\n.value(\"other\"); }";
    let sources = [
        Source::new(CATALOG, declarations),
        Source::new("xmpp/reader.rs", reader),
    ];
    assert_eq!(unused(&sources), ["UNUSED"]);
    assert!(bypasses_catalog(&sources[1]));
}
