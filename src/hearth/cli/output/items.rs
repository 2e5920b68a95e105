//! Streaming JSON parsing: the items of a list of any length, and the fields of an object.

use std::cell::RefCell;
use std::io::Read;

use serde::de::{DeserializeSeed, Deserializer, Error, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::Value;

use crate::cli::Failure;

type Each<'e> = &'e mut dyn FnMut(&Value) -> Result<(), Failure>;

/// Calls `each` for every item of a JSON array, or of the arrays in a JSON object.
///
/// # Errors
/// `each` fails, or the document is truncated or not JSON.
pub(crate) fn each_item(document: impl Read, each: Each<'_>) -> Result<(), Failure> {
    let failed = RefCell::new(None);
    let mut json = serde_json::Deserializer::from_reader(document);
    let read = Items {
        each,
        failed: &failed,
    }
    .deserialize(&mut json);
    match (failed.into_inner(), read) {
        (Some(failure), _) => Err(failure),
        (None, read) => Ok(read?),
    }
}

/// The fields of an object, in their order.
///
/// # Errors
/// The document is not an object.
pub(crate) fn fields_of(document: impl Read) -> Result<Vec<(String, Value)>, Failure> {
    let mut json = serde_json::Deserializer::from_reader(document);
    Ok(json.deserialize_map(Fields)?)
}

struct Fields;

impl<'de> Visitor<'de> for Fields {
    type Value = Vec<(String, Value)>;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut fields = Vec::new();
        while let Some(field) = map.next_entry()? {
            fields.push(field);
        }
        Ok(fields)
    }
}

struct Items<'e, 'f> {
    each: Each<'e>,
    /// The error of `each`, kept here because serde propagates only its own error type.
    failed: &'f RefCell<Option<Failure>>,
}

impl<'de> DeserializeSeed<'de> for Items<'_, '_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<(), D::Error> {
        from.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Items<'_, '_> {
    type Value = ();

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a list")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<(), A::Error> {
        while let Some(item) = list.next_element::<Value>()? {
            if let Err(failure) = (self.each)(&item) {
                self.failed.replace(Some(failure));
                return Err(A::Error::custom("stopped"));
            }
        }
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        while let Some(key) = map.next_key::<String>()? {
            // The cursor and the total of a page.
            if key == "next" || key == "unread" {
                map.next_value::<IgnoredAny>()?;
                continue;
            }
            map.next_value_seed(Items {
                each: &mut *self.each,
                failed: self.failed,
            })?;
        }
        Ok(())
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    fn items(text: &str) -> Result<Vec<String>, Failure> {
        let mut found = Vec::new();
        each_item(text.as_bytes(), &mut |item| {
            found.push(item.to_string());
            match item.as_str() {
                Some("stop") => Err("enough".into()),
                _ => Ok(()),
            }
        })?;
        Ok(found)
    }

    #[test]
    fn the_items_of_every_list_are_found() {
        assert_eq!(items(r#"{"a":["x",{"b":[1]}],"c":[2]}"#).unwrap().len(), 3);
        assert_eq!(items("[1, 2]").unwrap(), ["1", "2"]);
        assert_eq!(items(r#"{"a":[1],"next":"p2","unread":3}"#).unwrap(), ["1"]);
        assert_eq!(items("[]").unwrap(), [""; 0]);
    }

    #[test]
    fn a_broken_list_and_a_failure_on_the_way_are_errors() {
        assert!(items(r#"{"a":["x","#).is_err());
        assert_eq!(
            items(r#"["stop","more"]"#).unwrap_err().to_string(),
            "enough"
        );
    }
}
