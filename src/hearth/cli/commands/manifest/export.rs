//! Prints the items of a cluster as a manifest.

use std::io::BufReader;

use hearth_rest::handlers as api;
use hearth_service::manifest::{Kind, ManifestItem, ManifestSection};
use hearth_service::properties::is_secret_property;
use serde_json::{Map, Value, json};

use super::secrets;
use super::source::DOMAIN;
use crate::cli::client::Client;
use crate::cli::{Failure, request};

/// The domain, and then the kinds in the order in which they are applied. Names and fields are sorted, and rules are in
/// their own order.
pub(super) fn read(
    client: &Client,
    kinds: impl Iterator<Item = Kind>,
) -> Result<Vec<(&'static str, Value)>, Failure> {
    let mut sections = Vec::new();

    for kind in kinds {
        let ManifestSection { domain, items } = read_section(client, kind)?;
        if sections.is_empty() {
            sections.push((DOMAIN, domain.as_str().into()));
        }

        let own = items
            .into_iter()
            .filter(|item| !item.from_directory && !is_for_nobody(kind, item));
        let section = match kind {
            Kind::Rules => Value::from_iter(own.map(|rule| rule.settings)),
            _ => Value::from_iter(
                own.map(|item| (item.name.clone(), declaration(kind, item, &domain))),
            ),
        };
        sections.push((kind.name(), section));
    }
    Ok(sections)
}

pub(super) fn yaml(sections: Vec<(&str, Value)>) -> String {
    let section = |(key, value): (&str, Value)| hearth_rest::yaml::write(&json!({ key: value }));
    Vec::from_iter(sections.into_iter().map(section)).join("\n")
}

pub(super) fn json(sections: Vec<(&str, Value)>) -> String {
    let members = sections
        .into_iter()
        .map(|(key, value)| (key.to_owned(), value));
    format!("{:#}\n", Value::from(Map::from_iter(members)))
}

fn read_section(client: &Client, kind: Kind) -> Result<ManifestSection, Failure> {
    let request = request::to_item(&api::manifest::READ, |_| Some(kind.name().to_owned()))?;
    let response = client.execute(&request)?;
    Ok(serde_json::from_reader(BufReader::new(response.reader()))?)
}

/// A bookmark outlives its last group or user, but could not be created like that.
fn is_for_nobody(kind: Kind, ManifestItem { settings, .. }: &ManifestItem) -> bool {
    let is_empty = |field| settings[field] == json!({});
    kind == Kind::Bookmarks
        && settings["everyone"] == false
        && is_empty("groups")
        && is_empty("users")
}

fn declaration(kind: Kind, item: ManifestItem, domain: &str) -> Value {
    let placeholder = || secrets::placeholder(kind, &item.name, domain);
    let mut settings = item.settings;

    match kind {
        Kind::Properties
            if item.has_secret || is_secret_property(&item.name) && settings["value"] != "" =>
        {
            placeholder()
        }
        Kind::Properties => settings["value"].take(),
        Kind::Rooms => {
            // The null lets a diff notice a password that somebody sets by hand.
            settings["password"] = json!(item.has_secret.then(placeholder));
            settings
        }
        _ => settings,
    }
}
