//! Prints the items of a cluster as a manifest.

use std::collections::HashSet;

use hearth_service::manifest::{Kind, ManifestItem};
use serde_json::{Value, json};

use super::cluster::Cluster;
use super::secrets;

/// The kinds are in the order in which they are applied. Names and fields are sorted, and rules are in their own order.
pub(super) fn yaml(cluster: &Cluster) -> String {
    let mut variables = HashSet::new();

    let sections = cluster.sections.iter().map(|(&kind, items)| {
        let own = items
            .iter()
            .filter(|item| !item.from_directory && !is_for_nobody(kind, item));
        let section = match kind {
            Kind::Rules => Value::from_iter(own.map(|rule| rule.settings.clone())),
            _ => Value::from_iter(
                own.map(|item| (item.name.as_str(), declaration(kind, item, &mut variables))),
            ),
        };
        hearth_rest::yaml::write(&json!({ kind.name(): section }))
    });
    Vec::from_iter(sections).join("\n")
}

/// A bookmark outlives its last group or user, but could not be created like that.
fn is_for_nobody(kind: Kind, ManifestItem { settings, .. }: &ManifestItem) -> bool {
    let is_empty = |field| settings[field] == json!({});
    kind == Kind::Bookmarks
        && settings["everyone"] == false
        && is_empty("groups")
        && is_empty("users")
}

fn declaration(kind: Kind, item: &ManifestItem, variables: &mut HashSet<String>) -> Value {
    let mut settings = item.settings.clone();
    if let Some(field) = secrets::field(kind).filter(|_| item.has_secret) {
        settings[field] = secrets::placeholder(kind, &item.name, variables);
    }

    match kind {
        Kind::Properties => settings["value"].take(),
        _ => settings,
    }
}
