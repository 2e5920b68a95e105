//! The list of client sessions, and closing them.

use std::sync::Arc;

use hearth_base::clock::duration_seconds;
use hearth_base::jid::{Jid, Localpart};
use hearth_service::pagination::FieldType;
use hearth_service::sessions::software::client_software;
use hearth_state::sessions::{Session, Show};
use maud::{Markup, html};
use serde_json::Value;
use uuid::Uuid;

use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result};
use crate::http::fields::link;
use crate::pages::users::credentials::closed_sessions;
use crate::ui::confirm::Confirmation;
use crate::ui::format::{ago, count, number, time};
use crate::ui::listing::{Fields, Listing, Row, search};
use crate::ui::names::{shown, shown_session};

impl Row for &Arc<Session> {
    const FIELDS: Fields = &[
        ("username", FieldType::Text),
        ("resource", FieldType::Text),
        ("software", FieldType::Text),
        ("hostAddress", FieldType::Text),
        ("secure", FieldType::Boolean),
        ("creationDate", FieldType::UnixMillis),
        ("lastActionDate", FieldType::UnixMillis),
    ];

    fn key(&self) -> String {
        self.jid.to_string()
    }

    fn field(&self, call: &Call, name: &str) -> Value {
        match name {
            "username" => Some(self.username()).into(),
            "resource" => self.jid.resource.as_deref().into(),
            "software" => client_software(&call.state, self).into(),
            "hostAddress" => self.address.map(|address| address.to_string()).into(),
            "secure" => self.secure.into(),
            "creationDate" => self.opened.0.into(),
            _ => self.active.0.into(),
        }
    }
}

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let sessions = &call.state.sessions;
    let rows = |after: &str, words| {
        let (filter, after) = (SessionFilter::parse(call, words), Jid::parse(after).ok());
        let sessions = sessions.after(after.as_ref());
        sessions.map(move |session| filter.matches(session).then_some(session))
    };
    let listing = Listing::read(call, "sessions", rows).await;
    let main = html! {
        h1 { (call.value("count", count(sessions.len(), "session", "sessions"))) }
        div.tools {
            (search(call, "sessions", "Name, node:, address:, idle>10m"))
            (listing.new_rows_button())
            @if call.may_open("announce") { a.button.end href="announce" { "Send an announcement…" } }
        }
        @if listing.rows.is_empty() {
            p.empty { (empty_message(call)) }
        } @else {
            (list(call, &listing))
        }
        (listing.pagination(call))
    };
    Ok(PageContent::new("Sessions", main))
}

/// The sessions tab of a user's page.
pub(crate) async fn of_user(call: &Call, name: &Localpart) -> Markup {
    let rows = |after: &str, _| {
        let after = Jid::parse(after).ok();
        let is_after_cursor = move |session: &&Arc<Session>| Some(&session.jid) > after.as_ref();
        call.state
            .sessions
            .of(name)
            .filter(is_after_cursor)
            .map(Some)
    };
    let listing = Listing::read(call, "user", rows).await;
    html! {
        @if listing.rows.is_empty() { p.empty { (shown(name)) " is not connected." } } @else { (list(call, &listing)) }
        (listing.pagination(call))
    }
}

fn empty_message(call: &Call) -> String {
    let xmpp = &call.service().config().xmpp;
    match (call.query.get("find"), xmpp.enabled) {
        ("", true) => "There are no active sessions. XMPP clients connect to port 5222, or with TLS to port 5223, unless the configuration says otherwise.".into(),
        ("", false) => "There are no active sessions. This node does not serve XMPP clients: [xmpp] enabled is false.".into(),
        (text, _) => format!("No session matches “{text}”."),
    }
}

/// The session table, in a form for closing selected sessions if the viewer may do so.
fn list(call: &Call, sessions: &Listing<&Arc<Session>>) -> Markup {
    if !call.may_send("sessions", "end") {
        return table(call, sessions, false);
    }
    let content = html! {
        (table(call, sessions, true))
        div.tools { (call.button("danger", "Close selected sessions…")) }
    };
    call.form("", "sessions", "end", content)
}

/// `is_selectable` adds a checkbox to each row.
fn table(call: &Call, sessions: &Listing<&Arc<Session>>, is_selectable: bool) -> Markup {
    html! {
        div.scroll { table {
            thead { tr {
                @if is_selectable { th.tick-cell { input type="checkbox" data-all aria-label="Select all" hidden; } }
                (sessions.column(call, "", "username", "User")) (sessions.column(call, "less", "resource", "Resource"))
                (sessions.column(call, "", "software", "Client")) th { "Presence" } th { "Node" } (sessions.column(call, "less", "hostAddress", "IP address"))
                (sessions.column(call, "less", "secure", "Encrypted")) (sessions.column(call, "less", "-creationDate", "Connected since"))
                (sessions.column(call, "n", "lastActionDate", "Idle"))
            } }
            tbody { @for session in &sessions.rows { (row(call, session, is_selectable)) } }
        } }
    }
}

fn row(call: &Call, session: &Session, is_selectable: bool) -> Markup {
    let jid = &session.jid;
    let (user, resource) = (
        session.username(),
        jid.resource.as_deref().unwrap_or_default(),
    );
    let id = |what: &str| format!("{what}{}", session.serial);
    let presence = presence(session);
    html! {
        tr id=(call.row(id("s"))) {
            @if is_selectable { td.tick-cell { input type="checkbox" name="session" value=(jid) aria-label={ "Select " (shown_session(&jid.to_string())) }; } }
            td { (call.anchor(&link("user", &[("name", user)]), shown(user))) }
            td.less { (resource) }
            (call.cell(&id("c"), "", client_software(&call.state, session).unwrap_or_default()))
            (call.cell(&id("p"), "", presence))
            td.keep { (call.console.node_name(&call.state, session.node)) }
            (call.cell(&id("a"), "less", session.address.map_or_else(|| "–".into(), |at| at.to_string())))
            (call.cell(&id("e"), "less", if session.secure { "yes" } else { "no" }))
            td.less { (time(session.opened)) }
            (call.cell(&id("i"), "n", ago(session.active)))
        }
    }
}

fn presence(session: &Session) -> Markup {
    let (class, sign, word) = match session.presence.show {
        _ if session.detached.is_some() => ("quiet", "◌", "connection lost"),
        _ if !session.presence.available => ("quiet", "○", "unavailable"),
        Show::Online | Show::Unknown => ("good", "●", "online"),
        Show::Chat => ("good", "●", "free for chat"),
        Show::Away => ("warn", "◐", "away"),
        Show::Xa => ("warn", "◐", "extended away"),
        Show::Dnd => ("warn", "■", "do not disturb"),
    };
    html! {
        span.keep { span class=(class) aria-hidden="true" { (sign) } " " (word) }
        @if let Some(status) = &session.presence.status { " " span.quiet { (status) } }
    }
}

/// A parsed search such as `node:b user:mi idle>1h`.
struct SessionFilter {
    user: String,
    nodes: Option<Vec<Uuid>>,
    address: String,
    /// Matches sessions last active before this time, in Unix milliseconds.
    before: Option<i64>,
}

impl SessionFilter {
    fn parse(call: &Call, text: &str) -> Self {
        let mut filter = Self {
            user: String::new(),
            nodes: None,
            address: String::new(),
            before: None,
        };
        for word in text.split_whitespace() {
            if let Some(node) = word.strip_prefix("node:") {
                let nodes = call.state.nodes.iter();
                let named = nodes.filter(|member| member.host.starts_with(node));
                filter.nodes = Some(named.map(|member| member.node).collect());
            } else if let Some(address) = word.strip_prefix("address:") {
                address.clone_into(&mut filter.address);
            } else if let Some(time) = word.strip_prefix("idle>") {
                let now = hearth_base::clock::Timestamp::now().0;
                filter.before = millis(time).map(|idle| now - idle);
            } else {
                let name = word.strip_prefix("user:").unwrap_or(word);
                let name = name.split('@').next().unwrap_or_default();
                if !filter.user.is_empty() {
                    filter.user.push(' ');
                }
                filter.user.push_str(&name.to_lowercase());
            }
        }
        filter
    }

    fn matches(&self, session: &Session) -> bool {
        let address = || {
            session
                .address
                .is_some_and(|at| at.to_string().starts_with(&self.address))
        };
        self.nodes
            .as_ref()
            .is_none_or(|nodes| nodes.contains(&session.node))
            && (self.address.is_empty() || address())
            && self.before.is_none_or(|before| session.active.0 < before)
            && {
                let name = session.username();
                name.starts_with(&self.user)
                    || (name.contains('\\') && shown(name).starts_with(&self.user))
            }
    }
}

/// Parses `90s`, `10m`, `2h` or `1d`. The default unit is minutes.
fn millis(text: &str) -> Option<i64> {
    let minutes = || duration_seconds(&format!("{}m", text.strip_suffix("min").unwrap_or(text)));
    Some(duration_seconds(text).or_else(minutes)? * 1000)
}

pub(crate) async fn act(call: &Call) -> Result<FormOutcome> {
    let selected: Vec<&str> = call.form.all("session").collect();
    match call.form.get("do") {
        "end" if selected.is_empty() => Err(PageError::invalid("No sessions are selected.")),
        "end" if selected.len() > 1 && !call.is_confirmed() => Ok(confirm_close(call, &selected)),
        "end" => close(call, &selected).await,
        "end-all" => {
            let name = call.form.get("name");
            let user = Localpart::parse(name).map_err(|_| PageError::not_found("user", name))?;
            let sessions = &call.service().sessions;
            let states = call
                .change(async |caller| sessions.kick_user(caller, user.clone()).await)
                .await?;

            let page = link("user", &[("name", name)]);
            Ok(match closed_sessions(&states, &user) {
                0 => call.unchanged(page, &format!("{} has no session", shown(name))),
                _ => FormOutcome::flash(
                    page,
                    format!("All sessions of {} were closed.", shown(name)),
                ),
            })
        }
        _ => Err(PageError::unknown_form()),
    }
}

fn confirm_close(call: &Call, selected: &[&str]) -> FormOutcome {
    let question = Confirmation {
        title: format!("Close {} sessions", number(selected.len() as u64)),
        consequences: html! {
            p { "The clients receive a not-authorized stream error. Most reconnect immediately." }
            ul { @for jid in selected { li { (shown_session(jid)) } } }
        },
        form: ("sessions", "end"),
        fields: selected.iter().map(|jid| ("session", *jid)).collect(),
        button: "Close the sessions",
        cancel_url: "sessions".into(),
    };
    question.render(call)
}

async fn close(call: &Call, selected: &[&str]) -> Result<FormOutcome> {
    let caller = call.caller();
    for (n, jid) in selected.iter().enumerate() {
        let jid = Jid::parse(jid).map_err(|_| PageError::not_found("session", jid))?;
        call.service()
            .sessions
            .kick_session(&caller.nth(n), jid)
            .await?;
    }
    let text = match selected {
        [one] => format!("The session {} was closed.", shown_session(one)),
        more => format!("{} sessions were closed.", more.len()),
    };
    Ok(FormOutcome::flash("sessions", text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn idle_times_have_units() {
        let minute = 60_000;
        for (text, millis_) in [
            ("90s", Some(90_000)),
            ("10m", Some(10 * minute)),
            ("10", Some(10 * minute)),
            ("2h", Some(120 * minute)),
            ("x", None),
            ("", None),
        ] {
            assert_eq!(millis(text), millis_, "{text}");
        }
    }
}
