//! The console's pages. This file is the table of all pages, with their handlers and required
//! permissions.
//!
//! Authorization never depends on matching path patterns. Every page requires a login, a delegated
//! administrator also needs the scope in the table, and no page exists outside it.
//!
//! ```text
//! login, overview, search, about   login and logout, the home page, global search, the version
//! users, user                      the user list, and one account
//! roster, devices, permissions     tabs of a user's page; permission forms
//! groups, group, shared_groups     the group list, one group, and its shared roster settings
//! rooms, room                      the room list, and one room
//! sessions, announce               client sessions; broadcasts
//! pubsub, files, avatar, quotas    PubSub nodes, uploaded files, avatar images, quotas
//! directory, ldap_managed          the LDAP directory, and what it manages
//! csv_import, csv_report           CSV user import
//! import, import_report            migration from Openfire
//! api_keys, webhooks, jobs         API keys, webhooks and bulk jobs
//! cluster, node, health            the cluster, one node, and health checks
//! settings, audit, backup          system properties, the audit log, and downloads
//! ```

mod about;
mod announce;
mod api_keys;
mod audit;
pub(crate) mod avatar;
pub(crate) mod backup;
mod cluster;
pub(crate) mod csv_import;
mod csv_report;
mod devices;
mod directory;
mod files;
mod group;
mod groups;
pub(crate) mod health;
pub(crate) mod import;
mod import_report;
mod jobs;
mod ldap_managed;
pub(crate) mod login;
mod node;
mod overview;
mod permissions;
mod pubsub;
mod quotas;
mod room;
mod rooms;
mod roster;
mod search;
mod sessions;
mod settings;
mod shared_groups;
mod user;
mod users;
mod webhooks;

use actix_web::HttpRequest;
use actix_web::web::Payload;
use futures_util::future::LocalBoxFuture;
use hearth_base::scopes::Area::{
    Audit, Cluster, Groups, Keys, Messages, Properties, PubSub, Rooms, Sessions, Users,
};
use maud::Markup;

use super::server::permission::RequiredPermission::{Administrator, Nothing};
use super::server::permission::{RequiredPermission, read, write};
use super::server::request::Call;
use super::ui::errors::Result;

/// A page's title and content, without the shared layout.
pub struct PageContent {
    pub title: String,
    pub main: Markup,
    /// A page to redirect to instead.
    pub redirect_to: Option<String>,
}

impl PageContent {
    pub fn new(title: impl Into<String>, main: Markup) -> Self {
        Self {
            title: title.into(),
            main,
            redirect_to: None,
        }
    }

    pub fn redirect(page: String) -> Self {
        Self {
            redirect_to: Some(page),
            ..Self::new("", Markup::default())
        }
    }
}

/// The outcome of a form submission.
pub enum FormOutcome {
    /// The action was executed. Redirects to `to`, which shows `text` as a flash message.
    Redirect {
        to: String,
        text: String,
        undo: Option<Undo>,
    },
    /// Shows a page directly, typically a confirmation prompt.
    Render(PageContent),
}

impl FormOutcome {
    pub fn flash(to: impl Into<String>, text: impl Into<String>) -> Self {
        Self::Redirect {
            to: to.into(),
            text: text.into(),
            undo: None,
        }
    }

    #[must_use]
    pub fn with_undo(self, label: &str, page: &str, action: &str, fields: &[(&str, &str)]) -> Self {
        let Self::Redirect { to, text, .. } = self else {
            return self;
        };
        let fields = fields
            .iter()
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        let undo = Some(Undo {
            label: label.to_owned(),
            page: page.to_owned(),
            action: action.to_owned(),
            fields: fields.collect(),
        });
        Self::Redirect { to, text, undo }
    }
}

/// A form that undoes an action.
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub struct Undo {
    pub label: String,
    pub page: String,
    pub action: String,
    pub fields: Vec<(String, String)>,
}

type ShowHandler = for<'c> fn(&'c Call) -> LocalBoxFuture<'c, Result<PageContent>>;
type FormHandler = for<'c> fn(&'c Call) -> LocalBoxFuture<'c, Result<FormOutcome>>;
type UploadHandler =
    for<'c> fn(&'c mut Call, &'c HttpRequest, Payload) -> LocalBoxFuture<'c, Result<FormOutcome>>;

pub struct Page {
    /// The path relative to the console.
    pub name: &'static str,
    /// The navigation entry that the page belongs to.
    pub tab: &'static str,
    /// The permission that a delegated administrator needs to see the page.
    pub needs: RequiredPermission,
    show: ShowHandler,
    pub act: Option<FormHandler>,
    /// Handles a form with a file upload.
    pub take: Option<UploadHandler>,
}

impl Page {
    /// # Errors
    /// The page's subject does not exist, or the viewer may not see it.
    pub async fn show(&self, call: &Call) -> Result<PageContent> {
        call.check(self.needs)?;
        (self.show)(call).await
    }
}

macro_rules! page {
    ($name:literal in $tab:literal, $needs:expr; $show:path $(, $act:path $(, $take:path)?)?) => {
        Page {
            name: $name,
            tab: $tab,
            needs: $needs,
            show: |call| Box::pin($show(call)),
            act: page!(@act $($act)?),
            take: page!(@take $($($take)?)?),
        }
    };
    (@act) => { None };
    (@act $act:path) => { Some(|call| Box::pin($act(call))) };
    (@take) => { None };
    (@take $take:path) => { Some(|call, request, payload| Box::pin($take(call, request, payload))) };
}

/// The entries of the navigation bar.
pub const TABS: &[(&str, &str)] = &[
    ("", "Overview"),
    ("cluster", "Cluster"),
    ("sessions", "Sessions"),
    ("rooms", "Rooms"),
    ("users", "Users"),
    ("groups", "Groups"),
    ("audit", "Audit"),
    ("settings", "Settings"),
    ("keys", "API keys"),
];

pub const PAGES: &[Page] = &[
    page!("" in "", Nothing; overview::show),
    page!("cluster" in "cluster", read(Cluster); cluster::show, cluster::act),
    page!("node" in "cluster", read(Cluster); node::show, node::act),
    page!("import" in "cluster", Administrator; import::show, import::act, import::handle_upload),
    page!("jobs" in "cluster", Nothing; jobs::show, jobs::act),
    page!("sessions" in "sessions", read(Sessions); sessions::show, sessions::act),
    page!("rooms" in "rooms", read(Rooms); rooms::show),
    page!("new-room" in "rooms", write(Rooms); rooms::new, rooms::create),
    page!("room" in "rooms", read(Rooms); room::show, room::act),
    page!("pubsub" in "rooms", read(PubSub); pubsub::show, pubsub::act),
    page!("users" in "users", read(Users); users::show),
    page!("files" in "users", read(Users); files::show, files::act),
    page!("quotas" in "users", read(Users); quotas::show),
    page!("new-user" in "users", write(Users); users::new, users::create),
    page!("user-list" in "users", write(Users); csv_import::show, csv_import::act, csv_import::take),
    page!("user" in "users", read(Users); user::show, user::act),
    page!("groups" in "groups", read(Groups); groups::show),
    page!("new-group" in "groups", write(Groups); groups::new, groups::create),
    page!("group" in "groups", read(Groups); group::show, group::act),
    page!("audit" in "audit", read(Audit); audit::show, audit::act),
    page!("settings" in "settings", read(Properties); settings::show),
    page!("setting" in "settings", read(Properties); settings::show_one, settings::act),
    page!("directory" in "settings", Administrator; directory::show, directory::act),
    page!("keys" in "keys", read(Keys); api_keys::show, api_keys::act),
    page!("new-key" in "keys", write(Keys); api_keys::new, api_keys::create),
    page!("webhooks" in "keys", Administrator; webhooks::show, webhooks::act),
    page!("new-webhook" in "keys", Administrator; webhooks::new, webhooks::create),
    page!("announce" in "about", write(Messages); announce::show, announce::act),
    page!("about" in "about", Nothing; about::show),
    page!("find" in "find", Nothing; search::show),
];

pub fn find(name: &str) -> Option<&'static Page> {
    PAGES.iter().find(|page| page.name == name)
}
