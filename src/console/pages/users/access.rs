//! What a user can do, and why: the login, rooms and contacts, as the code that decides them explains it.

use hearth_base::clock::{DAY, Timestamp};
use hearth_base::jid::Localpart;
use hearth_base::scopes::Area;
use hearth_service::audit::{EntryKind, Search, Topic};
use hearth_service::explain::{Cause, Decision, Question, UserExplanation};
use hearth_service::names::Field;
use hearth_service::shared_bookmarks::parse_room;
use hearth_state::audit::Entry;
use maud::{Markup, html};

use crate::context::call::Call;
use crate::context::errors::{PageError, Result};
use crate::pages::audit;
use crate::ui::format::{count, time};
use crate::ui::names::shown;

/// How many failed logins are listed, and of how many days.
const FAILURES_SHOWN: usize = 5;
const FAILURE_DAYS: u32 = 7;

/// It asks every node and searches the audit log, so live updates skip it.
pub(super) async fn panel(call: &Call, name: &Localpart) -> Markup {
    if call.is_update {
        return Markup::default();
    }

    let (question, problem) = match question(call) {
        Ok(question) => (question, None),
        Err(error) => (Question::default(), Some(error.text)),
    };
    let explained = call
        .service()
        .explain
        .user(&call.caller(), &call.state, name, question)
        .await;

    html! {
        section.panel id="access" {
            h2 { "Access" }
            @match explained {
                Ok(explained) => (answers(call, name, &explained)),
                Err(error) => p.notice.failed { "This cannot be checked now: " (error) "." },
            }
            @if let Some(problem) = problem { p.notice.failed { (problem) } }
            @if call.may_read(Area::Groups) { (check_form(call, name)) }
            @if call.may_read(Area::Audit) { (failed_logins(call, name).await) }
        }
    }
}

/// The answers name groups and rules.
fn question(call: &Call) -> Result<Question> {
    let own = call.service().domain();
    let asked = |input: &str| {
        call.query
            .optional(input)
            .filter(|_| call.may_read(Area::Groups))
            .map(str::trim)
    };
    let mut question = Question::default();

    if let Some(typed) = asked("join").filter(|_| call.may_read(Area::Rooms)) {
        let address = parse_room(typed, own)
            .or_else(|_| parse_room(&hearth_base::escape::escape_node(typed), own));
        question.room = Some(
            address
                .map_err(|_| PageError::invalid(format!("“{typed}” is not a valid room name.")))?,
        );
    }
    if let Some(typed) = asked("reach") {
        question.to = call.existing(typed, Field::Address)?.jid(own);
    }
    Ok(question)
}

fn answers(call: &Call, name: &Localpart, explained: &UserExplanation) -> Markup {
    let user = shown(name);
    let answer = |action: String, decision: &Decision| {
        html! {
            p.notice.done[decision.allowed].bad[!decision.allowed] { span {
                b { (user) @if decision.allowed { " can " } @else { " cannot " } (action) ". " } (decision.reason)
            } }
        }
    };

    html! {
        @if explained.login.cause == Cause::Throttle {
            p.notice.bad { span { b { (user) " may be unable to log in. " } (explained.login.reason) } }
        } @else {
            (answer("log in".into(), &explained.login))
        }
        @if explained.failed_logins > 0 {
            p { "The throttle currently counts " (count(explained.failed_logins as usize, "failed login", "failed logins")) " with this name." }
        }
        @if let Some(decision) = &explained.room { (answer(format!("join {}", call.query.get("join").trim()), decision)) }
        @if let Some(decision) = &explained.contact { (answer(format!("reach {}", call.query.get("reach").trim()), decision)) }
    }
}

fn check_form(call: &Call, name: &Localpart) -> Markup {
    html! {
        form.tools.narrow action="user#access" {
            input type="hidden" name="name" value=(name);
            @if call.may_read(Area::Rooms) {
                input type="text" name="join" value=(call.query.get("join")) aria-label="Room to join" placeholder="Room to join" autocapitalize="none" spellcheck="false";
            }
            input type="text" name="reach" value=(call.query.get("reach")) aria-label="User to reach" placeholder="User to reach" autocapitalize="none" spellcheck="false";
            button { "Check" }
        }
    }
}

async fn failed_logins(call: &Call, name: &Localpart) -> Markup {
    let wanted = Search {
        about: Vec::from_iter(Topic::account(&call.state, name)),
        kind: EntryKind::FailedLogin,
        from: Some(Timestamp::now().earlier(DAY * FAILURE_DAYS).0),
        ..Search::default()
    };
    let found = call
        .service()
        .audit
        .search(&call.state, wanted, FAILURES_SHOWN)
        .await;

    html! {
        @match found {
            Ok((entries, _)) if entries.is_empty() => p.quiet { "The audit log has no recent login failure." },
            Ok((entries, _)) => {
                p { b { "Recent failed logins" } }
                ul { @for entry in &entries { li { (failure(entry)) } } }
            },
            Err(error) => p.quiet { "The audit log cannot be read: " (error) "." },
        }
    }
}

fn failure(entry: &Entry) -> Markup {
    let details = entry.text.details.as_deref().unwrap_or_default();
    let origin = details.lines().last().unwrap_or_default();
    html! { (time(entry.at)) " " (origin) (audit::changes(entry)) }
}
