//! Which users and groups the directory manages, so that pages mark them and do not offer what
//! `state::ownership` refuses. Nothing is managed once `ldap.host` is deleted.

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
    let reason = lock_reason(call, name);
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

/// Why an account is locked. Empty if it is not.
pub(crate) fn lock_reason(call: &Call, name: &str) -> String {
    let lockouts = &call.state.lockouts;
    let entry = call
        .state
        .users
        .get(name)
        .and_then(|user| user.entry.as_ref());
    let entry = entry.filter(|entry| entry.is_locked() && lockouts.contains(name));
    let by_directory = entry.map(|entry| match entry.missing_since {
        Some(_) => "removed from the directory",
        None => "disabled or expired in the directory",
    });
    let by_administrator = lockouts
        .is_by_administrator(name)
        .then_some("by an administrator");
    let reasons: Vec<&str> = by_administrator.into_iter().chain(by_directory).collect();
    reasons.join(", and ")
}
