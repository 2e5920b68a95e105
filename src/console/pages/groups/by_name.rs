//! Shows and chooses groups by name on other pages.

use hearth_base::groupjid;
use hearth_base::jid::Jid;
use hearth_base::scopes::Area;
use maud::{Markup, html};

use crate::context::call::Call;
use crate::http::fields::link;

/// The `list` attribute of a field that takes a group's name.
pub(crate) const SUGGESTIONS: &str = "group-names";
/// With more groups than this, none is suggested: a partial list would look complete.
const MAX_SUGGESTIONS: usize = 2000;

/// The names that the browser suggests. A page includes them once.
pub(crate) fn suggestions(call: &Call) -> Markup {
    let groups = &call.state.groups;
    let is_listed =
        call.may_read(Area::Groups) && !call.is_update && groups.len() <= MAX_SUGGESTIONS;
    html! { datalist id=(SUGGESTIONS) { @if is_listed { @for (name, _) in groups.iter() { option value=(&**name) {} } } } }
}

pub(crate) fn anchor(call: &Call, name: &str) -> Markup {
    call.anchor(&link("group", &[("name", name)]), name)
}

/// The name of the group, if the text is a group JID.
pub(crate) fn of_jid(text: &str) -> Option<String> {
    groupjid::decode(&Jid::parse(text).ok()?)
}
