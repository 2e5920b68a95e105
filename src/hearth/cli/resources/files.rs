//! `hearth file`: lists and deletes uploaded files.

use super::Resource;
use crate::cli::verb::{ConfirmPolicy, Verb, delete, get, verb};

pub(crate) static FILES: Resource = Resource {
    name: "file",
    aliases: &[],
    about: "List and delete uploaded files",
    verbs: VERBS,
};

static VERBS: &[Verb] = &[
    verb("list", "List files, newest first", get("/files").own()).columns(&[
        ("FILE", "id"),
        ("USER", "username"),
        ("NAME", "name"),
        ("TYPE", "type"),
        ("SIZE", "size"),
        ("UPLOADED", "creationDate"),
    ]),
    verb(
        "delete",
        "Delete files by id",
        delete("/files/{file}").own(),
    )
    .for_each()
    .care(ConfirmPolicy::Ask),
];
