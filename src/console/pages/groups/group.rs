//! The page of one group, with its settings.

use hearth_base::scopes::Area;
use hearth_service::names::Field;
use hearth_service::patch::{GroupDocument, Patch};
use hearth_state::groups::Group;
use hearth_state::{Item, State};
use maud::{Markup, html};
use serde_json::{Value, json};

use super::membership::{Membership, RESTORE};
use super::{deletion, members, rooms, shared_groups};
use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result};
use crate::http::fields::link;
use crate::pages::audit;
use crate::ui::format::{count, time};
use crate::ui::{edit_conflict, ldap_managed};

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let name = call.query.get("name");
    let group = call
        .state
        .groups
        .get(name)
        .ok_or_else(|| PageError::not_found("group", name))?;

    let entry = ldap_managed::group(call, name);
    let may_delete =
        call.may_send("group", "delete") && entry.is_none_or(|entry| entry.missing_since.is_some());
    if call.query.get("do") == "delete" && may_delete && !call.is_update {
        return deletion::confirm(call, name).await;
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
        @if call.may_open("users") && group.len() > 0 { p { a href=(link("users", &[("in", name)])) { "Show the members in the user list" } } }
        (members::list(call, name, group).await)
        @if call.may_read(Area::Rooms) && !call.is_update { (rooms::of_group(call, name)) }
        @if call.may_send("group", "edit") {
            h2 { "Settings" @if may_delete { a href=(link("group", &[("name", name), ("do", "delete")])) { "Delete the group…" } } }
            (settings(call, name, group))
            @if entry.is_none() { h2 { "Rename" } (rename_form(call, name)) }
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

fn rename_form(call: &Call, name: &str) -> Markup {
    let content = html! {
        input type="hidden" name="name" value=(name);
        label for="to" { "New name" }
        input id="to" name="to" value=(call.field_value("to", "")) required maxlength="50" autocomplete="off" aria-describedby="to-hint";
        p.hint id="to-hint" { "Rooms, rules, bookmarks and settings follow. Scripts and manifests that name the group do not." }
        (call.button("", "Rename"))
    };
    call.form("form", "group", "rename", content)
}

fn describe(group: &Group) -> String {
    let about = group.description.as_deref().unwrap_or_default();
    format!("Description: {about}\n{}", shared_groups::describe(group))
}

pub(crate) async fn act(call: &Call) -> Result<FormOutcome> {
    let name = call.form.get("name");
    let group = || {
        call.state
            .groups
            .get(name)
            .ok_or_else(|| PageError::not_found("group", name))
    };

    match call.form.get("do") {
        "add" => {
            // Joining a missing group would create it.
            group()?;
            let user = call.name_to_store("user", Field::User)?.named;
            Membership::new(call, "group", name.to_owned(), &user)?
                .add()
                .await
        }
        "remove" => {
            let user = call.name_to_remove("user", Field::User, |_| true)?;
            Membership::new(call, "group", name.to_owned(), &user)?
                .remove()
                .await
        }
        RESTORE => Membership::restore(call, "group").await,
        "selection" => members::act(call, name).await,
        "edit" => edit(call, name).await,
        "rename" => rename(call, name).await,
        "delete" => deletion::delete(call, name).await,
        _ => Err(PageError::unknown_form()),
    }
}

async fn edit(call: &Call, name: &str) -> Result<FormOutcome> {
    let caller = edit_conflict::unless_changed(call, Item::Group(name.to_owned()))?;
    let patch = submitted(call, name)?;
    let states = call
        .change_as(caller, async |caller| {
            call.service()
                .patches
                .patch_group(caller, name, &patch)
                .await
        })
        .await?;

    let page = link("group", &[("name", name)]);
    let values = |state: &State| state.groups.get(name).map(|group| describe(group));
    Ok(match values(&states.before) == values(&states.after) {
        true => call.unchanged(page, "the group already has these settings"),
        false => FormOutcome::flash(page, format!("The group {name} was updated.")),
    })
}

fn submitted(call: &Call, name: &str) -> Result<Patch<GroupDocument>> {
    let sharing = shared_groups::read(call)?;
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

async fn rename(call: &Call, name: &str) -> Result<FormOutcome> {
    let to = call.form.get("to").trim();
    let page = link("group", &[("name", to)]);
    if to == name {
        return Ok(call.unchanged(page, "the group already has this name"));
    }

    call.service()
        .groups
        .rename_group(&call.caller(), name.to_owned(), to.to_owned())
        .await?;
    Ok(FormOutcome::flash(
        page,
        format!("The group {name} was renamed to {to}."),
    ))
}
