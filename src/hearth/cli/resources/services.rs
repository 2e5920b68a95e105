//! `hearth service`: chat (MUC) services, the domains that host rooms.

use super::Resource;
use crate::cli::verb::{Verb, get, post, verb};

const SERVICES: &str = "/chatservices";

pub(crate) static CHAT_SERVICES: Resource = Resource {
    name: "service",
    aliases: &[],
    about: "Manage chat services, which hold rooms",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb("list", "List chat services", get(SERVICES)).columns(&[
        ("SERVICE", "serviceName"),
        ("HIDDEN", "hidden"),
        ("DESCRIPTION", "description"),
    ]),
    verb("create", "Create a chat service", post(SERVICES)).named(&["serviceName"]),
];
