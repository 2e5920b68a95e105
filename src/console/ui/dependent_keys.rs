//! The part of a deletion's form and message that concerns the API keys which it suspends.

use std::collections::BTreeSet;

use hearth_base::scopes::Area;
use hearth_service::Transition;
use hearth_service::dependent_keys::{DependentKeys, suspension_notice};
use maud::{Markup, html};

use super::confirm::FORM_ID;
use crate::context::call::Call;

const KEEP_FIELD: &str = "keep-keys";

/// Names those of the keys that are not suspended yet. The checkbox belongs to the form with the id [`FORM_ID`].
pub(crate) fn question(call: &Call, dependents: &BTreeSet<String>, may_keep: bool) -> Markup {
    let is_active = |name: &&str| call.state.keys.get(name).is_some_and(|key| !key.is_paused);
    let names = Vec::from_iter(dependents.iter().map(String::as_str).filter(is_active));

    html! {
        @if !names.is_empty() {
            p {
                "The API keys that depend on it are suspended until an administrator takes them over"
                @if call.may_read(Area::Keys) { ": " b { (names.join(", ")) } }
                "."
            }
            @if may_keep && call.state.rules().suspends_made_keys() {
                p { label.tick { input type="checkbox" name=(KEEP_FIELD) checked[call.form.has(KEEP_FIELD)] form=(FORM_ID); "Keep these keys working" } }
            }
        }
    }
}

pub(crate) fn choice(call: &Call) -> DependentKeys {
    DependentKeys::keep_if(call.form.has(KEEP_FIELD))
}

/// A sentence about the keys that a change has suspended.
pub(crate) fn notice(call: &Call, states: &Transition) -> Option<String> {
    let notice = suspension_notice(&call.caller(), &states.before, &states.after)?;
    Some(format!("This {}.", notice.replace('`', "")))
}
