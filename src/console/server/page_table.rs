//! The table of all pages, with their handlers.
//!
//! Authorization never depends on matching path patterns. No administrative page exists outside this
//! table, every page requires a login, and a delegated administrator also needs the scope that
//! `context::permission` lists for it.

use actix_web::HttpRequest;
use actix_web::web::Payload;
use futures_util::future::LocalBoxFuture;

use crate::context::call::Call;
use crate::context::errors::Result;
use crate::pages::audit;
use crate::pages::cluster::{
    backup, certificates, history, import, import_report, incidents, jobs, logs, node, nodes,
};
use crate::pages::compliance;
use crate::pages::federation;
use crate::pages::groups::{self, group};
use crate::pages::home::{about, overview, search};
use crate::pages::integrations::{administrators, api_keys, components, webhooks};
use crate::pages::messages;
use crate::pages::rooms::{self, pubsub, room};
use crate::pages::sessions::{self, announce};
use crate::pages::settings::{directory, directory_form, properties, topic};
use crate::pages::users::{self, csv_import, files, quotas, user};
use crate::ui::content::{FormOutcome, PageContent};
use crate::ui::menu;

type ShowHandler = for<'c> fn(&'c Call) -> LocalBoxFuture<'c, Result<PageContent>>;
type FormHandler = for<'c> fn(&'c Call) -> LocalBoxFuture<'c, Result<FormOutcome>>;
type UploadHandler =
    for<'c> fn(&'c mut Call, &'c HttpRequest, Payload) -> LocalBoxFuture<'c, Result<FormOutcome>>;

pub(crate) struct Page {
    /// The path relative to the console.
    pub name: &'static str,
    tab: &'static str,
    show: ShowHandler,
    pub act: Option<FormHandler>,
    /// Handles a form with a file upload.
    pub upload: Option<UploadHandler>,
}

impl Page {
    /// The navigation entry that the page belongs to.
    pub(crate) fn tab(&self, call: &Call) -> &'static str {
        menu::current(call, self.name, self.tab)
    }

    /// # Errors
    /// The page's subject does not exist, or the viewer may not see it.
    pub(crate) async fn show(&self, call: &Call) -> Result<PageContent> {
        call.check_page(self.name)?;
        (self.show)(call).await
    }
}

macro_rules! page {
    ($name:literal in $tab:literal; $show:path $(, $act:path $(, $upload:path)?)?) => {
        Page {
            name: $name,
            tab: $tab,
            show: |call| Box::pin($show(call)),
            act: page!(@act $($act)?),
            upload: page!(@upload $($($upload)?)?),
        }
    };
    (@act) => { None };
    (@act $act:path) => { Some(|call| Box::pin($act(call))) };
    (@upload) => { None };
    (@upload $upload:path) => { Some(|call, request, payload| Box::pin($upload(call, request, payload))) };
}

const PAGES: &[Page] = &[
    page!("" in ""; overview::show),
    page!("cluster" in "cluster"; nodes::show, nodes::act),
    page!("node" in "cluster"; node::show, node::act),
    page!("history" in "history"; history::show),
    page!("incidents" in "incidents"; incidents::show, incidents::act),
    page!("logs" in "logs"; logs::show),
    page!("certificates" in "certificates"; certificates::show, certificates::act, certificates::install),
    page!("backup" in "backup"; backup::show),
    page!("import" in "import"; import::show, import::act, import::handle_upload),
    page!("import-report" in "import"; import_report::show),
    page!("jobs" in "jobs"; jobs::show, jobs::act),
    page!("sessions" in "sessions"; sessions::list::show, sessions::list::act),
    page!("rooms" in "rooms"; rooms::list::show),
    page!("new-room" in "rooms"; rooms::list::new, rooms::list::create),
    page!("room" in "rooms"; room::show, room::act),
    page!("pubsub" in "pubsub"; pubsub::show, pubsub::act),
    page!("users" in "users"; users::list::show, users::list::act),
    page!("files" in "files"; files::show, files::act),
    page!("quotas" in "quotas"; quotas::show),
    page!("new-user" in "users"; users::list::new, users::list::create),
    page!("user-list" in "users"; csv_import::show, csv_import::act, csv_import::handle_upload),
    page!("user" in "users"; user::show, user::act),
    page!("messages" in "compliance"; messages::show),
    page!("groups" in "groups"; groups::list::show),
    page!("new-group" in "groups"; groups::list::new, groups::list::create),
    page!("group" in "groups"; group::show, group::act),
    page!("rules" in "rules"; groups::rules::show, groups::rules::act),
    page!("bookmarks" in "bookmarks"; rooms::bookmarks::show, rooms::bookmarks::act),
    page!("compliance" in "compliance"; compliance::show, compliance::act),
    page!("federation" in "federation"; federation::show, federation::act),
    page!("audit" in "audit"; audit::show, audit::act),
    page!("settings" in "settings"; properties::show),
    page!("setting" in "settings"; properties::show_one, properties::act),
    page!("directory" in "directory"; directory::show, directory::act),
    page!("directory-settings" in "directory"; directory_form::show, directory_form::act),
    page!("topic" in "settings"; topic::show, topic::act),
    page!("administrators" in "administrators"; administrators::show),
    page!("keys" in "keys"; api_keys::show, api_keys::act),
    page!("new-key" in "keys"; api_keys::new, api_keys::create),
    page!("webhooks" in "webhooks"; webhooks::show, webhooks::act),
    page!("new-webhook" in "webhooks"; webhooks::new, webhooks::create),
    page!("components" in "components"; components::show, components::act),
    page!("new-component" in "components"; components::new, components::create),
    page!("component-secret" in "components"; components::show_secret_form, components::set_secret),
    page!("announce" in "announce"; announce::show, announce::act),
    page!("about" in "about"; about::show),
    page!("find" in "find"; search::show),
];

pub(crate) fn find(name: &str) -> Option<&'static Page> {
    PAGES.iter().find(|page| page.name == name)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::context::permission::PAGE_PERMISSIONS;

    #[test]
    fn every_page_has_exactly_one_permission() {
        let pages: BTreeSet<_> = PAGES.iter().map(|page| page.name).collect();
        let guarded: BTreeSet<_> = PAGE_PERMISSIONS.iter().map(|(name, _)| *name).collect();
        assert_eq!(pages, guarded);
        assert_eq!(guarded.len(), PAGE_PERMISSIONS.len());
    }
}
