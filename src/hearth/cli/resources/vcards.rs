//! `hearth vcard`: users' vCards, in XML.

use hearth_rest::handlers as api;

use super::Resource;
use crate::cli::verb::{ConfirmPolicy, Verb, verb};

pub(crate) static VCARDS: Resource = Resource {
    name: "vcard",
    about: "Manage vCards",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb("show", "Show the vCard of a user", &api::vcards::GET),
    verb("set", "Replace the vCard of a user", &api::vcards::PUT),
    verb("delete", "Delete the vCards of users", &api::vcards::DELETE)
        .for_each()
        .care(ConfirmPolicy::Ask),
];
