#![allow(clippy::unwrap_used)]

use serde_json::{Value, json};

use super::Filter;
use crate::automation::pagination::{FieldError, FieldType, FieldValue};

fn fields() -> Vec<(&'static str, FieldType, Value)> {
    let properties = json!([{ "key": "shift", "value": "night" }]);
    vec![
        ("name", FieldType::Text, json!("Mira \"M\" Holt")),
        ("email", FieldType::Text, json!("M@x.org")),
        ("nickname", FieldType::Text, Value::Null),
        ("priority", FieldType::Integer, json!(5)),
        ("secure", FieldType::Boolean, json!(true)),
        ("members", FieldType::TextList, json!(["ann", "bob"])),
        (
            "millis",
            FieldType::UnixMillis,
            json!(1_700_000_000_000_i64),
        ),
        ("seconds", FieldType::UnixSeconds, json!(1_700_000_000)),
        ("iso", FieldType::IsoDate, json!("2023-11-14T22:13:20.000Z")),
        ("expires", FieldType::IsoDate, Value::Null),
        ("properties", FieldType::Properties, properties),
        ("rate", FieldType::Object, json!({ "requests": 1 })),
        ("password", FieldType::Unlisted, Value::Null),
    ]
}

fn evaluate(filter: &str) -> Result<bool, FieldError> {
    let fields = fields();
    let find = |name: &str| fields.iter().find(|field| field.0 == name);
    let filter = Filter::parse(filter).unwrap();
    let predicate = filter.compile(|name| Some(find(name)?.1))?;
    Ok(predicate
        .matches(|path| FieldValue::from_json(&find(&path.name).unwrap().2, path.key.as_deref())))
}

#[test]
fn a_filter_compares_texts_numbers_lists_and_properties() {
    for (filter, expected) in [
        (r#"name="Mira \"M\" Holt""#, true),
        ("email:m@X", true),
        ("email=m@x.org", false),
        ("priority>=5 AND priority<6 AND priority!=7", true),
        ("priority>40", false),
        ("secure=True", true),
        ("members:bob", true),
        ("members!=bob", false),
        (r#"properties.shift = "night""#, true),
        ("properties.floor=2", false),
        (r#"nickname="""#, true),
        (r#"expires="""#, true),
        (r#"iso="""#, false),
        ("expires<2030-01-01", false),
        ("expires!=2030-01-01", true),
        ("millis=1700000000000 AND seconds=1700000000", true),
    ] {
        assert_eq!(evaluate(filter), Ok(expected), "{filter}");
    }
}

#[test]
fn dates_compare_alike_in_every_representation() {
    for field in ["millis", "seconds", "iso"] {
        for (comparison, expected) in [
            ("=2023-11-14T22:13:20Z", true),
            ("=2023-11-14T23:13:20+01:00", true),
            (">2023-11-14T22:13:20Z", false),
            (">2023-11-14T22:13", true),
            (">2023-11-14", true),
            ("<2023-11-15", true),
            ("<2023-11-14", false),
            ("=2023-11-14", true),
            ("!=2023-11-14", false),
            ("=2023-11-13", false),
            (":2023-11", true),
            ("=2023", true),
            (">=2024", false),
        ] {
            let filter = format!("{field}{comparison}");
            assert_eq!(evaluate(&filter), Ok(expected), "{filter}");
        }
    }
}

#[test]
fn a_comparison_that_can_never_match_is_an_error() {
    for (filter, field) in [
        ("color=red", "color"),
        ("name.first=Mira", "name.first"),
        ("priority>=abc", "priority"),
        ("priority=NaN", "priority"),
        ("priority>2020-01-01T00:00:00Z", "priority"),
        ("secure=yes", "secure"),
        ("millis>yesterday", "millis"),
        ("seconds>2020-13-01", "seconds"),
        ("iso>1700000000", "iso"),
        ("members>ann", "members"),
        ("properties=night", "properties"),
        ("rate.requests=1", "rate.requests"),
        ("password=secret", "password"),
    ] {
        assert_eq!(evaluate(filter).unwrap_err().field, field, "{filter}");
    }
}

#[test]
fn a_syntax_error_is_rejected() {
    let eleven = ["a=1"; 11].join(" AND ");
    for bad in [
        "",
        "name",
        "=x",
        "name=",
        "a=1 OR b=2",
        "a=1 ANDb=2",
        "a=\"x",
        "a=1 AND",
        &eleven,
    ] {
        assert!(Filter::parse(bad).is_err(), "{bad}");
    }
}
