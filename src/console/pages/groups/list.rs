//! The group list and the form for a new group.

use std::sync::Arc;

use hearth_service::groups::GroupInput;
use hearth_service::pagination::FieldType;
use hearth_service::users::lookup::SearchTerms;
use hearth_state::groups::Group;
use maud::html;
use serde_json::Value;

use super::shared_groups;
use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::Result;
use crate::http::fields::link;
use crate::ui::format::{count, id, number};
use crate::ui::ldap_managed;
use crate::ui::listing::{Fields, Listing, Row, search};

impl Row for (&Arc<str>, &Arc<Group>) {
    const FIELDS: Fields = &[
        ("name", FieldType::Text),
        ("description", FieldType::Text),
        ("shared", FieldType::Boolean),
        ("people", FieldType::Integer),
    ];

    fn key(&self) -> String {
        self.0.to_string()
    }

    fn field(&self, _: &Call, name: &str) -> Value {
        let (own_name, group) = self;
        match name {
            "name" => (***own_name).into(),
            "description" => group.description.as_deref().unwrap_or_default().into(),
            "shared" => group.shared.into(),
            _ => group.len().into(),
        }
    }
}

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let (groups, find) = (&call.state.groups, call.query.get("find"));
    let rows = |after: &str, words| {
        let words = SearchTerms::new(words);
        let groups = groups.with_prefix("", after);
        groups.map(move |(name, group)| {
            let texts = [Some(&**name), group.description.as_deref()];
            words.matches_fields(texts).then_some((name, group))
        })
    };
    let listing = Listing::read(call, "groups", rows).await;
    let main = html! {
        h1 { (call.value("count", count(groups.len(), "group", "groups"))) }
        div.tools {
            (search(call, "groups", "Name or description"))
            (listing.new_rows_button())
            @if call.may_open("new-group") { a.button.main.end href="new-group" { "New group" } }
        }
        @if listing.rows.is_empty() {
            p.empty { @if find.is_empty() { "There are no groups. Use a group to give many users a room affiliation at once, or to put them in each other's rosters." } @else { "No group matches “" (find) "”." } }
        } @else {
            div.scroll { table {
                thead { tr {
                    (listing.column(call, "", "name", "Name")) (listing.column(call, "n", "-people", "Members"))
                    th { "Shared roster" } (listing.column(call, "less", "description", "Description"))
                } }
                tbody { @for (name, group) in &listing.rows {
                    tr id=(call.row(id("group", name))) {
                        td { a href=(link("group", &[("name", name)])) { b { (name) } } (call.value(&id("source", name), ldap_managed::group_tag(call, name))) }
                        (call.cell(&id("people", name), "n", number(group.len() as u64)))
                        (call.cell(&id("shared", name), "", shared_groups::brief(group)))
                        (call.cell(&id("about", name), "less", group.description.as_deref().unwrap_or_default()))
                    }
                } }
            } }
        }
        (listing.pagination(call))
    };
    Ok(PageContent::new("Groups", main))
}

pub(crate) async fn new(call: &Call) -> Result<PageContent> {
    let main = html! {
        h1 { "New group" }
        form.form method="post" action="new-group" {
            (call.hidden_fields("create"))
            label for="name" { "Name" }
            input id="name" name="name" value=(call.field_value("name", "")) required autofocus maxlength="50" autocomplete="off";
            label for="about" { "Description" }
            input id="about" name="about" value=(call.field_value("about", "")) maxlength="255" autocomplete="off";
            (shared_groups::fields(call, "", &Group::default()))
            (call.button("main", "Create the group"))
        }
    };
    Ok(PageContent::new("New group", main))
}

pub(crate) async fn create(call: &Call) -> Result<FormOutcome> {
    let name = call.form.get("name").to_owned();
    let group = GroupInput {
        description: Some(call.form.get("about").to_owned()),
        shared: Some(call.form.has("shared")),
        sharing: Some(shared_groups::read(call)?),
        ..GroupInput::default()
    };
    call.service()
        .groups
        .create_group(&call.caller(), name.clone(), group)
        .await?;
    Ok(FormOutcome::flash(
        link("group", &[("name", &name)]),
        format!("The group {name} was created. You can add members now."),
    ))
}
