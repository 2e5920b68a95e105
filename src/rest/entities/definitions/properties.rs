//! System properties, and the properties of users.

use std::borrow::Cow;

use crate::entities::codec::describe::{entity, list, readable};

entity! {
    /// A key and its value. A missing value differs from an empty one: writing it can delete the
    /// key.
    pub struct Property<'a>("property") {
        /// The key.
        key: Option<Cow<'a, str>> => attribute("key").or("@key"),
        /// The value.
        value: Option<Cow<'a, str>> => attribute("value").or("@value").of_any_type(),
    }
}

list! {
    /// System properties.
    pub struct Properties("properties") {
        /// The properties.
        property: Vec<Property<'static>> => bare("property", "property")
    } of Property<'a>
}

readable!(Property<'static>);
