//! Permission forms for delegated administrators and API keys, and the permissions tab of a user.

use std::sync::Arc;
use std::time::Duration;

use chrono::DateTime;
use hearth_base::clock::Timestamp;
use hearth_base::jid::Localpart;
use hearth_base::scopes::{Area, Scope};
use hearth_service::auth::credentials::is_admin;
use hearth_state::permissions::Rights;
use hearth_state::users::User;
use maud::{Markup, html};

use super::Done;
use super::user::not_yourself;
use crate::server::fields::link;
use crate::server::request::Call;
use crate::ui::errors::{Fault, Result};
use crate::ui::format::day;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// The console's labels for the scope areas.
const AREAS: [(Area, &str); Area::ALL.len()] = [
    (Area::Users, "Users"),
    (Area::Groups, "Groups"),
    (Area::Rosters, "Rosters"),
    (Area::Rooms, "Rooms"),
    (Area::PubSub, "PubSub and PEP data, such as bookmarks"),
    (Area::Sessions, "Sessions"),
    (Area::Messages, "Messages and announcements"),
    (Area::Properties, "Settings"),
    (Area::Audit, "Audit log"),
    (Area::Cluster, "Cluster"),
    (Area::Keys, "API keys and permissions"),
    (Area::Backup, "Backups, which contain all secrets"),
    (Area::Privacy, "Personal data (export and erasure)"),
];

/// Whether the viewer can change this account. Nobody can change an account that has permissions
/// they lack.
pub fn may_change(call: &Call, name: &Localpart, user: &User) -> bool {
    let covers = |own: &Arc<Rights>| {
        let theirs = user.rights.as_deref();
        !is_admin(&call.state, &call.service().jid(name))
            && theirs.is_none_or(|theirs| own.cover(theirs))
    };
    call.viewer.who.rights.as_ref().is_none_or(covers)
}

/// The permissions tab of a user's page.
pub fn of_user(call: &Call, name: &Localpart, user: &User) -> Markup {
    let about = [("name", name.as_str()), ("tab", "rights")];
    let entrust = html! {
        input type="hidden" name="name" value=(name);
        input type="hidden" name="tab" value="rights";
        (fields(call, user.rights.as_deref().unwrap_or(&Rights::default())))
        (call.button("main", "Save"))
    };
    html! {
        @if is_admin(&call.state, &call.service().jid(name)) {
            p { (name) " is an administrator and may change everything." }
            @if let Some(group) = call.state.properties.admin_group_of(&call.service().jid(name)) {
                p { "To revoke that, remove " (name) " from the group " (call.anchor(&link("group", &[("name", group)]), group)) "." }
            } @else {
                (call.act("user", "dismiss", &about, "Revoke administrator access"))
            }
        } @else {
            @match &user.rights {
                Some(rights) => p { (name) " is a delegated administrator: " (described(rights)) "." },
                None => p { (name) " has no administrative permissions." },
            }
            div.tools {
                (call.act("user", "appoint", &about, "Make administrator"))
                @if user.rights.is_some() && may_change(call, name, user) { (call.act("user", "release", &about, "Revoke permissions")) }
            }
            @if may_change(call, name, user) && call.may_send("user", "entrust") {
                h2 { "Delegated administrator" }
                p { "A delegated administrator logs in to this console and the API with their own password, and has only the permissions selected here." }
                (call.form("form", "user", "entrust", entrust))
            }
        }
    }
}

/// Describes the scopes and their expiry.
pub fn described(rights: &Rights) -> String {
    let scopes = rights.scopes.iter().map(Scope::to_string);
    let scopes = scopes.collect::<Vec<_>>().join(", ");
    let until = rights.expires.map(last_day);
    until.map_or_else(
        || scopes.clone(),
        |until| format!("{scopes}, until {until}"),
    )
}

/// The last full day of permissions that expire at `end`.
pub fn last_day(end: Timestamp) -> String {
    day(end.earlier(Duration::from_millis(1)))
}

/// That day as the value of a date input: `2027-02-28`.
fn date(end: Timestamp) -> String {
    let last = end.earlier(Duration::from_millis(1)).to_stamp();
    last.split('T').next().unwrap_or_default().to_owned()
}

/// The fields of a form that grants permissions. Only scopes that the viewer has are offered.
pub fn fields(call: &Call, now: &Rights) -> Markup {
    let sent: Vec<&str> = call.form.all("scope").collect();
    let is_chosen = |scope: Scope| match sent.is_empty() {
        true => now.scopes.contains(&scope),
        false => sent.contains(&scope.to_string().as_str()),
    };
    let ends = now.expires.map(date).unwrap_or_default();
    let choice = |area: Area, writes: bool, label: &str| {
        let scope = Scope { area, writes };
        html! {
            @if call.viewer.who.has(scope) {
                option value=(scope) selected[is_chosen(scope)] { (label) }
            }
        }
    };
    html! {
        fieldset.rights {
            legend { "Permissions" }
            @for (area, label) in AREAS.iter().filter(|(area, _)| call.may_read(*area)) {
                @let id = format!("scope-{area:?}");
                div {
                    label for=(id) { (label) }
                    select id=(id) name="scope" {
                        option value="" { "no access" }
                        (choice(*area, false, "read"))
                        @if area.is_writable() { (choice(*area, true, "read and write")) }
                    }
                }
            }
        }
        label for="ends" { "Valid through" }
        input id="ends" name="ends" type="date" value=(call.filled("ends", &ends)) aria-describedby="ends-hint";
        p.hint id="ends-hint" { "Leave it empty for no expiry. Dates are in UTC." }
        label for="addresses" { "Allowed IP addresses" }
        input id="addresses" name="addresses" value=(call.filled("addresses", &now.addresses)) autocomplete="off" spellcheck="false" aria-describedby="addresses-hint";
        p.hint id="addresses-hint" { "For example 10.0.0.0/8. Leave it empty to allow all." }
    }
}

/// Parses the permissions of a submitted form.
pub fn filled(call: &Call) -> Result<Rights> {
    let scope = |text: &str| {
        let scope = text.parse::<Scope>();
        scope.map_err(|()| Fault::wrong(format!("“{text}” is not a valid scope.")))
    };
    let scopes = call.form.all("scope").filter(|text| !text.is_empty());
    let scopes = scopes.map(scope).collect::<Result<_>>()?;
    let expires = match call.form.get("ends") {
        "" => None,
        text => {
            let begin = DateTime::parse_from_rfc3339(&format!("{text}T00:00:00Z"));
            let wrong = |_| Fault::wrong(format!("“{text}” is not a date of the form 2027-02-28."));
            let begin = begin.map_err(wrong)?.timestamp_millis();
            Some(Timestamp(begin).later(DAY))
        }
    };
    Ok(Rights {
        scopes,
        expires,
        addresses: call.form.get("addresses").trim().to_owned(),
        rate: None,
    })
}

/// Grants or revokes a user's permissions.
pub async fn act(call: &Call, name: &Localpart) -> Result<Done> {
    let about = [("name", name.as_str()), ("tab", "rights")];
    let (page, service, caller) = (link("user", &about), call.service(), call.caller());
    match call.form.get("do") {
        "appoint" => {
            service.appoint(&caller, name, true).await?;
            let text = format!("{name} is an administrator and may change everything.");
            Ok(Done::said(page, text).or_undo("Undo", "user", "dismiss", &about))
        }
        "dismiss" => {
            not_yourself(call, name, "revoke the permissions of")?;
            service.appoint(&caller, name, false).await?;
            let text = format!("{name} is no longer an administrator.");
            Ok(Done::said(page, text).or_undo("Undo", "user", "appoint", &about))
        }
        "release" => {
            not_yourself(call, name, "revoke the permissions of")?;
            service.entrust(&caller, name, None).await?;
            Ok(Done::said(
                page,
                format!("{name} is no longer a delegated administrator."),
            ))
        }
        _ => {
            let rights = filled(call)?;
            let text = format!(
                "{name} is a delegated administrator: {}.",
                described(&rights)
            );
            service.entrust(&caller, name, Some(rights)).await?;
            Ok(Done::said(page, text))
        }
    }
}
