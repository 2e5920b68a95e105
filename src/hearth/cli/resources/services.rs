//! `hearth service`: chat (MUC) services, the domains that host rooms.

use hearth_rest::handlers as api;

use super::Resource;
use crate::cli::verb::{Verb, verb};

pub(crate) static CHAT_SERVICES: Resource = Resource {
    name: "service",
    about: "Manage chat services, which hold rooms",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb("list", "List chat services", &api::services::LIST).columns(&[
        ("SERVICE", "serviceName"),
        ("HIDDEN", "hidden"),
        ("DESCRIPTION", "description"),
    ]),
    verb("create", "Create a chat service", &api::services::CREATE).named(&["/serviceName"]),
];
