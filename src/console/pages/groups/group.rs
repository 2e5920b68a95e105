//! The page of one group: members, settings and deletion.

use std::sync::Arc;

use hearth_base::jid::BareJid;
use hearth_base::scopes::Area;
use hearth_service::pagination::FieldType;
use hearth_service::patch::{GroupDocument, Patch};
use hearth_state::Item;
use hearth_state::affiliations::Affiliate;
use hearth_state::communication_rules::Party;
use hearth_state::groups::{Group, Role};
use maud::{Markup, html};
use serde_json::{Value, json};

use super::{rooms, shared_groups};
use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result};
use crate::http::fields::link;
use crate::pages::audit;
use crate::ui::format::{count, number, time};
use crate::ui::listing::{Fields, Listing, Row};
use crate::ui::names::{self, shown};
use crate::ui::{edit_conflict, ldap_managed};

/// A member or admin of the group.
impl Row for (&BareJid, Role) {
    const FIELDS: Fields = &[("jid", FieldType::Text), ("role", FieldType::Text)];

    fn key(&self) -> String {
        self.0.to_string()
    }

    fn field(&self, _: &Call, name: &str) -> Value {
        match name {
            "jid" => self.0.as_str().into(),
            _ => title(self.1).into(),
        }
    }
}

fn title(role: Role) -> &'static str {
    match role {
        Role::Admin => "admin",
        Role::Member => "member",
    }
}

fn requested_group(call: &Call) -> Result<(&str, &Arc<Group>)> {
    let name = call.query.get("name");
    let group = call.state.groups.get(name);
    Ok((
        name,
        group.ok_or_else(|| PageError::not_found("group", name))?,
    ))
}

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let (name, group) = requested_group(call)?;
    let entry = ldap_managed::group(call, name);
    let may_delete =
        call.may_send("group", "delete") && entry.is_none_or(|entry| entry.missing_since.is_some());
    if call.query.get("do") == "delete" && may_delete {
        return Ok(confirm_deletion(call, name, group));
    }
    let main = html! {
        h1 { (name) " " small { (count(group.len(), "member", "members")) (ldap_managed::group_tag(call, name)) } }
        @if let Some(entry) = entry {
            dl.facts {
                div { dt { "Directory entry" } dd.mono { (entry.dn) } }
                @if let Some(gone) = entry.missing_since { div { dt { "Removed from the directory" } dd { (time(gone)) } } }
            }
            p.quiet { "Name, description and members are managed in the directory." }
        }
        (members(call, name, group).await)
        @if call.may_read(Area::Rooms) && !call.is_update { (rooms::of_group(call, name)) }
        @if call.may_send("group", "edit") {
            h2 { "Settings" @if may_delete { a href=(link("group", &[("name", name), ("do", "delete")])) { "Delete the group…" } } }
            (settings(call, name, group))
        } @else { p { (group.description.as_deref().unwrap_or_default()) } }
        @if call.may_read(Area::Audit) { h2 { "Audit log" } (audit::history_of(call, name).await?) }
    };
    Ok(PageContent::new(format!("{name} · Groups"), main))
}

fn settings(call: &Call, name: &str, group: &Group) -> Markup {
    html! {
        form.form method="post" action="group" {
            (call.hidden_fields("edit"))
            (edit_conflict::version_field(call, &Item::Group(name.to_owned()), describe(group)))
            input type="hidden" name="name" value=(name);
            label for="about" { "Description" }
            input id="about" name="about" value=(call.field_value("about", group.description.as_deref().unwrap_or_default())) maxlength="255" autocomplete="off" readonly[ldap_managed::group(call, name).is_some()];
            (shared_groups::fields(call, name, group))
            (call.button("main", "Save"))
        }
    }
}

async fn members(call: &Call, name: &str, group: &Group) -> Markup {
    let rows = |after: &str, _| {
        let after = BareJid::parse(after).ok();
        let members = group.roles();
        members.map(move |(jid, role)| (Some(jid) > after.as_ref()).then_some((jid, role)))
    };
    let listing = Listing::read(call, "group", rows).await;
    let is_local = ldap_managed::group(call, name).is_none();
    html! {
        @if is_local {
            (call.form("tools", "group", "add", html! {
                input type="hidden" name="name" value=(name);
                input type="text" name="user" aria-label="User" placeholder="Username" required autocapitalize="none";
                (call.button("", "Add"))
            }))
        }
        @if listing.rows.is_empty() { p.empty { "This group has no members." } } @else {
            div.scroll { table {
                thead { tr { (listing.column(call, "", "jid", "User")) th { "Full name" } (listing.column(call, "", "role", "Role")) @if is_local { th { span.unseen { "Actions" } } } } }
                tbody { @for (jid, role) in &listing.rows {
                    @let username = jid.local_user(call.service().domain());
                    @let user = username.as_ref().and_then(|name| call.state.users.get(name));
                    @let user = user.filter(|_| call.may_read(Area::Users));
                    tr {
                        td { @if let Some(username) = &username { (call.anchor(&link("user", &[("name", username)]), shown(jid))) @if user.is_some() { (ldap_managed::user_tags(call, username)) } } @else { (shown(jid)) } }
                        td { (user.and_then(|user| user.name.as_deref()).unwrap_or_default()) }
                        td { (title(*role)) }
                        @if is_local { td { (call.action_button("group", "remove", &[("name", name), ("user", jid)], "Remove")) } }
                    }
                } }
            } }
        }
        (listing.pagination(call))
    }
}

fn describe(group: &Group) -> String {
    let about = group.description.as_deref().unwrap_or_default();
    format!("Description: {about}\n{}", shared_groups::describe(group))
}

fn confirm_deletion(call: &Call, name: &str, group: &Group) -> PageContent {
    let affiliate = Affiliate::Group(name.to_owned());
    let rooms = call.state.rooms.of(&affiliate).count();
    let bookmarks = call
        .state
        .shared_bookmarks
        .iter()
        .filter(|(_, bookmark)| bookmark.groups.contains(name))
        .count();
    let party = Party::Group(name.into());
    let rules = call.state.communication_rules.list().iter();
    let rules = rules
        .filter(|(_, rule)| rule.parties().contains(&&party))
        .count();
    let main = html! {
        h1 { "Delete the group " (name) "?" }
        p { "The members' accounts are kept. Deleting the group removes:" }
        ul {
            li { (count(group.len(), "membership", "memberships")) " in the group" }
            @if group.shared { li { "the shared roster entries that it gives its members" } }
            li { "its affiliations to " (number(rooms as u64)) " rooms" }
            @if bookmarks > 0 { li { (count(bookmarks, "shared bookmark", "shared bookmarks")) " from its members' clients" } }
        }
        @if rules > 0 { p.notice { span { a href="rules" { (count(rules, "communication rule", "communication rules")) } " for this group will stop applying." } } }
        form.form method="post" action="group" {
            (call.hidden_fields("delete"))
            input type="hidden" name="name" value=(name);
            label for="typed" { "Type " b { (name) } " to confirm" }
            input id="typed" name="typed" required autofocus autocomplete="off" spellcheck="false";
            (call.button("danger", &format!("Delete {name}"))) " "
            a.button href=(link("group", &[("name", name)])) { "Cancel" }
        }
    };
    PageContent::new(format!("Delete {name}"), main)
}

fn submitted(call: &Call, name: &str) -> Result<Patch<GroupDocument>> {
    let sharing = shared_groups::read(call);
    let stored = call.state.groups.get(name);
    let description = stored.and_then(|group| group.description.as_deref());
    let fields = json!({
        "description": call.form.edited_line("about", description),
        "shared": call.form.has("shared"),
        "displayName": sharing.display_name,
        "sharedWithEverybody": sharing.with_everybody,
        "sharedWithGroups": Value::from_iter(sharing.with_groups.iter().map(|name| (&**name, true))),
    });

    let own = call.service().domain();
    let shown = stored.map(|group| GroupDocument::of(group, own));
    Ok(Patch::parse(fields, own)?.replacing_entries(&shown.unwrap_or_default()))
}

pub(crate) async fn act(call: &Call) -> Result<FormOutcome> {
    let user = names::stored(call, call.form.get("user"));
    let (name, user) = (call.form.get("name"), user.as_str());
    let (page, caller) = (link("group", &[("name", name)]), call.caller());
    let about = [("name", name), ("user", user)];
    match call.form.get("do") {
        "add" => {
            call.service()
                .groups
                .join_groups(&caller, user, vec![name.to_owned()])
                .await?;
            Ok(
                FormOutcome::flash(page, format!("{} was added to the group.", shown(user)))
                    .with_undo("Undo", "group", "remove", &about),
            )
        }
        "remove" => {
            call.service()
                .groups
                .leave_groups(&caller, user, vec![name.to_owned()])
                .await?;
            Ok(
                FormOutcome::flash(page, format!("{} was removed from the group.", shown(user)))
                    .with_undo("Undo", "group", "add", &about),
            )
        }
        "edit" => {
            let caller = edit_conflict::unless_changed(call, Item::Group(name.to_owned()))?;
            let patch = submitted(call, name)?;
            call.service()
                .patches
                .patch_group(&caller, name, &patch)
                .await?;
            Ok(FormOutcome::flash(
                page,
                format!("The group {name} was updated."),
            ))
        }
        "delete" if call.form.get("typed").trim() != name.trim() => Err(PageError::invalid(
            format!("The name you entered does not match {name}."),
        )),
        "delete" => {
            call.service()
                .groups
                .delete_group(&caller, name.to_owned())
                .await?;
            Ok(FormOutcome::flash(
                "groups",
                format!("The group {name} was deleted."),
            ))
        }
        _ => Err(PageError::unknown_form()),
    }
}
