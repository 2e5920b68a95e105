//! The communication rules in plain words, and the answer to "may A reach B?".

use hearth_service::ServiceError;
use hearth_service::communication_rules::{explain, last_members, lost_group};
use hearth_service::explain::Decision;
use hearth_service::names::Field;
use hearth_state::communication_rules::{Action, Changes, Party, Rule};
use hearth_state::{Item, State};
use maud::{Markup, html};

use super::by_name;
use super::rule_form::{self, PAGE, requested_rule};
use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result};
use crate::http::fields::link;
use crate::ui::confirm::Confirmation;
use crate::ui::edit_conflict;
use crate::ui::names::{self, shown};

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    // A list of a thousand rules is large, and none of it is live.
    if call.is_update {
        return Ok(PageContent::new("", Markup::default()));
    }
    let may_change = call.may_send(PAGE, "edit");
    if may_change && matches!(call.query.get("do"), "add" | "edit") {
        return rule_form::show(call);
    }
    let (rules, version) = (
        call.state.communication_rules.list(),
        edit_conflict::version(call, &Item::CommunicationRules),
    );
    let main = html! {
        h1 { "Communication rules" }
        p.lead {
            "Rules decide who may send messages, invitations, contact requests and calls to whom, and whom a user search finds. "
            "The first rule that applies decides. If none applies, contact is allowed. Each rule covers one direction."
        }
        @if may_change { div.tools { a.button.main href=(link(PAGE, &[("do", "add")])) { "New rule" } } }
        @if rules.is_empty() { p.empty { "There are no rules, so all users may contact each other." } } @else {
            div.scroll { table {
                thead { tr { th { "Rule" } th { "State" } @if may_change { th { span.unseen { "Actions" } } } } }
                tbody { @for (index, (id, rule)) in rules.iter().enumerate() { tr {
                    td {
                        (index + 1) ". " (sentence(call, rule))
                        @if !rule.description.is_empty() { br; span.quiet { (rule.description) } }
                    }
                    td { (state(call, rule)) }
                    @if may_change { td { (buttons(call, index, &id.to_string(), rule, &version)) } }
                } } }
            } }
        }
        (check(call))
    };
    Ok(PageContent::new("Communication rules", main))
}

fn sentence(call: &Call, rule: &Rule) -> Markup {
    let is_mutual = rule.from == rule.to && !matches!(rule.to, Party::Anyone | Party::User(_));
    html! {
        @match rule.action {
            Action::Allow => { b.good { "Allow" } }
            Action::Deny => { b.bad { "Do not allow" } }
        }
        " " (party(call, &rule.from)) " to contact "
        @if is_mutual { "each other" } @else { (party(call, &rule.to)) }
    }
}

fn party(call: &Call, party: &Party) -> Markup {
    match party {
        Party::Anyone => html! { "anyone" },
        Party::Guests => html! { "guests" },
        Party::User(jid) => match jid.local_name(call.service().domain()) {
            Some(name) => call.anchor(&link("user", &[("name", name)]), shown(name)),
            None => names::wrapping(&shown(jid)),
        },
        Party::Group(name) => html! { "members of " (by_name::anchor(call, name)) },
        Party::MissingGroup(name) => html! { "members of " s { (&**name) } },
        Party::Domain(domain) => html! { "addresses at " (domain.as_str()) },
    }
}

fn state(call: &Call, rule: &Rule) -> Markup {
    let lost = rule
        .parties()
        .into_iter()
        .find_map(|party| lost_group(&call.state, party));
    let missing = rule.parties().into_iter().find_map(|party| match party {
        Party::MissingGroup(name) => Some(&**name),
        _ => None,
    });
    html! {
        @if let Some(name) = lost.filter(|_| rule.is_enabled) { span.warn { b { "Group lost:" } " " (name) " has left the directory. Restore it there, or edit the rule." } }
        @else if let Some(name) = missing.filter(|_| holds_for_last_members(&call.state, rule)) { span.warn { b { "Group deleted:" } " the rule still holds for the last members of " (name) ". Edit or delete it." } }
        @else if let Some(name) = missing { span.warn { b { "No effect:" } " the group " (name) " is missing. Edit or delete the rule." } }
        @else if rule.is_enabled { "enabled" }
        @else { span.tag { "disabled" } }
    }
}

/// Whether a rule still applies to those who were in its group when that was deleted.
pub(super) fn holds_for_last_members(state: &State, rule: &Rule) -> bool {
    let is_denial = rule.is_enabled && rule.action == Action::Deny;
    is_denial
        && rule
            .parties()
            .into_iter()
            .any(|party| last_members(state, party) > 0)
}

fn buttons(call: &Call, index: usize, id: &str, rule: &Rule, version: &str) -> Markup {
    let (position, reason) = (index + 1, call.viewer.read_only_reason);
    let button = |step: &str, label: &str, is_possible: bool| {
        html! { button name="step" value=(step) aria-label={ (label) ": rule " (position) } disabled[!is_possible || reason.is_some()] title=[reason] { (label) } }
    };
    let content = html! {
        input type="hidden" name="rule" value=(id);
        (edit_conflict::hidden_field(version))
        (button("up", "Up", index > 0))
        (button("down", "Down", position < call.state.communication_rules.list().len()))
        a.button href=(link(PAGE, &[("do", "edit"), ("rule", id)])) aria-label={ "Edit: rule " (position) } { "Edit" }
        @if rule.is_enabled { (button("disable", "Disable", true)) } @else { (button("enable", "Enable", true)) }
        (button("delete", "Delete…", true))
    };
    call.form("row-actions", PAGE, "change", content)
}

fn check(call: &Call) -> Markup {
    let [from, to] = ["from", "to"].map(|name| call.query.get(name).trim());
    html! {
        h2 id="check" { "May A reach B?" }
        form.tools action={ (PAGE) "#check" } {
            input type="text" name="from" value=(from) aria-label="Sender" placeholder="Sender" required autocapitalize="none" spellcheck="false";
            input type="text" name="to" value=(to) aria-label="Recipient" placeholder="Recipient" required autocapitalize="none" spellcheck="false";
            button { "Check" }
        }
        @if !from.is_empty() && !to.is_empty() {
            div id="answer" { @match answer(call, from, to) {
                Ok(forward) => { (forward) @if from != to { (answer(call, to, from).unwrap_or_default()) } }
                Err(reason) => { p.notice.failed { span { (reason) } } }
            } }
        }
        p.quiet { "Enter usernames or JIDs. The settings of rooms apply in addition; a user's page checks those too." }
    }
}

fn answer(call: &Call, from: &str, to: &str) -> std::result::Result<Markup, String> {
    let own = call.service().domain();
    let address = |typed: &str| match typed {
        "guests" => Ok(typed.to_owned()),
        _ => call
            .existing(typed, Field::User)
            .map(|named| named.exact(own))
            .map_err(|error| error.text),
    };

    let found = explain(
        &call.state,
        own,
        &call.caller(),
        &address(from)?,
        &address(to)?,
    );
    let found = found.map_err(|error| match error {
        ServiceError::Invalid(invalid) => format!("This cannot be checked: {invalid}."),
        error => PageError::from(error).text,
    })?;

    let decision = Decision::from(&found);
    let mut rules = call.state.communication_rules.list().iter().enumerate();
    let deciding = rules.find(|(_, (id, _))| Some(*id) == decision.rule);
    Ok(html! {
        p.notice.done[decision.allowed].bad[!decision.allowed] { span {
            b { (from) @if decision.allowed { " may reach " } @else { " may not reach " } (to) ". " }
            @if let Some((index, (_, rule))) = deciding {
                "Rule " (index + 1) " decides: " (sentence(call, rule)) ". " (found.blocking_note().unwrap_or_default())
            } @else { (decision.reason) }
        } }
    })
}

pub(crate) async fn act(call: &Call) -> Result<FormOutcome> {
    match call.form.get("do") {
        _ if call.was_applied() => Ok(FormOutcome::flash(PAGE, "The change was saved.")),
        "add" | "edit" => rule_form::save(call).await,
        "change" => change(call).await,
        _ => Err(PageError::unknown_form()),
    }
}

async fn change(call: &Call) -> Result<FormOutcome> {
    let (index, id, rule) = requested_rule(call, &call.form)?;
    let (rules, mut caller) = (&call.service().communication_rules, call.caller());
    let mut changes = Changes::default();
    let text = match call.form.get("step") {
        step @ ("up" | "down") => {
            caller = edit_conflict::unless_changed(call, Item::CommunicationRules)?;
            changes.index = Some(if step == "up" {
                index.saturating_sub(1)
            } else {
                index + 1
            });
            format!("The rule was moved {step}.")
        }
        step @ ("enable" | "disable") => {
            changes.is_enabled = Some(step == "enable");
            format!("The rule was {step}d.")
        }
        "delete" if call.is_confirmed() => {
            rules.delete(&caller, id).await?;
            return Ok(FormOutcome::flash(PAGE, "The rule was deleted."));
        }
        "delete" => return Ok(confirm_deletion(call, index, rule)),
        _ => return Err(PageError::unknown_form()),
    };
    rules.update(&caller, id, changes).await?;
    Ok(FormOutcome::flash(PAGE, text))
}

fn confirm_deletion(call: &Call, index: usize, rule: &Rule) -> FormOutcome {
    let question = Confirmation {
        title: format!("Delete rule {}", index + 1),
        consequences: html! {
            p { (sentence(call, rule)) "." }
            p { "The rules below it then decide. If none applies, contact is allowed." }
        },
        form: (PAGE, "change"),
        fields: vec![("rule", call.form.get("rule")), ("step", "delete")],
        button: "Delete the rule",
        cancel_url: PAGE.into(),
    };
    question.render(call)
}
