//! The types that declare the console's pages and their places in the menu.

use actix_web::HttpRequest;
use actix_web::web::Payload;
use futures_util::future::LocalBoxFuture;

use super::call::Call;
use super::content::{FormOutcome, PageContent};
use super::errors::Result;
use super::permission::{RequiredPermission, write};

type ShowHandler = for<'c> fn(&'c Call) -> LocalBoxFuture<'c, Result<PageContent>>;
type FormHandler = for<'c> fn(&'c Call) -> LocalBoxFuture<'c, Result<FormOutcome>>;
type UploadHandler =
    for<'c> fn(&'c mut Call, &'c HttpRequest, Payload) -> LocalBoxFuture<'c, Result<FormOutcome>>;
type PermissionsByName = &'static [(&'static str, RequiredPermission)];

pub(crate) struct Site {
    pub menu: &'static [Group],
    /// The pages that are in no group of the menu.
    pub ungrouped: &'static [Page],
    /// The paths that accept a form but have no page.
    pub downloads: PermissionsByName,
}

pub(crate) struct Group {
    pub title: &'static str,
    /// An SVG path in a square of 20 units.
    pub icon: &'static str,
    /// Whether it is expanded on the pages of other groups too.
    pub is_expanded: bool,
    pub entries: &'static [Entry],
}

/// A link in the menu or in the search results.
pub(crate) struct Entry {
    pub href: &'static str,
    pub title: &'static str,
    /// What it is for, in the words that people search for.
    pub summary: &'static str,
    /// The pages on which the menu marks it as current.
    pub pages: &'static [Page],
}

pub(crate) struct Page {
    /// The path relative to the console.
    pub name: &'static str,
    pub(super) permission: RequiredPermission,
    form_permission: RequiredPermission,
    action_permissions: PermissionsByName,
    search_entry: Option<Entry>,
    show: ShowHandler,
    pub act: Option<FormHandler>,
    /// Handles a form with a file upload.
    pub upload: Option<UploadHandler>,
}

impl Site {
    pub(crate) fn menu_entries(&self) -> impl Iterator<Item = &'static Entry> {
        self.menu.iter().flat_map(|group| group.entries)
    }

    pub(crate) fn search_entries(&self) -> impl Iterator<Item = &'static Entry> {
        let others = self.pages().filter_map(|page| page.search_entry.as_ref());
        self.menu_entries().chain(others)
    }

    pub(crate) fn pages(&self) -> impl Iterator<Item = &'static Page> {
        let grouped = self.menu_entries().flat_map(|entry| entry.pages);
        self.ungrouped.iter().chain(grouped)
    }

    pub(crate) fn page(&self, name: &str) -> Option<&'static Page> {
        self.pages().find(|page| page.name == name)
    }

    pub(super) fn form_permission(&self, path: &str, action: &str) -> RequiredPermission {
        let find = |all: PermissionsByName, name| Some(all.iter().find(|one| one.0 == name)?.1);
        match self.page(path) {
            Some(page) => find(page.action_permissions, action).unwrap_or(page.form_permission),
            None => find(self.downloads, path).unwrap_or(RequiredPermission::Administrator),
        }
    }
}

impl Entry {
    /// An entry that leads to the first of its pages.
    pub(crate) const fn new(
        title: &'static str,
        summary: &'static str,
        pages: &'static [Page],
    ) -> Self {
        Self {
            pages,
            ..Self::link(title, summary, pages[0].name)
        }
    }

    /// An entry without pages of its own.
    pub(crate) const fn link(
        title: &'static str,
        summary: &'static str,
        href: &'static str,
    ) -> Self {
        Self {
            href,
            title,
            summary,
            pages: &[],
        }
    }
}

impl Page {
    /// If the page requires a scope, its forms require the write scope of the same area.
    pub(crate) const fn new(
        name: &'static str,
        permission: RequiredPermission,
        show: ShowHandler,
        act: Option<FormHandler>,
        upload: Option<UploadHandler>,
    ) -> Self {
        Self {
            name,
            permission,
            form_permission: match permission {
                RequiredPermission::Scope(scope) => write(scope.area),
                other => other,
            },
            action_permissions: &[],
            search_entry: None,
            show,
            act,
            upload,
        }
    }

    /// Overrides the permission for all its forms.
    pub(crate) const fn forms_require(mut self, permission: RequiredPermission) -> Self {
        self.form_permission = permission;
        self
    }

    /// Overrides the permission for the forms with these actions.
    pub(crate) const fn actions_require(mut self, permissions: PermissionsByName) -> Self {
        self.action_permissions = permissions;
        self
    }

    /// Lets the search find a page that no entry of the menu leads to.
    pub(crate) const fn searchable(mut self, title: &'static str, summary: &'static str) -> Self {
        let href = if self.name.is_empty() {
            "./"
        } else {
            self.name
        };
        self.search_entry = Some(Entry::link(title, summary, href));
        self
    }

    /// # Errors
    /// The page's subject does not exist, or the viewer may not see it.
    pub(crate) async fn show(&self, call: &Call) -> Result<PageContent> {
        call.check(self.permission)?;
        (self.show)(call).await
    }
}
