//! The routes of the compliance search. They use POST, which keeps the search words out of proxies' logs.

use hearth_base::scopes::Area;
use hearth_service::archive::compliance::SearchStep;

use super::endpoint::{handler, post, section};
use super::{Route, Section};
use crate::bodies::archive_search::{ArchiveExportRequest, ArchiveSearchRequest};
use crate::handlers::archive_search;

const SEARCH: Section = section("Compliance Search", Area::Archive);

pub(crate) static OWN_ROUTES: &[Route] = &[
    Route {
        path: "/archive/search",
        endpoints: &[post(
            SEARCH,
            "Search the messages of all users and rooms",
            handler!(archive_search::search),
        )
        .success(200)
        .without_dry_run()
        .takes_json::<ArchiveSearchRequest>()
        .gives_json::<SearchStep>()],
    },
    Route {
        path: "/archive/export",
        endpoints: &[post(
            SEARCH,
            "Download the results of a search",
            handler!(archive_search::export),
        )
        .success(200)
        .without_dry_run()
        .takes_json::<ArchiveExportRequest>()
        .gives_download()],
    },
];
