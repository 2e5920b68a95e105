//! The wire mapping of an entity's field: its name, its XML form and its aliases.

use hearth_service::pagination::FieldType;

use super::json::{Json, Node};
use super::xml::Element;

/// The form a field takes in XML.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// An attribute of the entity's element.
    Attribute,
    /// A child element.
    Element,
    /// A child element wrapping one element per item, of this name.
    Wrapped(&'static str),
    /// One child element of this name per item, without a wrapper. List resources use this form.
    Bare(&'static str),
}

/// Name and form of a field. The name is the JSON key and, unless bare, the name in XML.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FieldSpec {
    /// The name that is written.
    pub name: &'static str,
    /// The form in XML.
    pub form: Form,
    /// An alternative name accepted when reading; `name` wins if both occur.
    pub alias: Option<&'static str>,
    /// Whether JSON `true` and `false` are accepted as strings.
    pub booleans: bool,
    /// The type for filters and sort orders, if it does not follow from the field's Rust type.
    pub field_type: Option<FieldType>,
}

/// A field that is an attribute in XML.
pub(crate) const fn attribute(name: &'static str) -> FieldSpec {
    FieldSpec {
        name,
        form: Form::Attribute,
        alias: None,
        booleans: false,
        field_type: None,
    }
}

/// A field that is a child element in XML.
pub(crate) const fn element(name: &'static str) -> FieldSpec {
    FieldSpec {
        name,
        form: Form::Element,
        alias: None,
        booleans: false,
        field_type: None,
    }
}

/// A list with a wrapper element `name` around elements `item`.
pub(crate) const fn wrapped(name: &'static str, item: &'static str) -> FieldSpec {
    FieldSpec {
        name,
        form: Form::Wrapped(item),
        alias: None,
        booleans: false,
        field_type: None,
    }
}

/// A list without wrapper: elements `item` in XML, the key `name` in JSON.
pub(crate) const fn bare(name: &'static str, item: &'static str) -> FieldSpec {
    FieldSpec {
        name,
        form: Form::Bare(item),
        alias: None,
        booleans: false,
        field_type: None,
    }
}

impl FieldSpec {
    /// Also accepts the name `alias` when reading.
    pub const fn or(self, alias: &'static str) -> Self {
        Self {
            alias: Some(alias),
            ..self
        }
    }

    /// Accepts any JSON scalar, and keeps it as spelled.
    pub(crate) const fn of_any_type(self) -> Self {
        Self {
            booleans: true,
            ..self
        }
    }

    /// Marks a number as a date in Unix seconds.
    pub(crate) const fn unix_seconds(self) -> Self {
        self.typed(FieldType::UnixSeconds)
    }

    /// Marks a string as an ISO 8601 date.
    pub(crate) const fn iso_date(self) -> Self {
        self.typed(FieldType::IsoDate)
    }

    /// Marks a field that listings omit.
    pub(crate) const fn unlisted(self) -> Self {
        self.typed(FieldType::Unlisted)
    }

    const fn typed(self, field_type: FieldType) -> Self {
        Self {
            field_type: Some(field_type),
            ..self
        }
    }

    /// The element name of a list's items, or a scalar's own name.
    pub(crate) const fn item(&self) -> &'static str {
        match self.form {
            Form::Wrapped(item) | Form::Bare(item) => item,
            Form::Attribute | Form::Element => self.name,
        }
    }

    /// The last child element for this field: a repeated element replaces the one before. A nil one is absent.
    pub(crate) fn in_xml<'e>(&self, parent: &'e Element) -> Option<&'e Element> {
        let last = |name: &str| parent.children_named(name).last();
        let found = last(self.name).or_else(|| last(self.alias?));
        found.filter(|element| !element.is_nil)
    }

    /// The value of this field in an object. A bare array stands for an entity that consists only
    /// of this list. The last of repeated keys wins.
    pub(crate) fn in_json<'j>(&self, parent: &'j Node) -> Option<&'j Node> {
        match &parent.value {
            Json::Object(members) => {
                let last = |name: &str| {
                    members
                        .iter()
                        .rfind(|(key, _)| key.eq_ignore_ascii_case(name))
                };
                self.json_names().find_map(last).map(|(_, value)| value)
            }
            Json::List(_) => Some(parent),
            _ => None,
        }
    }

    /// Its name and its alias.
    pub(super) fn xml_names(&self) -> impl Iterator<Item = &'static str> + Clone + use<> {
        std::iter::once(self.name).chain(self.alias)
    }

    /// Its name, and then those that clients of older versions of the API use in JSON.
    pub(super) fn json_names(&self) -> impl Iterator<Item = &'static str> + Clone + use<> {
        let singular = match self.form {
            Form::Bare(item) => Some(item),
            _ => None,
        };
        self.xml_names().chain(singular)
    }

    /// Whether this is the one list that a list resource consists of.
    pub(crate) const fn is_bare(&self) -> bool {
        matches!(self.form, Form::Bare(_))
    }
}
