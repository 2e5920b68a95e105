//! What an assistant sees of the console, and which of its forms he can send.
//!
//! The log refuses what he may not do. This leaves it out of the pages, so that nobody runs into it.

use actix_web::http::StatusCode;
use maud::{Markup, html};

use crate::base::scopes::{Area, Scope};

use super::fault::{Fault, Result};
use super::fields::link;
use super::pages;
use super::request::Call;

/// What an assistant needs for a page or a form.
#[derive(Clone, Copy, Debug)]
pub enum Need {
    Nothing,
    Scope(Scope),
    /// It is for administrators alone.
    Everything,
}

pub const fn read(area: Area) -> Need {
    let writes = false;
    Need::Scope(Scope { area, writes })
}

pub const fn write(area: Area) -> Need {
    let writes = true;
    Need::Scope(Scope { area, writes })
}

/// What the form of a page needs for an action. It is the scope to change what the page is about,
/// unless something else is said here.
fn need(page: &str, action: &str) -> Need {
    match (page, action) {
        ("user", "appoint" | "dismiss") => Need::Everything,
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
            Some(Need::Scope(scope)) => write(scope.area),
            Some(need) => need,
            None => Need::Nothing, // such as the logout
        },
    }
}

/// A part of a page: its name, its title, and what an assistant must be able to read for it.
pub type Tab = (&'static str, &'static str, Area);

impl Call {
    /// The parts of the page of one thing. The query names the one that is shown.
    ///
    /// # Errors
    /// 403 if the viewer may not see that.
    pub fn tabs(&self, page: &str, name: &str, tabs: &[Tab]) -> Result<Markup> {
        let now = self.query.get("tab");
        if let Some((.., area)) = tabs.iter().find(|(key, ..)| *key == now) {
            self.check(read(*area))?;
        }
        Ok(html! {
            ul.tabs {
                @for (key, title, _) in tabs.iter().filter(|(.., area)| self.may_read(*area)) {
                    li { a href=(link(page, &[("name", name), ("tab", key)])) aria-current=[(*key == now).then_some("page")] { (title) } }
                }
            }
        })
    }

    fn has(&self, need: Need) -> bool {
        let who = &self.viewer.who;
        match need {
            Need::Nothing => true,
            Need::Scope(scope) => who.has(scope),
            Need::Everything => who.rights.is_none(),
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

    /// Whether the viewer can send this form.
    pub fn may_send(&self, page: &str, action: &str) -> bool {
        self.has(need(page, action))
    }

    /// # Errors
    /// 503 while nothing can be changed, and 403 if the viewer cannot send this form.
    pub fn check_form(&self, page: &str, action: &str) -> Result<()> {
        match self.viewer.reads_only {
            Some(why) => Err(Fault::new(StatusCode::SERVICE_UNAVAILABLE, why)),
            None => self.check(need(page, action)),
        }
    }

    /// # Errors
    /// 403 if the viewer has not what is needed.
    pub fn check(&self, need: Need) -> Result<()> {
        let text = match need {
            _ if self.has(need) => return Ok(()),
            Need::Scope(scope) => format!("You need the scope {scope} for that."),
            _ => "Only administrators can do that.".into(),
        };
        Err(Fault::new(StatusCode::FORBIDDEN, text))
    }

    /// A link to another page, or its text alone if the viewer cannot see that page.
    pub fn anchor(&self, href: &str, text: impl maud::Render) -> Markup {
        html! { @if self.may_open(href) { a href=(href) { (text) } } @else { (text) } }
    }
}
