//! `hearth pubsub`: inspects and removes PubSub and PEP nodes and items.

use super::Resource;
use crate::cli::verb::{ConfirmPolicy, Verb, delete, get, verb};

const NODE: &str = "/pubsub/{owner}/{node}";
const ITEM: &str = "/pubsub/{owner}/{node}/{item}";

pub(crate) static PUBSUB: Resource = Resource {
    name: "pubsub",
    aliases: &[],
    about: "Inspect and remove PubSub and PEP data: bookmarks, avatars, keys and more",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb(
        "list",
        "List the nodes of a user, or of the service, such as pubsub.example.org",
        get("/pubsub/{owner}").own(),
    )
    .columns(&[
        ("NODE", "name"),
        ("ITEMS", "items"),
        ("SIZE", "size"),
        ("OWNERS", "owners"),
        ("CREATED", "creationDate"),
    ]),
    verb("items", "List the items of a node", get(NODE).own()).columns(&[
        ("ITEM", "id"),
        ("SIZE", "size"),
        ("PUBLISHER", "publisher"),
        ("TIME", "publicationDate"),
    ]),
    verb("show", "Show an item with its payload", get(ITEM).own()),
    verb(
        "delete",
        "Delete nodes with all their items",
        delete(NODE).own(),
    )
    .for_each()
    .care(ConfirmPolicy::Ask),
    verb("remove", "Remove items from a node", delete(ITEM).own())
        .for_each()
        .care(ConfirmPolicy::Ask),
];
