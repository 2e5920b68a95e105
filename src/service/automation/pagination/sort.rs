//! Sort orders. Each row gets a sort key: a byte string that compares as the rows do.

use unicode_normalization::UnicodeNormalization;

use super::field::{FieldError, FieldPath, FieldType, FieldValue};
use crate::common::folding::fold;

/// The first byte of a sort key. Missing values come first.
const NULL: u8 = 0;
const BOOLEAN: u8 = 1;
const INTEGER: u8 = 2;
const TEXT: u8 = 3;

/// The `sort` parameter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sort {
    pub field: String,
    pub is_descending: bool,
}

impl Sort {
    /// Reads `name`, or `-name` for descending order.
    pub fn parse(text: &str) -> Self {
        Self {
            field: text.trim_start_matches('-').to_owned(),
            is_descending: text.starts_with('-'),
        }
    }

    /// `type_of` knows the fields of the list.
    ///
    /// # Errors
    /// The field is unknown, or its values have no order.
    pub fn check(&self, type_of: impl Fn(&str) -> Option<FieldType>) -> Result<(), FieldError> {
        let path = FieldPath::parse(&self.field);
        if path.name.contains(',') {
            let message = String::from("sort takes one field, not a list of fields");
            return Err(path.error(message));
        }
        if path.resolve(type_of)? == FieldType::TextList {
            let message = format!("{} is a list: sort by a field with one value", path.name);
            return Err(path.error(message));
        }
        Ok(())
    }
}

/// The encoded sort value of a row, followed by the row's key, which breaks ties.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct SortKey {
    pub(super) bytes: Vec<u8>,
    pub(super) row_key_len: usize,
}

impl SortKey {
    pub fn as_bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// The encoded value and the row's key.
    pub(super) fn split(&self) -> (&[u8], &[u8]) {
        let value_len = self.bytes.len().saturating_sub(self.row_key_len);
        self.bytes.split_at(value_len)
    }
}

/// A total order of the rows of a list. In texts, case and accents only break ties.
#[derive(Clone, Debug)]
pub struct RowOrder {
    pub field: FieldPath,
    is_descending: bool,
}

impl RowOrder {
    pub fn new(sort: &Sort) -> Self {
        Self {
            field: FieldPath::parse(&sort.field),
            is_descending: sort.is_descending,
        }
    }

    /// Overwrites `out` with the sort key of a row.
    pub fn encode(&self, value: &FieldValue, row_key: &str, out: &mut SortKey) {
        let bytes = &mut out.bytes;
        bytes.clear();
        match value {
            FieldValue::Null | FieldValue::List(_) => bytes.push(NULL),
            FieldValue::Boolean(value) => bytes.extend([BOOLEAN, u8::from(*value)]),
            FieldValue::Integer(number) => {
                bytes.push(INTEGER);
                bytes.extend((number ^ i64::MIN).to_be_bytes());
            }
            FieldValue::Text(text) => {
                bytes.push(TEXT);
                if text.is_ascii() {
                    push_text(text.bytes().map(|byte| byte.to_ascii_lowercase()), bytes);
                } else {
                    push_text(fold(text.nfkd()).bytes(), bytes);
                }
                push_text(text.bytes(), bytes);
            }
        }
        if self.is_descending {
            bytes.iter_mut().for_each(|byte| *byte = !*byte);
        }
        bytes.extend_from_slice(row_key.as_bytes());
        out.row_key_len = row_key.len();
    }
}

/// Appends UTF-8 with a terminator. Each byte is incremented, so the terminator sorts before all of
/// them. UTF-8 has no byte 0xFF.
fn push_text(text: impl Iterator<Item = u8>, out: &mut Vec<u8>) {
    out.extend(text.map(|byte| byte.wrapping_add(1)));
    out.push(0);
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn key(order: &RowOrder, value: &Value, row_key: &str) -> SortKey {
        let mut key = SortKey::default();
        order.encode(&FieldValue::from_json(value, None), row_key, &mut key);
        key
    }

    fn assert_ascending(values: &[Value]) {
        let ascending = RowOrder::new(&Sort::parse("x"));
        let descending = RowOrder::new(&Sort::parse("-x"));
        for (low, high) in values.iter().zip(values.iter().skip(1)) {
            assert!(
                key(&ascending, low, "z") < key(&ascending, high, "a"),
                "{low}"
            );
            assert!(
                key(&descending, high, "z") < key(&descending, low, "a"),
                "{low}"
            );
            assert!(
                key(&descending, low, "a") < key(&descending, low, "b"),
                "{low}"
            );
        }
    }

    #[test]
    fn case_and_accents_only_break_ties() {
        let names = [
            "", "Albers", "Emile", "emile", "Émile", "Emilia", "Łukasz", "Lyon", "o", "o\0",
            "Østby", "Özil", "Straße", "Strauss", "van Aken", "Zander", "иван", "Яна",
        ];
        assert_ascending(&names.map(Value::from));
    }

    #[test]
    fn values_are_ordered_by_type_first() {
        let values = [
            Value::Null,
            json!(false),
            json!(true),
            json!(i64::MIN),
            json!(-1),
            json!(9),
            json!(10),
            json!(""),
        ];
        assert_ascending(&values);
    }
}
