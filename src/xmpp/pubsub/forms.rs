//! The configuration and metadata forms that clients get for a node (XEP-0060 §16.4.3, §16.4.4).

use hearth_service::pubsub::config_form::{self, fields};
use hearth_state::pubsub::{Config, Node};
use hearth_xml::forms::{field_with_options, result_form};
use hearth_xml::{Element, ns};

/// The settings that are part of a node's metadata.
const METADATA_FIELDS: [&str; 6] = [
    config_form::TITLE,
    config_form::DESCRIPTION,
    config_form::TYPE,
    config_form::ACCESS,
    config_form::PUBLISH,
    config_form::MAX_ITEMS,
];

fn label(field: &str) -> &'static str {
    match field {
        config_form::TITLE => "Name",
        config_form::DESCRIPTION => "Description",
        config_form::TYPE => "Kind of payload",
        config_form::MAX_ITEMS => "The most items",
        config_form::MAX_PAYLOAD => "The largest payload, in bytes",
        config_form::NODE_TYPE => "The type of the node",
        config_form::ACCESS => "Who can subscribe and read",
        config_form::GROUPS => "Groups of the roster that can",
        config_form::PUBLISH => "Who can publish",
        config_form::SEND_LAST => "When the newest item is sent",
        config_form::NOTIFICATION_TYPE => "The type of notifications",
        config_form::ITEM_REPLY => "Whom items name",
        config_form::PERSIST_ITEMS => "Items are kept",
        config_form::DELIVER_NOTIFICATIONS => "Subscribers are notified",
        config_form::DELIVER_PAYLOADS => "Notifications have the payloads",
        config_form::NOTIFY_CONFIG => "Subscribers are told of a new configuration",
        config_form::NOTIFY_DELETE => "Subscribers are told when the node is deleted",
        config_form::NOTIFY_RETRACT => "Subscribers are told when items are removed",
        config_form::SUBSCRIBE => "People can subscribe",
        _ => "",
    }
}

/// The configuration form. `kind` is `form` for one to fill in, or `result`.
pub fn form(config: &Config, kind: &'static str) -> Element {
    let labelled = fields(config).into_iter().map(|field| {
        let values: Vec<&str> = field.values.iter().map(String::as_str).collect();
        field_with_options(
            field.name,
            field.kind,
            label(field.name),
            &values,
            &field.options,
        )
    });
    Element::new("x", ns::DATA)
        .with_attr("type", kind)
        .with_children(labelled)
}

/// The node metadata, visible to everyone who can discover the node (§5.4).
pub fn metadata(node: &Node) -> Element {
    let all = fields(&node.config);
    let settings = METADATA_FIELDS.into_iter().filter_map(|name| {
        let field = all.iter().find(|field| field.name == name)?;
        Some((name, field.values.clone()))
    });
    let others = [
        ("pubsub#creation_date", vec![node.created.to_stamp()]),
        (
            "pubsub#num_subscribers",
            vec![node.subscriber_count().to_string()],
        ),
    ];
    let metadata = settings
        .chain(others)
        .map(|(name, values)| (name, "text-single", values));
    result_form(ns::PUBSUB_METADATA, metadata)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use hearth_service::pubsub::config_form::settings;
    use hearth_state::pubsub::{AccessModel, Address, Host, Setting};
    use hearth_xml::forms::Submitted;

    use super::*;

    #[test]
    fn a_configuration_survives_a_form_round_trip() {
        let mut config = Config::default_for(&Address::new(Host::Service, "tea"));
        for setting in [
            Setting::Title("Tea".into()),
            Setting::Groups(vec!["Crew".into(), "Staff".into()]),
            Setting::MaxItems(7),
            Setting::Access(AccessModel::Roster),
            Setting::IsHeadline(false),
            Setting::NamesPublisher(true),
            Setting::NotifiesRetract(false),
        ] {
            config.set(&setting);
            let written =
                Element::new("configure", ns::PUBSUB_OWNER).with_child(form(&config, "submit"));
            let read = settings(Submitted::within(&written).unwrap(), true).unwrap();
            assert!(config.meets(&read), "{setting:?}");
            let other = Config::default_for(&Address::new(Host::Service, "tea")).with(&read);
            assert_eq!(other, config, "{setting:?}");
        }
    }

    #[test]
    fn every_visible_field_has_a_label() {
        let config = Config::default_for(&Address::new(Host::Service, "tea"));
        for field in fields(&config) {
            assert_eq!(
                label(field.name).is_empty(),
                field.kind == "hidden",
                "{}",
                field.name
            );
        }
    }
}
