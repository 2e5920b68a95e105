//! `hearth quota`: per-account quotas and their largest consumers.

use super::Resource;
use crate::cli::verb::{Verb, get, verb};

pub(crate) static QUOTAS: Resource = Resource {
    name: "quota",
    aliases: &[],
    about: "Show per-account quotas and their largest consumers",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb(
        "list",
        "List the quotas, each with its largest consumer",
        get("/quotas").own(),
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
        get("/quotas/{quota}").own(),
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
        get("/users/{username}/quotas").own(),
    )
    .columns(&[
        ("QUOTA", "quota"),
        ("USED", "used"),
        ("LIMIT", "limit"),
        ("UNIT", "unit"),
        ("EXEMPT", "exempt"),
    ]),
];
