//! Which users and groups the directory manages, so that pages mark them and do not offer what
//! `state::ownership` refuses. Nothing is managed once `ldap.host` is deleted.

use hearth_service::explain::lock_reason;
use hearth_state::{groups, users};
use maud::{Markup, html};

use crate::context::call::Call;

pub(crate) fn user<'c>(call: &'c Call, name: &str) -> Option<&'c users::Entry> {
    let entry = call.state.users.get(name)?.entry.as_deref();
    entry.filter(|_| call.state.properties.has_directory())
}

pub(crate) fn group<'c>(call: &'c Call, name: &str) -> Option<&'c groups::Entry> {
    let entry = call.state.groups.get(name)?.entry.as_ref();
    entry.filter(|_| call.state.properties.has_directory())
}

/// The labels beside a user's name in a list of members.
pub(crate) fn user_tags(call: &Call, name: &str) -> Markup {
    let reason = lock_reason(&call.state, name);
    html! {
        @if user(call, name).is_some() { " " span.tag { "directory" } }
        @if !reason.is_empty() { " " span.quiet { "locked (" (reason) ")" } }
    }
}

/// The label beside the name of a group.
pub(crate) fn group_tag(call: &Call, name: &str) -> Markup {
    html! {
        @if let Some(entry) = group(call, name) {
            " " span.tag { @if entry.missing_since.is_some() { "removed from the directory" } @else { "directory" } }
        }
    }
}
