//! Optimistic concurrency for forms, which prevents lost updates.
//!
//! A form carries the item's entity tag, which is compared when the command is applied, as for
//! `If-Match` in the API.

use std::sync::Arc;

use data_encoding::HEXLOWER;
use hearth_service::{Caller, Condition};
use hearth_state::{Item, Precondition, Refusal, Tag};
use maud::{Markup, PreEscaped, Render, html};

use crate::context::call::Call;
use crate::context::errors::Result;

/// The form field that holds the entity tag.
pub(crate) const VERSION_FIELD: &str = "version";

/// The value of the version field. It is empty if the item does not exist.
pub(crate) fn version(call: &Call, item: &Item) -> String {
    let tag = call.state.tag(&call.service().tag_key(), item);
    tag.map_or_else(String::new, |Tag(tag)| HEXLOWER.encode(&tag))
}

/// Whether a form was submitted, and the item has changed since that form was shown.
pub(crate) fn is_outdated(call: &Call, item: &Item) -> bool {
    let sent = call.form.find(VERSION_FIELD);
    sent.is_some_and(|sent| sent != version(call, item))
}

pub(crate) fn hidden_field(version: &str) -> Markup {
    html! { input type="hidden" name=(VERSION_FIELD) value=(version); }
}

/// The hidden version field. After a conflict it also shows `current`, the stored value in readable
/// form.
pub(crate) fn version_field(call: &Call, item: &Item, current: impl Render) -> Markup {
    html! {
        (hidden_field(&version(call, item)))
        @if is_outdated(call, item) { p.warn { "Current value: " (PreEscaped(current.render().0.replace('\n', "; "))) } }
    }
}

/// The caller, with the precondition that the item still has the form's version.
///
/// # Errors
/// 409 if the precondition is already false, because handlers compare the form with the request's
/// state.
pub(crate) fn unless_changed(call: &Call, item: Item) -> Result<Caller> {
    let mut caller = call.caller();
    if !call.form.has(VERSION_FIELD) {
        return Ok(caller);
    }
    if is_outdated(call, &item) && !call.was_applied() {
        return Err(Refusal::PreconditionFailed.into());
    }

    let key = call.service().tag_key();
    let tag = call.state.tag(&key, &item);
    let precondition = Precondition::unchanged(key, item, tag);
    caller.condition = Some(Arc::new(Condition::new(precondition)));
    Ok(caller)
}

/// The caller, with the precondition that the item does not exist. A patch then creates it.
pub(crate) fn unless_present(call: &Call, item: Item) -> Caller {
    let precondition = Precondition::unchanged(call.service().tag_key(), item, None);
    Caller {
        condition: Some(Arc::new(Condition::new(precondition))),
        ..call.caller()
    }
}
