//! Node configuration as a data form (XEP-0060 §16.4.3, §16.4.4).

use hearth_state::pubsub::{AccessModel, Config, Node, PublishModel, SendLast, Setting, UNLIMITED};
use hearth_xml::forms::{NotABoolean, Submitted, field_with_options, parse_bool, result_form};
use hearth_xml::{Element, ns};

use super::names::{from_name, name};

/// A boolean setting: its field name, label, getter and constructor.
type BooleanSetting = (
    &'static str,
    &'static str,
    fn(&Config) -> bool,
    fn(bool) -> Setting,
);

const BOOLEAN_SETTINGS: [BooleanSetting; 9] = [
    (
        "pubsub#persist_items",
        "Items are kept",
        |config| config.persists,
        Setting::Persists,
    ),
    (
        "pubsub#deliver_notifications",
        "Subscribers are notified",
        |config| config.notifies,
        Setting::Notifies,
    ),
    (
        "pubsub#deliver_payloads",
        "Notifications have the payloads",
        |config| config.includes_payloads,
        Setting::IncludesPayloads,
    ),
    (
        "pubsub#notify_config",
        "Subscribers are told of a new configuration",
        |config| config.notifies_config,
        Setting::NotifiesConfig,
    ),
    (
        "pubsub#notify_delete",
        "Subscribers are told when the node is deleted",
        |config| config.notifies_delete,
        Setting::NotifiesDelete,
    ),
    (
        "pubsub#notify_retract",
        "Subscribers are told when items are removed",
        |config| config.notifies_retract,
        Setting::NotifiesRetract,
    ),
    (
        "pubsub#subscribe",
        "People can subscribe",
        |config| config.has_subscribers,
        Setting::HasSubscribers,
    ),
    (
        NOTIFICATION_TYPE,
        "",
        |config| config.is_headline,
        Setting::IsHeadline,
    ),
    (
        ITEM_REPLY,
        "",
        |config| config.names_publisher,
        Setting::NamesPublisher,
    ),
];
/// These two boolean settings have named values. The first name means true.
const NOTIFICATION_TYPE: &str = "pubsub#notification_type";
const ITEM_REPLY: &str = "pubsub#itemreply";
const NOTIFICATION_TYPES: [&str; 2] = ["headline", "normal"];
const ITEM_REPLIES: [&str; 2] = ["publisher", "none"];

const TITLE: &str = "pubsub#title";
const DESCRIPTION: &str = "pubsub#description";
const TYPE: &str = "pubsub#type";
const MAX_ITEMS: &str = "pubsub#max_items";
const MAX_PAYLOAD: &str = "pubsub#max_payload_size";
const ACCESS: &str = "pubsub#access_model";
const GROUPS: &str = "pubsub#roster_groups_allowed";
const PUBLISH: &str = "pubsub#publish_model";
const SEND_LAST: &str = "pubsub#send_last_published_item";
const NODE_TYPE: &str = "pubsub#node_type";
/// Collection nodes are not supported.
const LEAF: &str = "leaf";

/// Settings that cannot be changed, with the values that are accepted for them.
const FIXED_SETTINGS: [(&str, &[&str]); 7] = [
    (NODE_TYPE, &[LEAF]),
    ("pubsub#item_expire", &["max", "0"]),
    ("pubsub#purge_offline", &["0", "false"]),
    ("pubsub#notify_sub", &["0", "false"]),
    ("pubsub#tempsub", &["0", "false"]),
    (
        "pubsub#publish_node_full",
        &["retract-oldest", "discard-oldest"],
    ),
    // Only clients that are online are notified.
    (
        "pubsub#presence_based_delivery",
        &["0", "1", "false", "true"],
    ),
];

const ACCESS_MODELS: [(&str, AccessModel); 5] = [
    ("open", AccessModel::Open),
    ("presence", AccessModel::Presence),
    ("roster", AccessModel::Roster),
    ("authorize", AccessModel::Authorize),
    ("whitelist", AccessModel::Whitelist),
];
const PUBLISH_MODELS: [(&str, PublishModel); 3] = [
    ("publishers", PublishModel::Publishers),
    ("subscribers", PublishModel::Subscribers),
    ("open", PublishModel::Open),
];
const SEND_LAST_ITEM: [(&str, SendLast); 3] = [
    ("never", SendLast::Never),
    ("on_sub", SendLast::OnSubscription),
    ("on_sub_and_presence", SendLast::OnPresence),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FormError {
    BadValue,
    UnsupportedAccessModel,
    /// A publish option names a setting that no node here can have.
    PreconditionNotMet,
}

impl From<NotABoolean> for FormError {
    fn from(_: NotABoolean) -> Self {
        Self::BadValue
    }
}

fn limit(limit: u32) -> String {
    match limit {
        UNLIMITED => "max".to_owned(),
        limit => limit.to_string(),
    }
}

/// Parses the settings in a form. With `is_strict` they are preconditions, and an unknown one
/// cannot be met (§7.1.5). Otherwise unknown settings are ignored.
pub fn settings(form: Submitted, is_strict: bool) -> Result<Vec<Setting>, FormError> {
    let mut settings = Vec::new();
    for name in form.names().filter(|name| *name != "FORM_TYPE") {
        let value = form.first(name).unwrap_or_default();
        match setting(form, name, &value)? {
            Some(setting) => settings.push(setting),
            None if FIXED_SETTINGS
                .iter()
                .any(|(known, is)| *known == name && is.contains(&value.trim())) => {}
            None if is_strict => return Err(FormError::PreconditionNotMet),
            None if FIXED_SETTINGS.iter().any(|(known, _)| *known == name) && !value.is_empty() => {
                return Err(FormError::BadValue);
            }
            None => {}
        }
    }
    Ok(settings)
}

fn setting(form: Submitted, name: &str, value: &str) -> Result<Option<Setting>, FormError> {
    let bad = || FormError::BadValue;
    let number = || match value.trim() {
        "max" | "" => Ok(UNLIMITED),
        text => text
            .parse::<u64>()
            .map_err(|_| bad())
            .map(|limit| limit.try_into().unwrap_or(UNLIMITED)),
    };
    let one_of = |values: [&str; 2]| match value.trim() {
        text if text == values[0] => Ok(true),
        text if text == values[1] => Ok(false),
        _ => Err(bad()),
    };
    let access = || FormError::UnsupportedAccessModel;
    Ok(Some(match name {
        TITLE => Setting::Title(value.into()),
        DESCRIPTION => Setting::Description(value.into()),
        TYPE => Setting::PayloadType(value.into()),
        GROUPS => Setting::Groups(form.all(name).into_iter().map(Into::into).collect()),
        MAX_ITEMS => Setting::MaxItems(number()?),
        MAX_PAYLOAD => Setting::MaxPayload(number()?),
        ACCESS => Setting::Access(from_name(&ACCESS_MODELS, value.trim()).ok_or_else(access)?),
        PUBLISH => Setting::Publish(from_name(&PUBLISH_MODELS, value.trim()).ok_or_else(bad)?),
        SEND_LAST => Setting::SendLast(from_name(&SEND_LAST_ITEM, value.trim()).ok_or_else(bad)?),
        NOTIFICATION_TYPE => Setting::IsHeadline(one_of(NOTIFICATION_TYPES)?),
        ITEM_REPLY => Setting::NamesPublisher(one_of(ITEM_REPLIES)?),
        _ => match BOOLEAN_SETTINGS.iter().find(|(known, ..)| *known == name) {
            Some((.., set)) => set(parse_bool(value)?),
            None => return Ok(None),
        },
    }))
}

/// Parses a form written by another server, skipping unknown and invalid settings.
pub fn parse_lenient(form: Submitted) -> Vec<Setting> {
    let named = form.names().filter(|name| *name != "FORM_TYPE");
    let values = named.filter_map(|name| Some((name, form.first(name)?)));
    let read = values.filter_map(|(name, value)| setting(form, name, &value).ok()?);
    read.collect()
}

/// A configuration as a submitted form: only the fields that have values, without labels or
/// options.
pub fn submission(config: &Config) -> Element {
    let offered = form(config, "submit");
    let fields = offered.children().filter_map(|field| {
        let values = field.children().filter(|child| child.name() == "value");
        let mut values = values.filter(|value| !value.text().is_empty()).peekable();
        values.peek()?;
        let name = field.attr("var")?;
        let written = Element::new("field", ns::DATA).with_attr("var", name);
        Some(written.with_children(values.cloned()))
    });
    Element::new("x", ns::DATA)
        .with_attr("type", "submit")
        .with_children(fields)
}

/// The configuration form. `kind` is `form` for one to fill in, or `result`.
pub fn form(config: &Config, kind: &'static str) -> Element {
    let texts = config.texts();
    let groups: Vec<&str> = texts.groups.iter().map(AsRef::as_ref).collect();
    let names = |names: &[&'static str]| names.to_vec();
    let of = |is_first, values: [&'static str; 2]| if is_first { values[0] } else { values[1] };
    let choice = |name, label, value: &str, options: Vec<&str>| {
        field_with_options(name, "list-single", label, &[value], &options)
    };
    let fields = [
        field_with_options("FORM_TYPE", "hidden", "", &[ns::PUBSUB_CONFIG], &[]),
        field_with_options(TITLE, "text-single", "Name", &[&texts.title], &[]),
        field_with_options(
            DESCRIPTION,
            "text-single",
            "Description",
            &[&texts.description],
            &[],
        ),
        field_with_options(
            TYPE,
            "text-single",
            "Kind of payload",
            &[&texts.payload_type],
            &[],
        ),
        field_with_options(
            MAX_ITEMS,
            "text-single",
            "The most items",
            &[&limit(config.max_items)],
            &[],
        ),
        field_with_options(
            MAX_PAYLOAD,
            "text-single",
            "The largest payload, in bytes",
            &[&limit(config.max_payload)],
            &[],
        ),
        choice(NODE_TYPE, "The type of the node", LEAF, vec![LEAF]),
        choice(
            ACCESS,
            "Who can subscribe and read",
            name(&ACCESS_MODELS, &config.access),
            ACCESS_MODELS.iter().map(|(name, _)| *name).collect(),
        ),
        field_with_options(
            GROUPS,
            "text-multi",
            "Groups of the roster that can",
            &groups,
            &[],
        ),
        choice(
            PUBLISH,
            "Who can publish",
            name(&PUBLISH_MODELS, &config.publish),
            PUBLISH_MODELS.iter().map(|(name, _)| *name).collect(),
        ),
        choice(
            SEND_LAST,
            "When the newest item is sent",
            name(&SEND_LAST_ITEM, &config.send_last),
            SEND_LAST_ITEM.iter().map(|(name, _)| *name).collect(),
        ),
        choice(
            NOTIFICATION_TYPE,
            "The type of notifications",
            of(config.is_headline, NOTIFICATION_TYPES),
            names(&NOTIFICATION_TYPES),
        ),
        choice(
            ITEM_REPLY,
            "Whom items name",
            of(config.names_publisher, ITEM_REPLIES),
            names(&ITEM_REPLIES),
        ),
    ];
    let switches = BOOLEAN_SETTINGS
        .iter()
        .filter(|(_, label, ..)| !label.is_empty());
    let switches = switches.map(|(name, label, get, _)| {
        let value = if get(config) { "1" } else { "0" };
        field_with_options(name, "boolean", label, &[value], &[])
    });
    Element::new("x", ns::DATA)
        .with_attr("type", kind)
        .with_children(fields)
        .with_children(switches)
}

/// The node metadata, visible to everyone who can discover the node (§5.4).
pub fn metadata(node: &Node) -> Element {
    let (config, texts) = (&node.config, node.config.texts());
    let field = |name, text: String| (name, "text-single", vec![text]);
    let access = name(&ACCESS_MODELS, &config.access);
    let publish = name(&PUBLISH_MODELS, &config.publish);
    let metadata = [
        field(TITLE, texts.title.into()),
        field(DESCRIPTION, texts.description.into()),
        field(TYPE, texts.payload_type.into()),
        field(ACCESS, access.into()),
        field(PUBLISH, publish.into()),
        field(MAX_ITEMS, limit(config.max_items)),
        field("pubsub#creation_date", node.created.to_stamp()),
        field(
            "pubsub#num_subscribers",
            node.subscriber_count().to_string(),
        ),
    ];
    result_form(ns::PUBSUB_METADATA, metadata)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use hearth_state::pubsub::{Address, Host};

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
    fn an_unknown_precondition_is_not_met() {
        let form = |name, value: &str| {
            let x = Element::new("x", ns::DATA).with_attr("type", "submit");
            Element::new("configure", ns::PUBSUB).with_child(x.with_child(field_with_options(
                name,
                "",
                "",
                &[value],
                &[],
            )))
        };
        let read = |name, value, is_strict| {
            let form = form(name, value);
            settings(Submitted::within(&form).unwrap(), is_strict)
        };
        assert_eq!(read("pubsub#item_expire", "max", true), Ok(Vec::new()));
        assert!(read("pubsub#item_expire", "60", true).is_err());
        assert!(read("pubsub#item_expire", "60", false).is_err());
        assert!(read("pubsub#colour", "red", true).is_err());
        assert_eq!(read("pubsub#colour", "red", false), Ok(Vec::new()));
        assert!(read(ACCESS, "friends", false).is_err());
    }
}
