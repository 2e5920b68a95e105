//! Tabs and links. The viewer is offered only those that they may open.

use hearth_base::scopes::Area;
use maud::{Markup, html};

use crate::context::call::Call;
use crate::context::errors::Result;
use crate::context::permission::read;
use crate::http::fields::link;

/// A tab: its name, its title, and the area that the viewer must be able to read.
pub(crate) type Tab = (&'static str, &'static str, Area);

impl Call {
    /// Renders the tabs of an object's page. The `tab` query parameter selects the current one.
    ///
    /// # Errors
    /// 403 if the viewer may not see the selected tab.
    pub(crate) fn tabs(&self, page: &str, name: &str, tabs: &[Tab]) -> Result<Markup> {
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

    /// A link to another page, or its text alone if the viewer cannot see that page.
    pub(crate) fn anchor(&self, href: &str, text: impl maud::Render) -> Markup {
        html! { @if self.may_open(href) { a href=(href) { (text) } } @else { (text) } }
    }
}
