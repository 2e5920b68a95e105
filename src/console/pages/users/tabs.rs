//! The tabs of a user's page. Each gathers sections, which have their own permissions and their own values of `tab`.

use hearth_base::jid::Localpart;
use hearth_base::scopes::Area;
use maud::{Markup, html};

use super::{devices, files, login_tokens, quotas, vcard};
use crate::context::call::Call;
use crate::context::errors::Result;
use crate::context::permission::read;
use crate::http::fields::link;
use crate::pages::rooms::pubsub;
use crate::ui::navigation::Tab;

/// These are shown one at a time, because they have lists with pages of their own.
const DATA: &[Tab] = &[
    (vcard::TAB, "vCard", Area::Users),
    (files::TAB, "Files", Area::Users),
    (pubsub::TAB, "PEP", Area::PubSub),
    (quotas::TAB, "Quotas", Area::Users),
];

const TABS: &[(&str, &[Tab])] = &[
    (
        "Overview",
        &[
            ("", "Profile", Area::Users),
            ("groups", "Groups", Area::Groups),
        ],
    ),
    (
        "Sessions",
        &[
            ("sessions", "Sessions", Area::Sessions),
            (devices::TAB, "Devices", Area::Sessions),
            (login_tokens::TAB, "App passwords", Area::Logins),
        ],
    ),
    ("Roster", &[("contacts", "Roster", Area::Rosters)]),
    ("Rooms", &[("rooms", "Rooms", Area::Rooms)]),
    ("Data", DATA),
    ("Permissions", &[("rights", "Permissions", Area::Keys)]),
    ("Audit log", &[("history", "Audit log", Area::Audit)]),
];

/// # Errors
/// 403 if the viewer may not see the selected section.
pub(super) fn render(call: &Call, name: &Localpart) -> Result<Markup> {
    let current = call.query.get("tab");
    let is_current = |sections: &[Tab]| sections.iter().any(|(key, ..)| *key == current);

    let mut sections = TABS.iter().flat_map(|(_, sections)| *sections);
    if let Some((.., area)) = sections.find(|(key, ..)| *key == current) {
        call.check(read(*area))?;
    }

    Ok(html! {
        ul.tabs { @for (title, sections) in TABS {
            @if let Some((key, ..)) = sections.iter().find(|(.., area)| call.may_read(*area)) {
                li { a href=(link("user", &[("name", name), ("tab", key)])) aria-current=[is_current(sections).then_some("page")] { (title) } }
            }
        } }
        @if is_current(DATA) { div.sections { (call.tabs("user", name, DATA)?) } }
    })
}
