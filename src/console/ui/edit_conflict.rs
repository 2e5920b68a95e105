//! Optimistic concurrency for forms, which prevents lost updates.
//!
//! A form carries the item's entity tag, which is compared when the command is applied, as for
//! `If-Match` in the API.

use std::sync::Arc;

use data_encoding::HEXLOWER;
use hearth_service::{Caller, Condition};
use hearth_state::{Item, Precondition, Tag, Tags};
use maud::{Markup, html};

use crate::context::call::Call;

/// The form field that holds the entity tag.
const VERSION_FIELD: &str = "version";

/// The hidden version field. After a conflict it also shows `current`, the stored value in readable
/// form.
pub(crate) fn version_field(call: &Call, item: &Item, current: &str) -> Markup {
    let tag = call.state.tag(&call.service().tag_key(), item);
    let version = tag.map_or_else(String::new, |Tag(tag)| HEXLOWER.encode(&tag));
    let sent = call.form.find(VERSION_FIELD);
    html! {
        input type="hidden" name=(VERSION_FIELD) value=(version);
        @if sent.is_some_and(|sent| sent != version) { p.hint { "Current value: " (current.replace('\n', "; ")) } }
    }
}

/// The caller, with the precondition that the item still has the form's version.
pub(crate) fn unless_changed(call: &Call, item: Item) -> Caller {
    let mut caller = call.caller();
    let Some(version) = call.form.find(VERSION_FIELD) else {
        return caller;
    };
    let tag = HEXLOWER.decode(version.as_bytes()).ok();
    let tag = tag.and_then(|tag| tag.try_into().ok()).map(Tag);
    // A form without a tag creates a new item.
    let is_new = version.is_empty();
    caller.condition = Some(Arc::new(Condition::new(Precondition {
        item: Some(item),
        key: call.service().tag_key(),
        if_match: (!is_new).then(|| Tags::These(tag.into_iter().collect())),
        if_none_match: is_new.then_some(Tags::Any),
    })));
    caller
}
