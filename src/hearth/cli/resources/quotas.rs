//! `hearth quota`: per-account quotas and their largest consumers.

use hearth_rest::handlers as api;

use super::Resource;
use crate::cli::verb::{Verb, verb};

pub(crate) static QUOTAS: Resource = Resource {
    name: "quota",
    about: "Show per-account quotas and their largest consumers",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb(
        "list",
        "List the quotas, each with its largest consumer",
        &api::quotas::LIST,
    )
    .columns(&[
        ("QUOTA", "quota"),
        ("LIMIT", "limit"),
        ("LARGEST", "username"),
        ("USED", "used"),
        ("UNIT", "unit"),
    ]),
    verb(
        "top",
        "List the largest consumers of a quota, such as rooms or pubsub.bytes",
        &api::quotas::LARGEST,
    )
    .columns(&[
        ("USER", "username"),
        ("USED", "used"),
        ("LIMIT", "limit"),
        ("UNIT", "unit"),
        ("EXEMPT", "exempt"),
    ]),
    verb(
        "usage",
        "List the quota usage of a user",
        &api::quotas::OF_USER,
    )
    .columns(&[
        ("QUOTA", "quota"),
        ("USED", "used"),
        ("LIMIT", "limit"),
        ("UNIT", "unit"),
        ("EXEMPT", "exempt"),
    ]),
];
