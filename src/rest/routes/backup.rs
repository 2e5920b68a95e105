//! The routes of backups, export and import.

use hearth_base::scopes::Area;
use hearth_service::import::ImportResult;
use hearth_service::undelete::UndeleteResult;

use super::endpoint::{boolean, get, handler, integer, post, section, string};
use super::{Route, Section};
use crate::handlers::{backup, import, undelete};

const IMPORT: Section = section("Import", Area::Users);
const BACKUP: Section = section("Backup", Area::Backup);

pub(crate) static OWN_ROUTES: &[Route] = &[
    Route {
        path: "/backup",
        endpoints: &[
            get(
                BACKUP,
                "Download a full backup of the cluster",
                handler!(backup::read),
            )
            .gives_download(),
            post(
                BACKUP,
                "Record that a backup was stored successfully",
                handler!(backup::record),
            )
            .success(200),
        ],
    },
    Route {
        path: "/backup/failure",
        endpoints: &[post(
            BACKUP,
            "Record that a backup has failed",
            handler!(backup::record_failure),
        )
        .success(200)
        .without_dry_run()],
    },
    Route {
        path: "/export",
        endpoints: &[get(
            BACKUP,
            "Export all accounts, groups and rooms for another server",
            handler!(backup::export),
        )
        .gives_download()],
    },
    Route {
        path: "/undelete",
        endpoints: &[post(
            IMPORT,
            "Bring deleted accounts, groups and rooms back from a backup",
            handler!(undelete::submit),
        )
        .success(200)
        .takes_file()
        .gives_json::<UndeleteResult>()
        .without_dry_run()],
    },
    Route {
        path: "/import",
        endpoints: &[post(
            IMPORT,
            "Import data from another server",
            handler!(import::submit),
        )
        .success(200)
        .takes_lines()
        .gives_json::<ImportResult>()
        .query(&[
            string(
                "id",
                "A digest of all messages of the import, the same in each of its requests",
            ),
            integer(
                "before",
                "The number of messages in the earlier requests of the import",
            ),
            boolean(
                "replace",
                "Whether existing items are replaced if they differ",
            ),
        ])],
    },
];
