//! What all parts of one OpenAPI document share while it is built.

use std::collections::HashMap;

use super::reference::{Text, texts};
use super::schemas::Schemas;
use crate::auth::Kinds;
use crate::routes::Base;

/// The inputs of one document: the API, its credential types and its reference texts.
pub(crate) struct Context {
    pub base: Base,
    /// The credentials that are accepted.
    pub kinds: Kinds,
    /// The schemas of the JSON bodies that operations have referred to so far.
    pub schemas: Schemas,
    texts: HashMap<&'static str, Text>,
}

impl Context {
    pub(crate) fn new(base: Base, kinds: Kinds) -> Self {
        Self {
            base,
            kinds,
            schemas: Schemas::new(),
            texts: texts(base),
        }
    }

    /// What the reference says under a heading.
    pub(crate) fn text(&self, heading: &str) -> Option<&Text> {
        self.texts.get(heading)
    }

    pub(crate) fn about(&self, heading: &str) -> &str {
        self.text(heading).map_or("", |text| &text.about)
    }
}
