//! Which pages a delegated administrator can see and which forms they can submit.
//!
//! Permissions are enforced when a command is applied. These checks also hide forbidden actions
//! from the pages, so that users do not run into errors.

use actix_web::http::StatusCode;
use hearth_base::scopes::{Area, Scope};
use maud::{Markup, html};

use super::fields::link;
use super::request::Call;
use crate::pages;
use crate::ui::errors::{PageError, Result};

/// The permission that a page or a form requires.
#[derive(Clone, Copy, Debug)]
pub enum RequiredPermission {
    Nothing,
    Scope(Scope),
    /// Only full administrators have access.
    Administrator,
}

pub const fn read(area: Area) -> RequiredPermission {
    let writes = false;
    RequiredPermission::Scope(Scope { area, writes })
}

pub const fn write(area: Area) -> RequiredPermission {
    let writes = true;
    RequiredPermission::Scope(Scope { area, writes })
}

/// The permission that a form action requires. The default is the write scope of the page's area.
fn need(page: &str, action: &str) -> RequiredPermission {
    match (page, action) {
        ("user", "appoint" | "dismiss") => RequiredPermission::Administrator,
        ("user", "entrust" | "release") => write(Area::Keys),
        ("user", "erase") => write(Area::Privacy),
        ("export", _) => read(Area::Privacy),
        ("user", "join") => write(Area::Groups),
        ("user", "unpublish") | ("room", "remove-picture") => write(Area::PubSub),
        ("user", "end-device" | "end-devices") => write(Area::Sessions),
        ("user", "add-contact" | "remove-contact") => write(Area::Rosters),
        ("backup", _) => read(Area::Backup),
        // These change nothing.
        ("audit", "verify") => read(Area::Audit),
        ("cluster", "compare") => read(Area::Cluster),
        _ => match pages::find(page).map(|page| page.needs) {
            Some(RequiredPermission::Scope(scope)) => write(scope.area),
            Some(need) => need,
            None => RequiredPermission::Nothing, // such as the logout
        },
    }
}

/// A tab: its name, its title, and the area that the viewer must be able to read.
pub type Tab = (&'static str, &'static str, Area);

impl Call {
    /// Renders the tabs of an object's page. The `tab` query parameter selects the current one.
    ///
    /// # Errors
    /// 403 if the viewer may not see the selected tab.
    pub fn tabs(&self, page: &str, name: &str, tabs: &[Tab]) -> Result<Markup> {
        let current = self.query.get("tab");
        if let Some((.., area)) = tabs.iter().find(|(key, ..)| *key == current) {
            self.check(read(*area))?;
        }
        Ok(html! {
            ul.tabs {
                @for (key, title, _) in tabs.iter().filter(|(.., area)| self.may_read(*area)) {
                    li { a href=(link(page, &[("name", name), ("tab", key)])) aria-current=[(*key == current).then_some("page")] { (title) } }
                }
            }
        })
    }

    fn has(&self, need: RequiredPermission) -> bool {
        let operator = &self.viewer.operator;
        match need {
            RequiredPermission::Nothing => true,
            RequiredPermission::Scope(scope) => operator.has_scope(scope),
            RequiredPermission::Administrator => operator.permissions.is_none(),
        }
    }

    pub fn may_read(&self, area: Area) -> bool {
        self.has(read(area))
    }

    /// Whether the viewer can see the page that a link leads to.
    pub fn may_open(&self, href: &str) -> bool {
        let name = href.split(['?', '#']).next().unwrap_or_default();
        let page = pages::find(name.trim_start_matches("./"));
        page.is_none_or(|page| self.has(page.needs))
    }

    /// Whether the viewer can submit this form.
    pub fn may_send(&self, page: &str, action: &str) -> bool {
        self.has(need(page, action))
    }

    /// # Errors
    /// 503 while the login is read-only, and 403 if the viewer cannot submit this form.
    pub fn check_form(&self, page: &str, action: &str) -> Result<()> {
        match self.viewer.read_only_reason {
            Some(reason) => Err(PageError::new(StatusCode::SERVICE_UNAVAILABLE, reason)),
            None => self.check(need(page, action)),
        }
    }

    /// # Errors
    /// 403 if the viewer lacks the permission.
    pub fn check(&self, need: RequiredPermission) -> Result<()> {
        let text = match need {
            _ if self.has(need) => return Ok(()),
            RequiredPermission::Scope(scope) => format!("You need the scope {scope} for that."),
            _ => "Only administrators can do that.".into(),
        };
        Err(PageError::new(StatusCode::FORBIDDEN, text))
    }

    /// A link to another page, or its text alone if the viewer cannot see that page.
    pub fn anchor(&self, href: &str, text: impl maud::Render) -> Markup {
        html! { @if self.may_open(href) { a href=(href) { (text) } } @else { (text) } }
    }
}
