//! Which pages a delegated administrator can see and which forms they can submit.
//!
//! Permissions are enforced when a command is applied. These checks also hide forbidden actions
//! from the pages, so that users do not run into errors.

use actix_web::http::StatusCode;
use hearth_base::scopes::{Area, Scope};

use super::call::Call;
use super::errors::{PageError, Result};

/// The permission that a page or a form requires.
#[derive(Clone, Copy, Debug)]
pub(crate) enum RequiredPermission {
    Nothing,
    Scope(Scope),
    /// Only full administrators have access.
    Administrator,
}

pub(crate) const fn read(area: Area) -> RequiredPermission {
    let writes = false;
    RequiredPermission::Scope(Scope { area, writes })
}

pub(crate) const fn write(area: Area) -> RequiredPermission {
    let writes = true;
    RequiredPermission::Scope(Scope { area, writes })
}

/// The permission that a delegated administrator needs to see each page.
pub(crate) const PAGE_PERMISSIONS: &[(&str, RequiredPermission)] = &[
    ("", RequiredPermission::Nothing),
    ("cluster", read(Area::Cluster)),
    ("node", read(Area::Cluster)),
    ("history", read(Area::Cluster)),
    ("incidents", read(Area::Cluster)),
    ("logs", read(Area::Cluster)),
    ("certificates", read(Area::Cluster)),
    ("backup", read(Area::Backup)),
    ("import", RequiredPermission::Administrator),
    ("import-report", RequiredPermission::Administrator),
    ("jobs", RequiredPermission::Nothing),
    ("sessions", read(Area::Sessions)),
    ("rooms", read(Area::Rooms)),
    ("new-room", write(Area::Rooms)),
    ("room", read(Area::Rooms)),
    ("pubsub", read(Area::PubSub)),
    ("users", read(Area::Users)),
    ("files", read(Area::Users)),
    ("quotas", read(Area::Users)),
    ("new-user", write(Area::Users)),
    ("user-list", write(Area::Users)),
    ("user", read(Area::Users)),
    ("messages", read(Area::Archive)),
    ("groups", read(Area::Groups)),
    ("new-group", write(Area::Groups)),
    ("group", read(Area::Groups)),
    ("rules", read(Area::Groups)),
    ("bookmarks", read(Area::Rooms)),
    ("compliance", read(Area::Archive)),
    ("federation", read(Area::Federation)),
    ("audit", read(Area::Audit)),
    ("settings", read(Area::Properties)),
    ("setting", read(Area::Properties)),
    ("directory", RequiredPermission::Administrator),
    ("directory-settings", RequiredPermission::Administrator),
    ("topic", read(Area::Properties)),
    ("administrators", read(Area::Keys)),
    ("keys", read(Area::Keys)),
    ("new-key", write(Area::Keys)),
    ("webhooks", RequiredPermission::Administrator),
    ("new-webhook", RequiredPermission::Administrator),
    ("components", read(Area::Components)),
    ("new-component", write(Area::Components)),
    ("component-secret", write(Area::Components)),
    ("announce", write(Area::Messages)),
    ("about", RequiredPermission::Nothing),
    ("find", RequiredPermission::Nothing),
];

/// The permission that a page requires, or `None` if there is no such page.
pub(crate) fn page_permission(page: &str) -> Option<RequiredPermission> {
    let found = PAGE_PERMISSIONS.iter().find(|(name, _)| *name == page);
    found.map(|(_, permission)| *permission)
}

/// The permission that a form action requires. The default is the write scope of the page's area.
fn form_permission(page: &str, action: &str) -> RequiredPermission {
    match (page, action) {
        ("user", "appoint" | "dismiss") => RequiredPermission::Administrator,
        ("certificates", _) => RequiredPermission::Administrator,
        ("user", "entrust" | "release") => write(Area::Keys),
        ("user", "erase") => write(Area::Privacy),
        ("export", _) => read(Area::Privacy),
        ("user", "join") | ("users", "join" | "leave") => write(Area::Groups),
        ("users", "sign-out") => write(Area::Sessions),
        ("rules", _) => RequiredPermission::Administrator,
        ("user", "unpublish") | ("room", "remove-picture") => write(Area::PubSub),
        ("user", "end-device" | "end-devices" | "delete-push") => write(Area::Sessions),
        ("user", "revoke-login" | "revoke-logins") => write(Area::Logins),
        ("user", "add-contact" | "remove-contact") => write(Area::Rosters),
        ("backup", _) => read(Area::Backup),
        // These change nothing.
        ("compliance", _) => read(Area::Archive),
        ("audit", "verify") => read(Area::Audit),
        ("cluster", "compare") => read(Area::Cluster),
        _ => match page_permission(page) {
            Some(RequiredPermission::Scope(scope)) => write(scope.area),
            Some(need) => need,
            None => RequiredPermission::Administrator,
        },
    }
}

impl Call {
    fn has(&self, need: RequiredPermission) -> bool {
        let operator = &self.viewer.operator;
        match need {
            RequiredPermission::Nothing => true,
            RequiredPermission::Scope(scope) => operator.has_scope(scope),
            RequiredPermission::Administrator => operator.permissions.is_none(),
        }
    }

    pub(crate) fn may_read(&self, area: Area) -> bool {
        self.has(read(area))
    }

    /// Whether the viewer can see the page that a link leads to.
    pub(crate) fn may_open(&self, href: &str) -> bool {
        let name = href.split(['?', '#']).next().unwrap_or_default();
        page_permission(name.trim_start_matches("./")).is_none_or(|need| self.has(need))
    }

    /// Whether the viewer can submit this form.
    pub(crate) fn may_send(&self, page: &str, action: &str) -> bool {
        self.has(form_permission(page, action))
    }

    /// # Errors
    /// 403 if the viewer cannot see this page.
    pub(crate) fn check_page(&self, page: &str) -> Result<()> {
        self.check(page_permission(page).unwrap_or(RequiredPermission::Administrator))
    }

    /// # Errors
    /// 503 while the login is read-only, and 403 if the viewer cannot submit this form.
    pub(crate) fn check_form(&self, page: &str, action: &str) -> Result<()> {
        match self.viewer.read_only_reason {
            Some(reason) => Err(PageError::new(StatusCode::SERVICE_UNAVAILABLE, reason)),
            None => self.check(form_permission(page, action)),
        }
    }

    /// # Errors
    /// 403 if the viewer lacks the permission.
    pub(crate) fn check(&self, need: RequiredPermission) -> Result<()> {
        let text = match need {
            _ if self.has(need) => return Ok(()),
            RequiredPermission::Scope(scope) => format!("This action requires the scope {scope}."),
            _ => "This action requires full administrator access.".into(),
        };
        Err(PageError::new(StatusCode::FORBIDDEN, text))
    }
}
