//! The routes of the LDAP directory.

use hearth_base::scopes::Area;
use hearth_service::ldap::Summary;

use super::endpoint::{boolean, handler, post, section};
use super::{Route, Section};
use crate::bodies;
use crate::handlers::directory;

const DIRECTORY: Section = section("Directory", Area::Users);

pub(crate) static OWN_ROUTES: &[Route] = &[
    Route {
        path: "/directory/check",
        endpoints: &[post(
            DIRECTORY,
            "Test the LDAP directory settings step by step",
            handler!(directory::check),
        )
        .without_dry_run()
        .success(200)
        .takes_optional_json::<bodies::directory::DirectoryLogin>()
        .gives_json::<bodies::directory::DirectoryCheck>()],
    },
    Route {
        path: "/directory/renewal",
        endpoints: &[post(
            DIRECTORY,
            "Sync users and groups from the LDAP directory now",
            handler!(directory::sync),
        )
        .without_dry_run()
        .success(200)
        .gives_json::<Summary>()
        .query(&[boolean(
            "confirm",
            "Proceed even if many users or groups are missing or renamed in the directory",
        )])],
    },
];
