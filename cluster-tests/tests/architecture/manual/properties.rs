//! The reference of system properties, from their catalog and in the order of the console's topics.
//! [`crate::properties`] checks that no other property has an effect.

use hearth_service::properties::property::{AnyProperty, Control, Kind};
use hearth_service::properties::topics::{DIRECTORY_TOPICS, Setting, TOPICS, TakesEffect, Unit};

use super::markdown::{code, comma_separated, from_plain, link, paragraph, sentence};
use super::page;

fn value_type(property: &dyn AnyProperty) -> String {
    match (property.kind(), property.control()) {
        (Kind::Bool, _) => "boolean".to_owned(),
        (Kind::List, _) => "comma-separated list".to_owned(),
        (_, Control::Select(options)) => Vec::from_iter(options.into_iter().map(code)).join(" or "),
        // Such a maximum is only the limit of the integer type.
        (_, Control::Number { min, max }) if max >= i128::from(u32::MAX) => {
            format!("integer, at least {min}")
        }
        (_, Control::Number { min, max }) => format!("integer from {min} to {max}"),
        (_, Control::Checkbox | Control::Text) => "text".to_owned(),
    }
}

/// A size or a duration in the largest unit that divides it.
fn in_larger_unit(value: &str, unit: Option<Unit>) -> Option<String> {
    let value: u64 = value.parse().ok()?;
    let units: &[(u64, &str)] = match unit? {
        Unit::Bytes => &[(1 << 30, "GiB"), (1 << 20, "MiB"), (1 << 10, "KiB")],
        Unit::Milliseconds => &[(60_000, "minutes"), (1000, "seconds")],
        Unit::Seconds => &[(86_400, "days"), (3600, "hours"), (60, "minutes")],
        Unit::Minutes | Unit::Hours | Unit::Days => &[],
    };
    let (size, name) = units
        .iter()
        .find(|(size, _)| value > *size && value.is_multiple_of(*size))?;
    Some(format!("{} {name}", value / size))
}

fn default_value(setting: &Setting) -> String {
    let Some(value) = setting.default_value() else {
        return "unset".to_owned();
    };
    match in_larger_unit(&value, setting.unit) {
        Some(amount) => format!("`{value}` ({amount})"),
        None => comma_separated(value.split(',').map(code)),
    }
}

fn property_section(setting: &Setting) -> String {
    let mut section = format!(
        "### `{}`\n\n{}\n\n- Type: {}\n- Default: {}\n",
        setting.key(),
        from_plain(&sentence(setting.property.description())),
        value_type(setting.property),
        default_value(setting)
    );
    if setting.takes_effect != TakesEffect::Immediately {
        section += &format!("- Takes effect {}\n", setting.takes_effect.as_str());
    }
    section + "\n"
}

#[test]
fn the_page_is_current() {
    let general = TOPICS.iter().map(|topic| (topic.title.to_owned(), topic));
    let directory = DIRECTORY_TOPICS
        .iter()
        .map(|topic| (format!("LDAP: {}", topic.title.to_lowercase()), topic));
    let (mut contents, mut sections) = (String::new(), String::new());
    for (title, topic) in general.chain(directory) {
        contents += &format!("- {}\n", link("", &title));
        sections += &format!("## {title}\n\n{}", paragraph(&from_plain(topic.summary)));
        sections.extend(topic.settings.iter().map(property_section));
    }
    let source = "catalog.rs and topics.rs in src/service/common/properties";
    page::check("properties.md", source, &format!("{contents}\n{sections}"));
}
