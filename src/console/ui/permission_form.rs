//! The form fields that grant permissions to a delegated administrator or an API key.

use std::time::Duration;

use chrono::DateTime;
use hearth_base::clock::{DAY, Timestamp};
use hearth_base::scopes::{Area, Scope};
use hearth_state::permissions::Permissions;
use maud::{Markup, html};

use super::format::day;
use crate::context::call::Call;
use crate::context::errors::{PageError, Result};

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

/// Describes the scopes and their expiry.
pub(crate) fn describe(permissions: &Permissions) -> String {
    let scopes = permissions.scopes.iter().map(Scope::to_string);
    let scopes = scopes.collect::<Vec<_>>().join(", ");
    let until = permissions.expires.map(last_day);
    until.map_or_else(
        || scopes.clone(),
        |until| format!("{scopes}, until {until}"),
    )
}

/// The last full day of permissions that expire at `end`.
pub(crate) fn last_day(end: Timestamp) -> String {
    day(end.earlier(Duration::from_millis(1)))
}

/// That day as the value of a date input: `2027-02-28`.
fn date(end: Timestamp) -> String {
    let last = end.earlier(Duration::from_millis(1)).to_stamp();
    last.split('T').next().unwrap_or_default().to_owned()
}

/// The fields of a form that grants permissions. Only scopes that the viewer has are offered.
pub(crate) fn fields(call: &Call, current: &Permissions) -> Markup {
    let sent: Vec<&str> = call.form.all("scope").collect();
    let is_chosen = |scope: Scope| match sent.is_empty() {
        true => current.scopes.contains(&scope),
        false => sent.contains(&scope.to_string().as_str()),
    };
    let ends = current.expires.map(date).unwrap_or_default();
    let choice = |area: Area, writes: bool, label: &str| {
        let scope = Scope { area, writes };
        html! {
            @if call.viewer.operator.has_scope(scope) {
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
        label for="ends" { "Valid until" }
        input id="ends" name="ends" type="date" value=(call.field_value("ends", &ends)) aria-describedby="ends-hint";
        p.hint id="ends-hint" { "Leave it empty for no expiry. Dates are in UTC." }
        label for="addresses" { "Allowed IP addresses" }
        input id="addresses" name="addresses" value=(call.field_value("addresses", &current.addresses)) autocomplete="off" spellcheck="false" aria-describedby="addresses-hint";
        p.hint id="addresses-hint" { "For example 10.0.0.0/8. Leave it empty to allow all." }
    }
}

/// Parses the permissions of a submitted form.
pub(crate) fn parse_form(call: &Call) -> Result<Permissions> {
    let scope = |text: &str| {
        let scope = text.parse::<Scope>();
        scope.map_err(|()| PageError::invalid(format!("“{text}” is not a valid scope.")))
    };
    let scopes = call.form.all("scope").filter(|text| !text.is_empty());
    let scopes = scopes.map(scope).collect::<Result<_>>()?;
    let expires = match call.form.get("ends") {
        "" => None,
        text => {
            let begin = DateTime::parse_from_rfc3339(&format!("{text}T00:00:00Z"));
            let invalid =
                |_| PageError::invalid(format!("“{text}” is not a date of the form 2027-02-28."));
            let begin = begin.map_err(invalid)?.timestamp_millis();
            Some(Timestamp(begin).later(DAY))
        }
    };
    Ok(Permissions {
        scopes,
        expires,
        addresses: call.form.get("addresses").trim().to_owned(),
        rate: None,
    })
}
