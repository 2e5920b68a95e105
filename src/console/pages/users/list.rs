//! The user list and the form for a new user.

use std::sync::Arc;

use hearth_base::jid::Localpart;
use hearth_base::scopes::Area;
use hearth_base::secrets::Secret;
use hearth_service::explain::lock_reason;
use hearth_service::pagination::FieldType;
use hearth_service::users::Account;
use hearth_service::users::lookup::SearchTerms;
use hearth_state::users::User;
use maud::{Markup, html};
use serde_json::{Value, json};

use super::bulk;
pub(crate) use super::bulk::act;
use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result};
use crate::http::fields::link;
use crate::pages::groups::by_name;
use crate::ui::format::{count, id, time};
use crate::ui::ldap_managed;
use crate::ui::listing::{Fields, Listing, Row, search};
use crate::ui::names::{self, shown};
use crate::ui::permission_form::role;

/// Sorts after every real time. Unlike the clock, it is the same for all pages of a list.
const ONLINE_NOW: i64 = 253_402_300_799_000;

impl Row for (&Localpart, &Arc<User>) {
    const FIELDS: Fields = &[
        ("username", FieldType::Text),
        ("name", FieldType::Text),
        ("email", FieldType::Text),
        ("creationDate", FieldType::UnixMillis),
        ("lastOnline", FieldType::UnixMillis),
        ("locked", FieldType::Boolean),
        ("properties", FieldType::Properties),
    ];

    fn key(&self) -> String {
        self.0.to_string()
    }

    fn field(&self, call: &Call, name: &str) -> Value {
        let (username, user) = self;
        match name {
            "username" => username.as_str().into(),
            "name" => user.name.as_deref().unwrap_or_default().into(),
            "email" => user.email.as_deref().unwrap_or_default().into(),
            "creationDate" => user.created.0.into(),
            "lastOnline" if is_shown_online(call, username) => ONLINE_NOW.into(),
            "lastOnline" => call
                .state
                .sessions
                .last_seen(username)
                .map_or(0, |at| at.0)
                .into(),
            "locked" => call.state.lockouts.contains(username).into(),
            _ => {
                let pairs = user.properties.iter();
                let pairs = pairs.map(|(key, value)| json!({ "key": key, "value": value }));
                pairs.collect()
            }
        }
    }
}

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let users = &call.state.users;
    let find = call.query.get("find");

    let typed_group = call
        .query
        .optional("in")
        .filter(|_| call.may_read(Area::Groups));
    let group = typed_group.map(|typed| call.existing_group(typed));
    let is_in_group = |name: &Localpart| match &group {
        Some(Ok(group)) => call
            .state
            .groups
            .get(group)
            .is_some_and(|group| group.role(&call.service().jid(name)).is_some()),
        Some(Err(_)) => false,
        None => true,
    };

    let rows = |after: &str, words| {
        let words = SearchTerms::new(words);
        let users = users.with_prefix("", after);
        users.map(move |(name, user)| {
            (is_in_group(name) && names::matches(&words, name, user)).then_some((name, user))
        })
    };
    let listing = Listing::read(call, "users", rows).await;

    let main = html! {
        h1 { (call.value("count", count(users.len(), "user", "users"))) }
        div.tools {
            (search(call, "users", "Username, name or email"))
            @if call.may_read(Area::Groups) { (group_filter(call)) }
            (listing.new_rows_button())
            @if call.may_open("new-user") {
                a.button.end href="user-list" { "Import from CSV" }
                a.button.main href="new-user" { "New user" }
            }
        }
        @if listing.rows.is_empty() {
            p.empty { @match &group {
                Some(Err(error)) => (error.text),
                Some(Ok(group)) => { "No user in the group " (group) " matches." }
                None => { "No user matches “" (find) "”." }
            } }
        } @else if bulk::is_offered(call) {
            (bulk::form(call, table(call, &listing, true)))
        } @else {
            (table(call, &listing, false))
        }
        (listing.pagination(call))
    };
    Ok(PageContent::new("Users", main))
}

fn group_filter(call: &Call) -> Markup {
    html! {
        form.narrow action="users" {
            @for name in ["find", "sort"] { @if let Some(value) = call.query.optional(name) { input type="hidden" name=(name) value=(value); } }
            input type="text" name="in" value=(call.query.get("in")) list=(by_name::SUGGESTIONS) aria-label="Only members of this group" placeholder="In group" autocomplete="off";
            button { "Filter" }
        }
        (by_name::suggestions(call))
    }
}

fn table(call: &Call, users: &Listing<(&Localpart, &Arc<User>)>, is_selectable: bool) -> Markup {
    html! {
        div.scroll { table {
            thead { tr {
                @if is_selectable { th.tick-cell { input type="checkbox" data-all aria-label="Select all" hidden; } }
                (users.column(call, "", "username", "Username")) (users.column(call, "", "name", "Full name"))
                (users.column(call, "less", "email", "Email")) th { "State" }
                (users.column(call, "", "-lastOnline", "Last online")) (users.column(call, "less", "-creationDate", "Created"))
            } }
            tbody { @for (name, user) in &users.rows {
                tr id=(call.row(id("user", name))) {
                    @if is_selectable { (bulk::checkbox(call, name)) }
                    td.username { a href=(link("user", &[("name", name)])) { b { (shown(name)) } } }
                    (call.cell(&id("name", name), "", user.name.as_deref().unwrap_or_default()))
                    (call.cell(&id("mail", name), "less", user.email.as_deref().unwrap_or_default()))
                    (call.cell(&id("state", name), "", state(call, name)))
                    (call.cell(&id("seen", name), "", last_online(call, name)))
                    td.less { (time(user.created)) }
                }
            } }
        } }
    }
}

fn is_shown_online(call: &Call, name: &Localpart) -> bool {
    call.may_read(Area::Sessions) && call.state.sessions.of(name).next().is_some()
}

pub(super) fn last_online(call: &Call, name: &Localpart) -> Markup {
    match call.state.sessions.last_seen(name) {
        _ if is_shown_online(call, name) => html! { "now" },
        Some(at) => time(at),
        None => html! { span.quiet.keep { "no record" } },
    }
}

/// A user's status labels: online, locked, from the directory, administrator or delegated
/// administrator.
pub(crate) fn state(call: &Call, name: &Localpart) -> Markup {
    let sessions = call.state.sessions.of(name).count();
    let is_admin = call
        .state
        .properties
        .is_admin(name, call.service().domain());
    let user = call.state.users.get(name);
    html! {
        @if call.state.lockouts.contains(name) {
            span.keep { span.bad aria-hidden="true" { "■" } " locked" }
            " " span.quiet { "(" (lock_reason(&call.state, name)) ")" }
        } @else if !call.may_read(Area::Sessions) {
        } @else if sessions > 0 {
            span.keep { span.good aria-hidden="true" { "●" } " online" }
            @if sessions > 1 { " " span.quiet { (sessions) " sessions" } }
        } @else {
            span.quiet.keep { span aria-hidden="true" { "○" } " offline" }
        }
        @if ldap_managed::user(call, name).is_some() { " " span.tag { "directory" } }
        @if is_admin { " " span.tag { "administrator" } }
        @if let Some(permissions) = user.and_then(|user| user.permissions.as_deref()) { " " span.tag { (role(permissions)) } }
    }
}

/// The minimum length of a new password, if one is configured.
pub(crate) fn min_password_length(call: &Call) -> Option<usize> {
    Some(call.service().auth.min_password_length()).filter(|min_length| *min_length > 1)
}

pub(crate) async fn new(call: &Call) -> Result<PageContent> {
    let min_length = min_password_length(call);
    let main = html! {
        h1 { "New user" }
        form.form method="post" action="new-user" {
            (call.hidden_fields("create"))
            label for="username" { "Username" }
            input id="username" name="username" value=(call.field_value("username", "")) required autofocus maxlength="64" autocomplete="off" autocapitalize="none" spellcheck="false" aria-describedby="username-hint";
            p.hint id="username-hint" { "The JID will be username@" (call.service().domain()) "." }
            label for="password" { "Password" }
            input id="password" name="password" type="password" required autocomplete="new-password" aria-describedby=[min_length.map(|_| "password-hint")];
            @if let Some(min_length) = min_length { p.hint id="password-hint" { "Minimum length: " (min_length) " characters." } }
            label for="name" { "Full name" }
            input id="name" name="name" value=(call.field_value("name", "")) maxlength="100" autocomplete="off";
            label for="email" { "Email" }
            input id="email" name="email" inputmode="email" autocapitalize="none" value=(call.field_value("email", "")) maxlength="100" autocomplete="off";
            (call.button("main", "Create the user"))
        }
    };
    Ok(PageContent::new("New user", main))
}

pub(crate) async fn create(call: &Call) -> Result<FormOutcome> {
    let name = names::username(&call.state, call.form.get("username"));
    let text = |name: &str| Some(call.form.get(name).to_owned());
    let account = Account {
        username: Some(name.clone()),
        password: Some(Secret::new(call.form.get("password"))),
        name: text("name"),
        email: text("email"),
        properties: None,
    };
    call.service()
        .users
        .create_users(&call.caller(), vec![account])
        .await?;
    let name = Localpart::parse(&name).map_err(|_| PageError::not_found("user", &name))?;
    Ok(FormOutcome::flash(
        link("user", &[("name", &name)]),
        format!("The user {} was created.", shown(&name)),
    ))
}
