//! The descriptions of path and query parameters, and the parameters that many endpoints share.

use crate::request::QueryValue;
use crate::request::dry_run::DRY_RUN;

#[derive(Clone, Copy, Debug)]
pub struct Parameter {
    pub name: &'static str,
    pub about: &'static str,
    pub value_type: ValueType,
    pub example: Option<&'static str>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ValueType {
    Text,
    /// Texts that are separated by commas. The parameter can also be repeated.
    List,
    OneOf(&'static [&'static str]),
    Integer,
    Boolean,
}

impl Parameter {
    pub(crate) const fn new(
        name: &'static str,
        about: &'static str,
        value_type: ValueType,
    ) -> Self {
        Self {
            name,
            about,
            value_type,
            example: None,
        }
    }

    pub(crate) const fn of<T: QueryValue>(name: &'static str, about: &'static str) -> Self {
        Self::new(name, about, T::TYPE)
    }

    pub(crate) const fn text(name: &'static str, about: &'static str) -> Self {
        Self::new(name, about, ValueType::Text)
    }

    pub(crate) const fn example(mut self, example: &'static str) -> Self {
        self.example = Some(example);
        self
    }
}

pub(crate) static DRY_RUN_PARAMETER: Parameter = Parameter::of::<bool>(
    DRY_RUN,
    "Dry run: return the response that the request would get, without changing anything",
);

pub(crate) static LOCKOUT_PARAMETER: Parameter = Parameter::of::<bool>(
    "confirmLockout",
    "Make the change even if it takes away the caller's administrative access, or leaves no administrator who can log in. In Openfire's API, the default is true for the shared secret",
);

pub(crate) static CONSISTENCY_PARAMETER: Parameter = Parameter::new(
    "consistency",
    "With `local`, the node responds from its own state, which may be stale",
    ValueType::OneOf(&["local"]),
);

/// The maximum number of items on a page.
pub const PAGE_LIMIT_MAX: usize = 1000;

/// The pagination, sorting and filtering parameters of all lists.
pub(super) static PAGE_PARAMETERS: [Parameter; 5] = [
    Parameter::new(
        "limit",
        "The maximum number of items. One page has up to 1,000",
        ValueType::Integer,
    ),
    Parameter::text(
        "after",
        "The pagination cursor, from the `Link` header of the previous page",
    ),
    Parameter::text(
        "sort",
        "The field to sort by; `-name` sorts in descending order",
    ),
    Parameter::text(
        "filter",
        "Only items that match this filter, such as `name=\"Mira Holt\" AND email:example.org`",
    ),
    Parameter::text(
        "fields",
        "Only these fields, separated by commas. Others are omitted even if the schema requires them",
    ),
];
