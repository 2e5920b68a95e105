//! Actions on the users that are selected in the list. Each user is one audited command with its own outcome.

use std::collections::BTreeSet;

use hearth_base::jid::Localpart;
use hearth_service::explain::lock_reason;
use maud::{Markup, html};

use super::credentials::describe_ended;
use super::permissions::reject_own_account;
use crate::context::call::{CSRF_PURPOSE, Call};
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result};
use crate::http::cookies::sign;
use crate::http::fields::link;
use crate::pages::cluster::backup::undelete_hint;
use crate::pages::groups::by_name;
use crate::ui::confirm::Confirmation;
use crate::ui::dependent_keys;
use crate::ui::format::count;
use crate::ui::forms::new_form_id;
use crate::ui::names::shown;

const MAX_USERS: usize = 100;
/// The query parameters that lead back to the same page of the list.
const LIST_PARAMS: [&str; 4] = ["find", "sort", "in", "after"];

#[derive(Clone, Copy, PartialEq, Eq)]
enum Action {
    Join,
    Leave,
    Lock,
    Unlock,
    SignOut,
    Delete,
}

/// Each action with its name and its button. The Enter key in the group field presses the first.
const ACTIONS: [(Action, &str, &str); 6] = [
    (Action::Join, "join", "Add to group"),
    (Action::Leave, "leave", "Remove from group"),
    (Action::Lock, "lock", "Lock"),
    (Action::Unlock, "unlock", "Unlock"),
    (Action::SignOut, "sign-out", "Sign out"),
    (Action::Delete, "delete", "Delete…"),
];

pub(super) fn is_offered(call: &Call) -> bool {
    ACTIONS
        .iter()
        .any(|(_, name, _)| call.may_send("users", name))
}

/// It is outside the cells that live updates replace, so the selection survives them.
pub(super) fn checkbox(call: &Call, name: &Localpart) -> Markup {
    let is_selected = call.form.all("user").any(|sent| sent == name.as_str());
    html! { td.tick-cell { input type="checkbox" name="user" value=(name) checked[is_selected] aria-label={ "Select " (shown(name)) }; } }
}

/// The actions need different scopes, so each button names its own.
pub(super) fn form(call: &Call, table: Markup) -> Markup {
    let reason = call.viewer.read_only_reason;
    html! {
        form method="post" action="users" {
            input type="hidden" name="token" value=(sign(&call.viewer.token, CSRF_PURPOSE, ""));
            input type="hidden" name="id" value=(new_form_id());
            @for name in LIST_PARAMS { input type="hidden" name=(name) value=(call.query.get(name)); }
            div.tools role="group" aria-label="Selected users" {
                span.quiet { "Selected users:" }
                @if call.may_send("users", "join") {
                    input type="text" name="group" value=(call.form.get("group")) list=(by_name::SUGGESTIONS) aria-label="Group" placeholder="Group name" autocomplete="off";
                } @else {
                    // A disabled default button keeps the Enter key from locking the selection.
                    button hidden disabled {}
                }
                @for (action, name, label) in ACTIONS {
                    @if call.may_send("users", name) {
                        button.danger[action == Action::Delete] name="do" value=(name) disabled[reason.is_some()] title=[reason] { (label) }
                    }
                }
            }
            (table)
        }
    }
}

pub(crate) async fn act(call: &Call) -> Result<FormOutcome> {
    call.check_page("users")?;
    let found = ACTIONS
        .into_iter()
        .find(|(_, name, _)| *name == call.form.get("do"));
    let (action, ..) = found.ok_or_else(PageError::unknown_form)?;
    let users = selection(call)?;
    let group = match action {
        Action::Join | Action::Leave => call.existing_group(call.form.get("group"))?,
        Action::Delete if !call.is_confirmed() => return Ok(confirm_deletion(call, &users)),
        _ => String::new(),
    };
    let mut outcomes = Vec::with_capacity(users.len());
    for (n, name) in users.iter().enumerate() {
        let outcome = match apply(call, action, n, name, &group).await {
            Err(error) if error.lockout.is_some() => return Err(error),
            outcome => outcome,
        };

        // Each further user would wait for the same timeout.
        let is_outage = outcome
            .as_ref()
            .is_err_and(|error| error.status.is_server_error());
        outcomes.push(outcome);
        if is_outage {
            break;
        }
    }
    Ok(FormOutcome::Render(report(call, &users, &outcomes)))
}

fn selection(call: &Call) -> Result<BTreeSet<Localpart>> {
    let parse = |name: &str| Localpart::parse(name).map_err(|_| PageError::not_found("user", name));
    match call.form.all("user").count() {
        0 => Err(PageError::invalid("No users are selected.")),
        1..=MAX_USERS => call.form.all("user").map(parse).collect(),
        _ => Err(PageError::invalid(format!(
            "Nothing was changed: select at most {MAX_USERS} users at a time."
        ))),
    }
}

/// Applies the action to the `n`th user, and says what happened.
async fn apply(
    call: &Call,
    action: Action,
    n: usize,
    name: &Localpart,
    group: &str,
) -> Result<String> {
    let (service, state, caller) = (call.service(), &call.state, call.caller().nth(n));
    // A resubmitted deletion gets its first outcome from the service.
    if action != Action::Delete && !state.users.contains(name) {
        return Err(PageError::not_found("user", &shown(name)));
    }

    let jid = service.jid(name);
    let is_own_role = state.properties.admin_group_of(&jid) == Some(group);
    match action {
        Action::Leave if is_own_role => {
            reject_own_account(call, name, "revoke the permissions of")?
        }
        Action::Lock => reject_own_account(call, name, "lock")?,
        Action::Delete => reject_own_account(call, name, "delete")?,
        _ => {}
    }

    let groups = vec![group.to_owned()];
    let states = call.change_as(caller, async |caller| match action {
        Action::Join => service.groups.join_groups(caller, name, groups).await,
        Action::Leave => service.groups.leave_groups(caller, name, groups).await,
        Action::Lock => service.auth.lock_user(caller, name.clone()).await,
        Action::Unlock => service.auth.unlock_user(caller, name.clone()).await,
        Action::SignOut => service.sessions.sign_out(caller, name).await.map(drop),
        Action::Delete => service.users.delete_user(caller, name.clone()).await,
    });
    let states = states.await?;

    let was_member = states
        .before
        .groups
        .get(group)
        .is_some_and(|group| group.role(&jid).is_some());
    Ok(match action {
        Action::Join if was_member => format!("Already in the group {group}."),
        Action::Join => format!("Added to the group {group}."),
        Action::Leave if was_member => format!("Removed from the group {group}."),
        Action::Leave => format!("Not in the group {group}."),
        Action::Lock if states.before.lockouts.is_by_administrator(name) => {
            "Already locked.".to_owned()
        }
        Action::Lock => "Locked.".to_owned(),
        Action::Unlock if states.after.lockouts.contains(name) => {
            format!("Still locked ({}).", lock_reason(&states.after, name))
        }
        Action::Unlock if states.before.lockouts.contains(name) => "Unlocked.".to_owned(),
        Action::Unlock => "Was not locked.".to_owned(),
        Action::SignOut => describe_ended(&states, name),
        Action::Delete => match dependent_keys::notice(call, &states) {
            Some(notice) => format!("Deleted. {notice}"),
            None => "Deleted.".to_owned(),
        },
    })
}

/// Without the cursor, whose pinned snapshot would show the users as they were before.
fn list_query(call: &Call) -> [(&str, &str); 3] {
    ["find", "sort", "in"].map(|name| (name, call.form.get(name)))
}

fn confirm_deletion(call: &Call, users: &BTreeSet<Localpart>) -> FormOutcome {
    let title = format!("Delete {}", count(users.len(), "user", "users"));
    let selected = users.iter().map(|name| ("user", name.as_str()));
    let question = Confirmation {
        title: title.clone(),
        consequences: html! {
            p { (undelete_hint(call)) " Their sessions, group memberships, contacts, offline messages, vCards and published items are removed. Their uploaded files stay. Rooms without another owner pass to an administrator. API keys that they have made are suspended." }
            ul { @for name in users {
                li { b { (shown(name)) } " " (call.state.users.get(name).and_then(|user| user.name.as_deref()).unwrap_or_default()) }
            } }
        },
        form: ("users", "delete"),
        fields: selected.chain(list_query(call)).collect(),
        button: &title,
        cancel_url: link("users", &list_query(call)),
    };
    question.render(call)
}

fn report(call: &Call, users: &BTreeSet<Localpart>, outcomes: &[Result<String>]) -> PageContent {
    let done = outcomes.iter().flatten().count();
    let title = format!("Done for {done} of {}", count(users.len(), "user", "users"));
    let main = html! {
        h1 { (title) }
        div.scroll { table {
            thead { tr { th { "User" } th { "Outcome" } } }
            tbody { @for (n, name) in users.iter().enumerate() { tr {
                td { b.jid { (shown(name)) } }
                td { @match outcomes.get(n) {
                    Some(Ok(text)) => { (text) }
                    Some(Err(error)) => { b.bad { @if error.is_uncertain { "Unknown. " } @else { "Failed. " } } (error.text) }
                    None => { b.warn { "Not attempted" } ", because of the failure above." }
                } }
            } } }
        } }
        div.tools { a.button href=(link("users", &list_query(call))) { "Back to the users" } }
    };
    PageContent::new(title, main)
}
