//! Exposes the fields of entities to filters and sort orders.

use std::borrow::Cow;

use hearth_service::pagination::{FieldType, FieldValue};

use super::date::Date;
use super::list::Item;
use super::secret::Secret;

/// The Rust type of a field.
pub(crate) trait Field {
    const TYPE: FieldType;

    /// With `key`, the value of that property.
    fn value(&self, key: Option<&str>) -> FieldValue<'_>;
}

macro_rules! scalar {
    ($type:ty, $field_type:ident, |$own:ident| $value:expr) => {
        impl Field for $type {
            const TYPE: FieldType = FieldType::$field_type;

            fn value(&self, _: Option<&str>) -> FieldValue<'_> {
                let $own = self;
                $value
            }
        }
    };
}

scalar!(String, Text, |text| FieldValue::Text(text.into()));
scalar!(Cow<'_, str>, Text, |text| FieldValue::Text(Cow::Borrowed(
    text
)));
scalar!(Secret, Text, |secret| FieldValue::Text(
    secret.expose().into()
));
scalar!(bool, Boolean, |value| FieldValue::Boolean(*value));
scalar!(i32, Integer, |number| FieldValue::Integer((*number).into()));
scalar!(i64, Integer, |number| FieldValue::Integer(*number));
scalar!(Date, UnixMillis, |date| FieldValue::Integer(date.0));

impl<T: Field> Field for Option<T> {
    const TYPE: FieldType = T::TYPE;

    fn value(&self, key: Option<&str>) -> FieldValue<'_> {
        self.as_ref()
            .map_or(FieldValue::Null, |value| value.value(key))
    }
}

impl<T: Item> Field for Vec<T> {
    const TYPE: FieldType = T::LIST_TYPE;

    fn value(&self, _: Option<&str>) -> FieldValue<'_> {
        let texts = self
            .iter()
            .map(|item| item.item_field("", None).into_text());
        FieldValue::List(texts.collect())
    }
}
