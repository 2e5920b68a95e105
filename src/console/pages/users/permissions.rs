//! The permissions tab of a user's page, and which accounts the viewer may change.

use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::jid::Localpart;
use hearth_state::Item;
use hearth_state::permissions::Permissions;
use hearth_state::users::User;
use maud::{Markup, html};

use crate::context::call::Call;
use crate::context::content::FormOutcome;
use crate::context::errors::{PageError, Result};
use crate::http::fields::link;
use crate::ui::edit_conflict;
use crate::ui::names::shown;
use crate::ui::permission_form::{describe, fields, parse_form, role, scope_list};

/// Whether the viewer can change this account. Nobody can change an account that has permissions
/// they lack.
pub(crate) fn may_change(call: &Call, name: &Localpart, user: &User) -> bool {
    let covers = |own: &Arc<Permissions>| {
        let theirs = user.permissions.as_deref();
        let theirs = theirs.filter(|theirs| theirs.protects_account(Timestamp::now()));
        !call
            .state
            .properties
            .is_admin(name, call.service().domain())
            && theirs.is_none_or(|theirs| own.covers(theirs))
    };
    call.viewer.operator.permissions.as_ref().is_none_or(covers)
}

/// Rejects an action on the viewer's own account, so that at least one administrator always
/// remains.
pub(crate) fn reject_own_account(call: &Call, name: &Localpart, verb: &str) -> Result<()> {
    match *name == call.viewer.operator.name {
        true => Err(PageError::invalid(format!(
            "You cannot {verb} your own account. Ask another administrator."
        ))),
        false => Ok(()),
    }
}

fn administrator_field(call: &Call, name: &Localpart) -> Markup {
    let is_checked = match call.form.get("do") {
        "entrust" => call.form.has("administrator"),
        _ => call.state.users.limited_admin(name).is_some(),
    };
    html! {
        label.tick {
            input type="checkbox" name="administrator" checked[is_checked];
            "Limited administrator: full access instead of the permissions below, until a date or from some addresses"
        }
    }
}

/// The permissions tab of a user's page.
pub(crate) fn of_user(call: &Call, name: &Localpart, user: &User) -> Markup {
    let about = [("name", name.as_str()), ("tab", "rights")];
    let current = user
        .permissions
        .as_deref()
        .map_or_else(|| html! { "no permissions" }, describe);
    let is_limited = call.state.users.limited_admin(name).is_some();
    let entrust = html! {
        input type="hidden" name="name" value=(name);
        input type="hidden" name="tab" value="rights";
        (edit_conflict::version_field(call, &Item::User(name.clone()), current))
        @if call.viewer.operator.has_administrator_role() { (administrator_field(call, name)) }
        (fields(call, user.permissions.as_deref().unwrap_or(&Permissions::default())))
        (call.button("main", "Save"))
    };
    html! {
        @if call.state.properties.is_admin(name, call.service().domain()) {
            p { (shown(name)) " is an administrator with full access." }
            @if let Some(group) = call.state.properties.admin_group_of(&call.service().jid(name)) {
                p { "To revoke that, remove " (shown(name)) " from the group " (call.anchor(&link("group", &[("name", group)]), group)) "." }
            } @else {
                (call.button_for_others(name, "dismiss", &about, "Revoke administrator access"))
            }
        } @else {
            @match &user.permissions {
                Some(permissions) => p { (shown(name)) " is a " (role(permissions)) ": " (describe(permissions)) "." },
                None => p { (shown(name)) " has no administrative permissions." },
            }
            div.tools {
                (call.action_button("user", "appoint", &about, if is_limited { "Remove the limits" } else { "Make administrator" }))
                @if user.permissions.is_some() && may_change(call, name, user) { (call.button_for_others(name, "release", &about, "Revoke permissions")) }
            }
            @if may_change(call, name, user) && call.may_send("user", "entrust") {
                h2 { "Delegated administrator" }
                p { "A delegated administrator logs in to this console and the API with their own password, and has only the permissions selected here." }
                (call.form("form", "user", "entrust", entrust))
            }
        }
    }
}

/// Grants or revokes a user's permissions.
pub(crate) async fn act(call: &Call, name: &Localpart) -> Result<FormOutcome> {
    let about = [("name", name.as_str()), ("tab", "rights")];
    let (page, service, caller) = (link("user", &about), call.service(), call.caller());
    let was_limited = call.state.users.limited_admin(name).is_some();
    match call.form.get("do") {
        "appoint" => {
            service.auth.set_admin(&caller, name, true).await?;
            let text = format!("{} is an administrator with full access.", shown(name));
            let outcome = FormOutcome::flash(page, text);
            // Revoking the role would not bring its former limits back.
            Ok(match was_limited {
                true => outcome,
                false => outcome.with_undo("Undo", "user", "dismiss", &about),
            })
        }
        "dismiss" => {
            reject_own_account(call, name, "revoke the permissions of")?;
            service.auth.set_admin(&caller, name, false).await?;
            let text = format!("{} is no longer an administrator.", shown(name));
            Ok(FormOutcome::flash(page, text).with_undo("Undo", "user", "appoint", &about))
        }
        "release" => {
            reject_own_account(call, name, "revoke the permissions of")?;
            service
                .auth
                .set_delegated_permissions(&caller, name, None)
                .await?;
            let text = match was_limited {
                true => format!("{} is no longer an administrator.", shown(name)),
                false => format!("{} is no longer a delegated administrator.", shown(name)),
            };
            Ok(FormOutcome::flash(page, text))
        }
        _ => {
            let caller = edit_conflict::unless_changed(call, Item::User(name.clone()))?;
            let permissions = Permissions {
                administrator: call.form.has("administrator"),
                ..parse_form(call)?
            };
            let text = format!(
                "{} is a {}: {}.",
                shown(name),
                role(&permissions),
                scope_list(&permissions)
            );
            service
                .auth
                .set_delegated_permissions(&caller, name, Some(permissions))
                .await?;
            Ok(FormOutcome::flash(page, text))
        }
    }
}
