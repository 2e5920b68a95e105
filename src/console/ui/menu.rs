//! The side navigation: the pages, grouped by an administrator's tasks.

use maud::{Markup, html};

use crate::context::call::Call;
use crate::http::fields::link;

const OVERVIEW_ICON: &str = "M3 3h5.5v7H3zM11.5 3H17v4h-5.5zM11.5 10H17v7h-5.5zM3 13h5.5v4H3z";

/// The link of the entry that a page belongs to. Some topics have an entry of their own.
pub(super) fn current<'p>(call: &Call, page: &'p str) -> &'p str {
    let entries = || call.site.menu_entries();
    let href = link(page, &[("name", call.query.get("name"))]);
    let own = entries().find(|entry| entry.href == href);
    let parent = || entries().find(|entry| entry.pages.iter().any(|one| one.name == page));
    own.or_else(parent).map_or(page, |entry| entry.href)
}

fn icon(path: &str) -> Markup {
    html! { svg.icon viewBox="0 0 20 20" aria-hidden="true" { path d=(path) {} } }
}

/// Opens the navigation on a narrow screen. As a popover, it needs no script.
pub(super) fn button() -> Markup {
    html! { button.menu-button type="button" popovertarget="menu" aria-label="Menu" { (icon("M3 5h14M3 10h14M3 15h14")) } }
}

pub(super) fn render(call: &Call, current: &str) -> Markup {
    let mark = |href: &str| (href == current).then_some("page");
    html! {
        nav.menu id="menu" popover aria-label="Pages" {
            a href="./" aria-current=[mark("")] { (icon(OVERVIEW_ICON)) "Overview" }
            @for group in call.site.menu {
                @let entries: Vec<_> = group.entries.iter().filter(|entry| call.may_open(entry.href)).collect();
                @if !entries.is_empty() {
                    details open[group.is_expanded || entries.iter().any(|entry| entry.href == current)] {
                        summary { (icon(group.icon)) (group.title) }
                        ul { @for entry in entries { li { a href=(entry.href) aria-current=[mark(entry.href)] { (entry.title) } } } }
                    }
                }
            }
        }
    }
}

/// The group of the current page, and the way back to its list.
pub(super) fn breadcrumb(call: &Call, current: &str) -> Markup {
    html! {
        @for group in call.site.menu {
            @if let Some(entry) = group.entries.iter().find(|entry| entry.href == current) {
                nav.breadcrumb aria-label="Breadcrumb" { (group.title) span aria-hidden="true" { " / " } (call.anchor(entry.href, entry.title)) }
            }
        }
    }
}
