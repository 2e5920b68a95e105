//! Node settings as named text values (XEP-0060 §16.4.3, §16.4.4), and their validation. XMPP
//! clients and XEP-0227 files carry these values in data forms, which the callers read and write.

use hearth_state::pubsub::{AccessModel, Config, PublishModel, SendLast, Setting, UNLIMITED};
use hearth_xml::forms::{NotABoolean, parse_bool};

use super::names::{from_name, name};

/// A boolean setting: its field name, getter and constructor.
type BooleanSetting = (&'static str, fn(&Config) -> bool, fn(bool) -> Setting);

const BOOLEAN_SETTINGS: [BooleanSetting; 7] = [
    (PERSIST_ITEMS, |config| config.persists, Setting::Persists),
    (
        DELIVER_NOTIFICATIONS,
        |config| config.notifies,
        Setting::Notifies,
    ),
    (
        DELIVER_PAYLOADS,
        |config| config.includes_payloads,
        Setting::IncludesPayloads,
    ),
    (
        NOTIFY_CONFIG,
        |config| config.notifies_config,
        Setting::NotifiesConfig,
    ),
    (
        NOTIFY_DELETE,
        |config| config.notifies_delete,
        Setting::NotifiesDelete,
    ),
    (
        NOTIFY_RETRACT,
        |config| config.notifies_retract,
        Setting::NotifiesRetract,
    ),
    (
        SUBSCRIBE,
        |config| config.has_subscribers,
        Setting::HasSubscribers,
    ),
];
/// These two boolean settings have named values. The first name means true.
pub const NOTIFICATION_TYPE: &str = "pubsub#notification_type";
pub const ITEM_REPLY: &str = "pubsub#itemreply";
const NOTIFICATION_TYPES: [&str; 2] = ["headline", "normal"];
const ITEM_REPLIES: [&str; 2] = ["publisher", "none"];

pub const TITLE: &str = "pubsub#title";
pub const DESCRIPTION: &str = "pubsub#description";
pub const TYPE: &str = "pubsub#type";
pub const MAX_ITEMS: &str = "pubsub#max_items";
pub const MAX_PAYLOAD: &str = "pubsub#max_payload_size";
pub const ACCESS: &str = "pubsub#access_model";
pub const GROUPS: &str = "pubsub#roster_groups_allowed";
pub const PUBLISH: &str = "pubsub#publish_model";
pub const SEND_LAST: &str = "pubsub#send_last_published_item";
pub const NODE_TYPE: &str = "pubsub#node_type";
pub const PERSIST_ITEMS: &str = "pubsub#persist_items";
pub const DELIVER_NOTIFICATIONS: &str = "pubsub#deliver_notifications";
pub const DELIVER_PAYLOADS: &str = "pubsub#deliver_payloads";
pub const NOTIFY_CONFIG: &str = "pubsub#notify_config";
pub const NOTIFY_DELETE: &str = "pubsub#notify_delete";
pub const NOTIFY_RETRACT: &str = "pubsub#notify_retract";
pub const SUBSCRIBE: &str = "pubsub#subscribe";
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
pub enum SettingError {
    BadValue,
    UnsupportedAccessModel,
    /// A publish option names a setting that no node here can have.
    PreconditionNotMet,
}

impl From<NotABoolean> for SettingError {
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

/// Parses settings from their names and values. With `is_strict` they are preconditions, and an
/// unknown one cannot be met (§7.1.5). Otherwise unknown settings are ignored.
pub fn parse<'n>(
    fields: impl IntoIterator<Item = (&'n str, Vec<String>)>,
    is_strict: bool,
) -> Result<Vec<Setting>, SettingError> {
    let mut settings = Vec::new();
    for (name, values) in fields {
        let value = values.first().map_or("", String::as_str);
        match setting(name, &values)? {
            Some(setting) => settings.push(setting),
            None if FIXED_SETTINGS
                .iter()
                .any(|(known, is)| *known == name && is.contains(&value.trim())) => {}
            None if is_strict => return Err(SettingError::PreconditionNotMet),
            None if FIXED_SETTINGS.iter().any(|(known, _)| *known == name) && !value.is_empty() => {
                return Err(SettingError::BadValue);
            }
            None => {}
        }
    }
    Ok(settings)
}

fn setting(name: &str, values: &[String]) -> Result<Option<Setting>, SettingError> {
    let value = values.first().map_or("", String::as_str);
    let bad = || SettingError::BadValue;
    let number = || match value.trim() {
        "max" | "" => Ok(UNLIMITED),
        text => text
            .parse::<u64>()
            .map_err(|_| bad())
            .map(|limit| limit.try_into().unwrap_or(UNLIMITED)),
    };
    let one_of = |[yes, no]: [&str; 2]| match value.trim() {
        text if text == yes => Ok(true),
        text if text == no => Ok(false),
        _ => Err(bad()),
    };
    let access = || SettingError::UnsupportedAccessModel;
    Ok(Some(match name {
        TITLE => Setting::Title(value.into()),
        DESCRIPTION => Setting::Description(value.into()),
        TYPE => Setting::PayloadType(value.into()),
        GROUPS => Setting::Groups(values.iter().cloned().map(Into::into).collect()),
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

/// Parses settings written by another server, skipping those that are unknown, empty or invalid.
pub fn parse_lenient<'n>(fields: impl IntoIterator<Item = (&'n str, Vec<String>)>) -> Vec<Setting> {
    let filled = fields.into_iter().filter(|(_, values)| !values.is_empty());
    let read = filled.filter_map(|(name, values)| setting(name, &values).ok()?);
    read.collect()
}

/// The values that a setting accepts.
pub enum ValueKind {
    Text,
    TextList,
    Boolean,
    OneOf(Vec<&'static str>),
}

/// A setting with its current values.
pub struct ConfigField {
    pub name: &'static str,
    pub kind: ValueKind,
    pub values: Vec<String>,
}

impl ConfigField {
    fn single(name: &'static str, kind: ValueKind, value: &str) -> Self {
        Self {
            name,
            kind,
            values: vec![value.to_owned()],
        }
    }

    fn text(name: &'static str, value: &str) -> Self {
        Self::single(name, ValueKind::Text, value)
    }

    fn choice<T: PartialEq>(field: &'static str, all: &[(&'static str, T)], value: &T) -> Self {
        let options = all.iter().map(|(option, _)| *option).collect();
        Self::single(field, ValueKind::OneOf(options), name(all, value))
    }

    /// A boolean setting with named values.
    fn either(name: &'static str, [yes, no]: [&'static str; 2], value: bool) -> Self {
        Self::choice(name, &[(yes, true), (no, false)], &value)
    }
}

/// The fields of a configuration, in the order that clients show them.
pub fn fields(config: &Config) -> Vec<ConfigField> {
    let texts = config.texts();
    let mut fields = vec![
        ConfigField::text(TITLE, &texts.title),
        ConfigField::text(DESCRIPTION, &texts.description),
        ConfigField::text(TYPE, &texts.payload_type),
        ConfigField::text(MAX_ITEMS, &limit(config.max_items)),
        ConfigField::text(MAX_PAYLOAD, &limit(config.max_payload)),
        ConfigField::choice(NODE_TYPE, &[(LEAF, ())], &()),
        ConfigField::choice(ACCESS, &ACCESS_MODELS, &config.access),
        ConfigField {
            name: GROUPS,
            kind: ValueKind::TextList,
            values: texts.groups.iter().map(ToString::to_string).collect(),
        },
        ConfigField::choice(PUBLISH, &PUBLISH_MODELS, &config.publish),
        ConfigField::choice(SEND_LAST, &SEND_LAST_ITEM, &config.send_last),
        ConfigField::either(NOTIFICATION_TYPE, NOTIFICATION_TYPES, config.is_headline),
        ConfigField::either(ITEM_REPLY, ITEM_REPLIES, config.names_publisher),
    ];
    fields.extend(BOOLEAN_SETTINGS.iter().map(|&(name, get, _)| {
        ConfigField::single(
            name,
            ValueKind::Boolean,
            if get(config) { "1" } else { "0" },
        )
    }));
    fields
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_precondition_is_not_met() {
        let read = |name: &str, value: &str, is_strict: bool| {
            parse([(name, vec![value.to_owned()])], is_strict)
        };
        assert_eq!(read("pubsub#item_expire", "max", true), Ok(Vec::new()));
        assert!(read("pubsub#item_expire", "60", true).is_err());
        assert!(read("pubsub#item_expire", "60", false).is_err());
        assert!(read("pubsub#colour", "red", true).is_err());
        assert_eq!(read("pubsub#colour", "red", false), Ok(Vec::new()));
        assert!(read(ACCESS, "friends", false).is_err());
    }
}
