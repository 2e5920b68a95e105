//! The form fields that grant permissions to a delegated or limited administrator, or to an API key.

use std::time::Duration;

use chrono::DateTime;
use hearth_base::clock::{DAY, Timestamp};
use hearth_base::scopes::{Area, Scope};
use hearth_state::permissions::Permissions;
use maud::{Markup, html};

use super::format::day;
use crate::context::call::Call;
use crate::context::errors::{PageError, Result};

/// The largest offset of any time zone from UTC.
const MAX_ZONE_OFFSET: Duration = Duration::from_secs(14 * 3600);

/// The console's labels for the scope areas.
const AREAS: [(Area, &str); Area::ALL.len()] = [
    (Area::Users, "Users"),
    (Area::Groups, "Groups"),
    (Area::Rosters, "Rosters"),
    (Area::Rooms, "Rooms"),
    (Area::PubSub, "PubSub and PEP data, such as bookmarks"),
    (Area::Sessions, "Sessions"),
    (Area::Messages, "Announcements and offline messages"),
    (
        Area::Chat,
        "Presence (read); sending and moderating (write)",
    ),
    (Area::Archive, "The content of all messages"),
    (Area::Logins, "Login tokens, which log in as any user"),
    (Area::Components, "External components"),
    (Area::Federation, "Federation"),
    (Area::Properties, "Settings"),
    (Area::Audit, "Audit log"),
    (Area::Cluster, "Cluster"),
    (Area::Keys, "API keys and permissions"),
    (Area::Backup, "Backups, which contain all data"),
    (Area::Privacy, "Personal data (export and erasure)"),
];

pub(crate) fn scope_list(permissions: &Permissions) -> String {
    if permissions.administrator {
        return "full access".to_owned();
    }

    let scopes = permissions.scopes.iter().map(Scope::to_string);
    scopes.collect::<Vec<_>>().join(", ")
}

/// The role of a user with these permissions.
pub(crate) fn role(permissions: &Permissions) -> &'static str {
    match permissions.administrator {
        true => "limited administrator",
        false => "delegated administrator",
    }
}

/// Describes the scopes and their limits.
pub(crate) fn describe(permissions: &Permissions) -> Markup {
    html! {
        (scope_list(permissions))
        @if let Some(end) = permissions.expires { ", until " (last_day(end)) }
        @if permissions.is_expired(Timestamp::now()) { " (expired)" }
        @if !permissions.addresses.is_empty() { ", only from " (permissions.addresses) }
    }
}

/// The last full day of permissions that expire at `end`.
pub(crate) fn last_day(end: Timestamp) -> Markup {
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
    // An expiry that is left as it is keeps its time of day. Without scopes, it is only a suggestion.
    let saved = current
        .expires
        .filter(|_| current.administrator || !current.scopes.is_empty());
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
        input id="ends" name="ends" type="date" value=(call.field_value("ends", &ends)) aria-describedby="ends-hint" data-instant="ends-at" data-submitted[call.form.has("ends")];
        input type="hidden" name="ends-at" value="" id="ends-at" data-saved=[saved.map(|end| end.0)];
        p.hint id="ends-hint" { "Leave it empty for no expiry. Time zone: " span data-zone { "UTC" } "." }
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
    let expires = parse_expiry(call.form.get("ends"), call.form.get("ends-at"))?;
    Ok(Permissions {
        scopes,
        expires,
        addresses: call.form.get("addresses").trim().to_owned(),
        ..Permissions::default()
    })
}

/// The end of the chosen day: in UTC, or at the `instant` that `console.js` has computed for the
/// viewer's time zone, in Unix milliseconds.
fn parse_expiry(date: &str, instant: &str) -> Result<Option<Timestamp>> {
    if date.is_empty() {
        return Ok(None);
    }
    let begin = DateTime::parse_from_rfc3339(&format!("{date}T00:00:00Z"));
    let invalid = |_| PageError::invalid(format!("“{date}” is not a date of the form 2027-02-28."));
    let begin = Timestamp(begin.map_err(invalid)?.timestamp_millis());
    let end = begin.later(DAY);
    if instant.is_empty() {
        return Ok(Some(end));
    }
    let in_any_zone = begin.earlier(MAX_ZONE_OFFSET).0..=end.later(MAX_ZONE_OFFSET).0;
    match instant.parse::<i64>() {
        Ok(millis) if in_any_zone.contains(&millis) => Ok(Some(Timestamp(millis))),
        _ => Err(PageError::invalid(format!(
            "The time of expiry is not on {date}. Reload the page and try again."
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_day_ends_in_utc_or_at_an_instant_of_that_day() {
        let parsed = |date: &str, instant: &str| parse_expiry(date, instant).ok();
        let at = |millis: i64| Some(Some(Timestamp(millis)));
        assert_eq!(parsed("", "1"), Some(None));
        assert_eq!(parsed("1970-01-02", ""), at(172_800_000));
        assert_eq!(parsed("1970-01-02", "169200000"), at(169_200_000));
        for instant in ["0", "999999999", "soon"] {
            assert_eq!(parsed("1970-01-02", instant), None, "{instant}");
        }
        assert_eq!(parsed("tomorrow", ""), None);
    }
}
