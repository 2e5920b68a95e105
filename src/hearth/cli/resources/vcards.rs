//! `hearth vcard`: users' vCards, in XML.

use super::Resource;
use crate::cli::verb::{ConfirmPolicy, Verb, delete, get, put, verb};

const VCARD: &str = "/users/{username}/vcard";

pub(crate) static VCARDS: Resource = Resource {
    name: "vcard",
    aliases: &[],
    about: "Manage vCards",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb("show", "Show the vCard of a user", get(VCARD)),
    verb("set", "Replace the vCard of a user", put(VCARD)),
    verb("delete", "Delete the vCards of users", delete(VCARD))
        .for_each()
        .care(ConfirmPolicy::Ask),
];
