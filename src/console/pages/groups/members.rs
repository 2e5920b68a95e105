//! The members on a group's page, and the actions that move or remove many of them in one atomic change.

use hearth_base::jid::BareJid;
use hearth_base::scopes::Area;
use hearth_service::ServiceError;
use hearth_service::manifest::{ChangeReport, Kind, Mode, Options};
use hearth_service::names::Named;
use hearth_service::pagination::FieldType;
use hearth_service::patch::user_key;
use hearth_service::users::lookup::SearchTerms;
use hearth_state::groups::{Group, Role};
use hearth_state::users::User;
use maud::{Markup, html};
use serde_json::{Map, Value, json};

use super::by_name;
use super::membership::role_name;
use crate::context::call::Call;
use crate::context::content::FormOutcome;
use crate::context::errors::{PageError, Result};
use crate::http::fields::link;
use crate::ui::format::count;
use crate::ui::listing::{Fields, Listing, Row, search};
use crate::ui::{ldap_managed, names};

/// The id of the form that the checkboxes belong to. It cannot enclose them, because each row has a form of its own.
const SELECTION: &str = "selection";

/// A member or admin of the group.
impl Row for (&BareJid, Role) {
    const FIELDS: Fields = &[("jid", FieldType::Text), ("role", FieldType::Text)];

    fn key(&self) -> String {
        self.0.to_string()
    }

    fn field(&self, _: &Call, name: &str) -> Value {
        match name {
            "jid" => self.0.as_str().into(),
            _ => role_name(Some(self.1)).into(),
        }
    }
}

/// The member's account, if the viewer may see it.
fn account<'c>(call: &'c Call, jid: &BareJid) -> Option<&'c User> {
    let name = jid
        .local_name(call.service().domain())
        .filter(|_| call.may_read(Area::Users))?;
    call.state.users.get(name).map(AsRef::as_ref)
}

pub(super) async fn list(call: &Call, name: &str, group: &Group) -> Markup {
    let rows = |after: &str, words| {
        let after = BareJid::parse(after).ok();
        let words = SearchTerms::new(words);
        group.roles().map(move |(jid, role)| {
            let full_name = || account(call, jid).and_then(|user| user.name.as_deref());
            let is_listed = Some(jid) > after.as_ref()
                && words.matches_fields([Some(names::shown(jid).as_str()), full_name()]);
            is_listed.then_some((jid, role))
        })
    };
    let listing = Listing::read(call, "group", rows).await;

    let is_local = ldap_managed::group(call, name).is_none();
    let may_select = call.may_send("group", "selection");
    html! {
        div.tools {
            (search(call, "group", "Search the members"))
            @if is_local {
                (call.form("", "group", "add", html! {
                    input type="hidden" name="name" value=(name);
                    input type="text" name="user" value=(call.field_value("user", "")) aria-label="User" placeholder="Username" required autocapitalize="none";
                    (call.button("", "Add"))
                }))
            }
        }
        @if listing.rows.is_empty() {
            p.empty { @if group.len() == 0 { "This group has no members." } @else { "No member matches." } }
        } @else {
            div.scroll { table {
                thead { tr {
                    @if may_select { th.tick-cell { input type="checkbox" data-all aria-label="Select all on this page" hidden; } }
                    (listing.column(call, "", "jid", "User")) th { "Full name" } (listing.column(call, "", "role", "Role"))
                    @if is_local { th { span.unseen { "Actions" } } }
                } }
                tbody { @for (jid, role) in &listing.rows { tr {
                    @if may_select { (checkbox(call, jid)) }
                    td { (names::describe(call, &Named::of_jid(jid, call.service().domain()))) }
                    td { (account(call, jid).and_then(|user| user.name.as_deref()).unwrap_or_default()) }
                    td { (role_name(Some(*role))) }
                    @if is_local { td { (call.action_button("group", "remove", &[("name", name), ("user", jid)], "Remove")) } }
                } } }
            } }
            @if may_select { (selection_form(call, name, group, is_local)) }
        }
        (listing.pagination(call))
    }
}

fn checkbox(call: &Call, jid: &BareJid) -> Markup {
    let is_selected = call.form.all("member").any(|sent| sent == jid.as_str());
    html! {
        td.tick-cell { input type="checkbox" form=(SELECTION) name="member" value=(jid) checked[is_selected] aria-label={ "Select " (names::shown(jid)) }; }
    }
}

fn selection_form(call: &Call, name: &str, group: &Group, is_local: bool) -> Markup {
    let reason = call.viewer.read_only_reason;
    let button = |step: &str, label: &str| html! { button name="step" value=(step) disabled[reason.is_some()] title=[reason] { (label) } };
    let takes_all = call.form.get("scope") == "all";

    html! {
        form.tools id=(SELECTION) method="post" action="group" {
            (call.hidden_fields("selection"))
            input type="hidden" name="name" value=(name);
            select name="scope" aria-label="Which members" {
                option value="selected" { "Selected members" }
                option value="all" selected[takes_all] { "The whole group (" (group.len()) ")" }
            }
            input type="text" name="target" value=(call.form.get("target")) list=(by_name::SUGGESTIONS) aria-label="Other group" placeholder="Other group" autocomplete="off";
            (by_name::suggestions(call))
            (button("copy", "Copy to group"))
            @if is_local { (button("move", "Move to group")) }
        }
        p.hint { "They join the other group as members." @if is_local { " A move also ends their access to rooms through this group." } }
    }
}

/// Copies or moves members to another group.
pub(super) async fn act(call: &Call, name: &str) -> Result<FormOutcome> {
    let source = call
        .state
        .groups
        .get(name)
        .ok_or_else(|| PageError::not_found("group", name))?;
    let target = call.existing_group(call.form.get("target"))?;
    if target == name {
        return Err(PageError::invalid(
            "Nothing was changed: choose another group.",
        ));
    }

    let members = match call.form.get("scope") {
        "all" => Vec::from_iter(source.members().cloned()),
        _ => Vec::from_iter(
            call.form
                .all("member")
                .filter_map(|jid| BareJid::parse(jid).ok())
                .filter(|jid| source.role(jid).is_some()),
        ),
    };
    if members.is_empty() && !call.was_applied() {
        return Err(PageError::invalid(
            "Nothing was changed: no current member is selected.",
        ));
    }

    // Nobody gains the role of an admin, and an admin of the target keeps it.
    let key = |jid| user_key(jid, call.service().domain());
    let is_new = |jid: &&BareJid| {
        call.state
            .groups
            .get(&target)
            .is_some_and(|group| group.role(jid).is_none())
    };
    let joining = Map::from_iter(
        members
            .iter()
            .filter(is_new)
            .map(|jid| (key(jid), "member".into())),
    );
    let mut groups = json!({ &target: { "members": joining } });
    if call.form.get("step") == "move" {
        groups[name] =
            json!({ "members": Map::from_iter(members.iter().map(|jid| (key(jid), Value::Null))) });
    }

    let report = apply(call, &json!({ "groups": groups })).await?;
    let back = link("group", &[("name", name)]);
    let [joined, left] = [target.as_str(), name].map(|group| changed_members(&report, group));
    let [joined_text, left_text] = [joined, left].map(|users| count(users, "user", "users"));
    Ok(match (joined, left) {
        (0, 0) => call.unchanged(back, &format!("they are all in the group {target} already")),
        (_, 0) => FormOutcome::flash(back, format!("{joined_text} joined the group {target}.")),
        _ => FormOutcome::flash(
            back,
            format!("{left_text} left the group {name}, and {joined_text} joined {target}."),
        ),
    })
}

async fn apply(call: &Call, manifest: &Value) -> Result<ChangeReport> {
    let manifest = serde_json::from_str(&manifest.to_string());
    let manifest = manifest.map_err(|error| ServiceError::Internal(error.to_string()))?;

    let options = Options {
        mode: Mode::Apply,
        prune: false,
    };
    Ok(call
        .service()
        .manifests
        .run(&call.caller(), manifest, options)
        .await?)
}

fn changed_members(report: &ChangeReport, group: &str) -> usize {
    let changes = report
        .changes
        .iter()
        .filter(|change| change.kind == Kind::Groups && change.name == group);
    changes.map(|change| change.fields.len()).sum()
}
