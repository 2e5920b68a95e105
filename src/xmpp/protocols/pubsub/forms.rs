//! The configuration and metadata forms of a node (XEP-0060 §16.4.3, §16.4.4).

use hearth_service::pubsub::settings::{self, SettingError, ValueKind, fields};
use hearth_state::pubsub::{Config, Node, Setting};
use hearth_xml::forms::{FORM_TYPE, Submitted, field_with_options, result_form};
use hearth_xml::{Element, ns};

/// The settings that are part of a node's metadata.
const METADATA_FIELDS: [&str; 6] = [
    settings::TITLE,
    settings::DESCRIPTION,
    settings::TYPE,
    settings::ACCESS,
    settings::PUBLISH,
    settings::MAX_ITEMS,
];

fn label(field: &str) -> &'static str {
    match field {
        settings::TITLE => "Node title",
        settings::DESCRIPTION => "Description",
        settings::TYPE => "Payload type",
        settings::MAX_ITEMS => "Maximum number of items",
        settings::MAX_PAYLOAD => "Maximum payload size in bytes",
        settings::NODE_TYPE => "Node type",
        settings::ACCESS => "Access model",
        settings::GROUPS => "Roster groups allowed to subscribe",
        settings::PUBLISH => "Publish model",
        settings::SEND_LAST => "When to send the last published item",
        settings::NOTIFICATION_TYPE => "Message type of notifications",
        settings::ITEM_REPLY => "Publisher attribution of items",
        settings::PERSIST_ITEMS => "Persist items",
        settings::DELIVER_NOTIFICATIONS => "Deliver event notifications",
        settings::DELIVER_PAYLOADS => "Deliver payloads with notifications",
        settings::NOTIFY_CONFIG => "Notify subscribers when the configuration changes",
        settings::NOTIFY_DELETE => "Notify subscribers when the node is deleted",
        settings::NOTIFY_RETRACT => "Notify subscribers when items are retracted",
        settings::SUBSCRIBE => "Allow subscriptions",
        _ => "",
    }
}

/// The configuration form. `kind` is `form` for one to fill in, or `result`.
pub(crate) fn form(config: &Config, kind: &'static str) -> Element {
    let form_type = field_with_options(FORM_TYPE, "hidden", "", &[ns::PUBSUB_CONFIG], &[]);
    let labelled = fields(config).into_iter().map(|field| {
        let values: Vec<&str> = field.values.iter().map(String::as_str).collect();
        let (field_type, options) = match field.kind {
            ValueKind::Text => ("text-single", Vec::new()),
            ValueKind::TextList => ("text-multi", Vec::new()),
            ValueKind::Boolean => ("boolean", Vec::new()),
            ValueKind::OneOf(options) => ("list-single", options),
        };
        field_with_options(field.name, field_type, label(field.name), &values, &options)
    });
    Element::new("x", ns::DATA)
        .with_attr("type", kind)
        .with_child(form_type)
        .with_children(labelled)
}

/// The settings in a submitted form. With `is_strict` they are preconditions (§7.1.5).
pub(crate) fn parse_settings(
    form: Submitted,
    is_strict: bool,
) -> Result<Vec<Setting>, SettingError> {
    settings::parse(form.fields(), is_strict)
}

/// The node metadata, visible to everyone who can discover the node (§5.4).
pub(crate) fn metadata(node: &Node) -> Element {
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
    use hearth_state::pubsub::{AccessModel, Address, Host};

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
            let read = parse_settings(Submitted::within(&written).unwrap(), true).unwrap();
            assert!(config.meets(&read), "{setting:?}");
            let other = Config::default_for(&Address::new(Host::Service, "tea")).with(&read);
            assert_eq!(other, config, "{setting:?}");
        }
    }

    #[test]
    fn every_visible_field_has_a_label() {
        let config = Config::default_for(&Address::new(Host::Service, "tea"));
        for field in form(&config, "form").children() {
            assert_eq!(
                field.attr("label").unwrap().is_empty(),
                field.attr("type") == Some("hidden"),
                "{field}"
            );
        }
    }
}
