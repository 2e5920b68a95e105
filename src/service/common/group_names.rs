//! Finds the group that a name refers to.
//!
//! The state stores and compares names exactly. People do not, and neither do some of Openfire's databases, so a name that
//! differs from a group's only in letter case or in surrounding spaces means that group. Several groups can still differ
//! only in that way, if they come from an import, a directory or an older release. They are called twins.

use std::collections::HashMap;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use hearth_state::State;
use hearth_state::groups::fold_name;
use unicode_normalization::UnicodeNormalization;

use crate::{Backend, Caller, Invalid, ServiceError};

/// The stored name of the group that `typed` refers to, or `None` if there is no such group. An exact match wins.
///
/// # Errors
/// The name matches several twins, and none of them exactly. A guess could grant or ban the wrong users.
pub fn resolve(state: &State, typed: &str) -> Result<Option<String>, Invalid> {
    if state.groups.contains(typed) {
        return Ok(Some(typed.to_owned()));
    }

    match state.groups.spellings(typed).as_slice() {
        [] => Ok(None),
        [name] => Ok(Some(name.to_string())),
        [one, other, ..] => Err(Invalid::Request(format!(
            "the name {typed:?} matches both the groups {one:?} and {other:?}; write the name of one of them exactly"
        ))),
    }
}

/// Like [`resolve`], and a name that refers to no group stays as it is.
///
/// # Errors
/// As [`resolve`].
pub fn respell(state: &State, typed: &str) -> Result<String, Invalid> {
    Ok(resolve(state, typed)?.unwrap_or_else(|| typed.to_owned()))
}

/// A state in which to resolve these names for a write. The usual request has every name exactly right, and needs no
/// linearizable read: if a group is gone by the time the command is applied, the state machine notices.
pub(crate) fn state_for<'a>(
    backend: &'a Backend,
    caller: &'a Caller,
    names: impl IntoIterator<Item = impl AsRef<str>>,
) -> BoxFuture<'a, Result<Arc<State>, ServiceError>> {
    let local = backend.local_for(caller);
    let are_exact = names
        .into_iter()
        .all(|name| local.groups.contains(name.as_ref()));

    Box::pin(async move {
        match are_exact {
            true => Ok(local),
            false => backend.read_for(caller).await,
        }
    })
}

/// The pairs of names that differ only in letter case.
pub fn case_variants<'n>(
    names: impl Iterator<Item = &'n str>,
) -> impl Iterator<Item = (&'n str, &'n str)> {
    let mut seen = HashMap::new();
    names.filter_map(move |name| Some((seen.insert(name.to_lowercase(), name)?, name)))
}

pub fn without_accents(name: &str) -> String {
    let is_accent = |c: &char| ('\u{300}'..='\u{36f}').contains(c);
    name.nfd().filter(|c| !is_accent(c)).collect()
}

/// The message of the health check.
pub(crate) fn warning(state: &State) -> Option<String> {
    let mut seen = HashMap::new();
    let mut names = state.groups.iter().map(|(name, _)| name);
    let (one, other) = names.find_map(|name| Some((seen.insert(fold_name(name), name)?, name)))?;
    Some(format!(
        "the groups {one:?} and {other:?} differ only in letter case or surrounding spaces, but have separate members, rules and permissions"
    ))
}
