//! `hearth pubsub`: inspects and removes PubSub and PEP nodes and items.

use hearth_rest::handlers as api;

use super::Resource;
use crate::cli::verb::{ConfirmPolicy, Verb, verb};

pub(crate) static PUBSUB: Resource = Resource {
    name: "pubsub",
    about: "Inspect and remove PubSub and PEP data: bookmarks, avatars, keys and more",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb(
        "list",
        "List the nodes of a user, or of the service, such as pubsub.example.org",
        &api::pubsub::NODES,
    )
    .columns(&[
        ("NODE", "name"),
        ("ITEMS", "items"),
        ("SIZE", "size"),
        ("OWNERS", "owners"),
        ("CREATED", "creationDate"),
    ]),
    verb("items", "List the items of a node", &api::pubsub::ITEMS).columns(&[
        ("ITEM", "id"),
        ("SIZE", "size"),
        ("PUBLISHER", "publisher"),
        ("TIME", "publicationDate"),
    ]),
    verb("show", "Show an item with its payload", &api::pubsub::ITEM),
    verb(
        "delete",
        "Delete nodes with all their items",
        &api::pubsub::REMOVE_NODE,
    )
    .for_each()
    .care(ConfirmPolicy::Ask),
    verb(
        "remove",
        "Remove items from a node",
        &api::pubsub::REMOVE_ITEM,
    )
    .for_each()
    .care(ConfirmPolicy::Ask),
];
