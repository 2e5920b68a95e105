//! The form that adds or edits a communication rule.

use hearth_service::communication_rules::{
    MAX_DESCRIPTION_CHARS, action_name, describe, parse_action, parse_party, party_name,
};
use hearth_service::names::Field;
use hearth_state::Item;
use hearth_state::communication_rules::{Changes, Party, Rule};
use maud::{Markup, html};

use super::by_name;
use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result};
use crate::http::fields::Fields;
use crate::ui::edit_conflict;
use crate::ui::format::count;

pub(super) const PAGE: &str = "rules";
/// The kinds of [`party_name`], with their titles.
const KINDS: [(&str, &str); 5] = [
    ("group", "Members of a group"),
    ("user", "One user or JID"),
    ("domain", "Addresses at a domain"),
    ("guests", "Guests"),
    ("anyone", "Anyone"),
];

/// The rule that a query or a form names, with its index and its id.
pub(super) fn requested_rule<'c>(
    call: &'c Call,
    fields: &Fields,
) -> Result<(usize, u64, &'c Rule)> {
    let text = fields.get("rule");
    let mut rules = call.state.communication_rules.list().iter().enumerate();
    let found = rules.find(|(_, (id, _))| text.parse::<u64>() == Ok(*id));
    let (index, (id, rule)) =
        found.ok_or_else(|| PageError::not_found("rule with the id", text))?;
    Ok((index, *id, &**rule))
}

pub(super) fn show(call: &Call) -> Result<PageContent> {
    let (mode, len) = (
        call.query.get("do"),
        call.state.communication_rules.list().len(),
    );
    let (title, position, rule) = match mode {
        "add" => ("New rule", len + 1, None),
        _ => requested_rule(call, &call.query)
            .map(|(index, _, rule)| ("Edit the rule", index + 1, Some(rule)))?,
    };
    let action = call.field_value(
        "action",
        rule.map_or("deny", |rule| action_name(rule.action)),
    );
    let is_enabled = match call.form.has("action") {
        true => call.form.has("enabled"),
        false => rule.is_none_or(|rule| rule.is_enabled),
    };
    let current = match rule {
        Some(rule) => format!(
            "{}, at position {position}, with the description “{}”",
            describe(rule, call.service().domain()),
            rule.description
        ),
        None => count(len, "rule", "rules"),
    };
    let content = html! {
        input type="hidden" name="rule" value=(call.query.get("rule"));
        (edit_conflict::version_field(call, &Item::CommunicationRules, current))
        label for="action" { "Action" }
        select id="action" name="action" {
            @for (value, title) in [("deny", "Deny contact"), ("allow", "Allow contact")] { option value=(value) selected[value == action] { (title) } }
        }
        (party_fields(call, "from", "Sender", rule.map(|rule| &rule.from)))
        (party_fields(call, "to", "Recipient", rule.map(|rule| &rule.to)))
        p.hint id="name-hint" { "Leave the name empty for guests and for anyone. A rule applies to a room only if the recipient is the room's JID or its domain." }
        (by_name::suggestions(call))
        label for="description" { "Description (optional)" }
        input id="description" name="description" value=(call.field_value("description", rule.map_or("", |rule| rule.description.as_str()))) maxlength=(MAX_DESCRIPTION_CHARS) autocomplete="off";
        label for="position" { "Position" }
        input id="position" name="position" type="number" min="1" max=(len.max(position)) value=(call.field_value("position", &position.to_string())) required aria-describedby="position-hint";
        p.hint id="position-hint" { "Rule 1 is tried first. Put an exception before the general rule." }
        label.tick { input type="checkbox" name="enabled" checked[is_enabled]; "Enabled" }
        (call.button("main", "Save")) " " a.button href=(PAGE) { "Cancel" }
    };
    Ok(PageContent::new(
        title,
        html! { h1 { (title) } (call.form("form", PAGE, mode, content)) },
    ))
}

fn party_fields(call: &Call, side: &str, label: &str, party: Option<&Party>) -> Markup {
    let stored = party.map(|party| party_name(party, call.service().domain()));
    let stored = stored.as_deref().unwrap_or("group");
    let (kind, name) = stored.split_once(':').unwrap_or((stored, ""));
    let (kind_field, name_field) = (format!("{side}-kind"), format!("{side}-name"));
    let is_missing = matches!(party, Some(Party::MissingGroup(_)));
    let kind = call.field_value(&kind_field, if is_missing { "group" } else { kind });
    html! {
        div.pair {
            div {
                label for=(kind_field) { (label) }
                select id=(kind_field) name=(kind_field) { @for (value, title) in KINDS { option value=(value) selected[value == kind] { (title) } } }
            }
            div {
                label for=(name_field) { "Name" span.unseen { " (" (label) ")" } }
                input id=(name_field) name=(name_field) value=(call.field_value(&name_field, name)) list=(by_name::SUGGESTIONS) autocomplete="off" autocapitalize="none" spellcheck="false" aria-describedby="name-hint";
            }
        }
        @if is_missing { p.warn { "The group " (name) " is missing. Choose an existing group." } }
    }
}

fn submitted_party(call: &Call, side: &str, label: &str) -> Result<Party> {
    let [kind, typed] = ["kind", "name"].map(|part| call.form.get(&format!("{side}-{part}")));
    let invalid = |advice: String| {
        Err(PageError::invalid(format!(
            "Nothing was changed: {advice}."
        )))
    };
    let text = match (kind, typed.trim()) {
        ("anyone" | "guests", "") => kind.to_owned(),
        ("anyone" | "guests", _) => {
            return invalid(format!(
                "the {label} “{kind}” takes no name; clear the name"
            ));
        }
        (_, "") => return invalid(format!("enter the name of the {label}")),
        ("group", _) => format!("group:{}", call.existing_group(typed)?),
        ("user", name) => format!(
            "user:{}",
            call.existing(name, Field::User)?
                .exact(call.service().domain())
        ),
        (_, name) => format!("{kind}:{name}"),
    };
    Ok(parse_party(&text, call.service().domain())?)
}

pub(super) async fn save(call: &Call) -> Result<FormOutcome> {
    let caller = edit_conflict::unless_changed(call, Item::CommunicationRules)?;
    let new = Rule {
        action: parse_action(call.form.get("action"))?,
        from: submitted_party(call, "from", "sender")?,
        to: submitted_party(call, "to", "recipient")?,
        is_enabled: call.form.has("enabled"),
        description: call.form.get("description").trim().to_owned(),
    };
    let is_new = call.form.get("do") == "add";
    let last = call.state.communication_rules.list().len() + usize::from(is_new);
    let index = match call.form.get("position").parse::<usize>() {
        Ok(position) if (1..=last).contains(&position) => position - 1,
        _ => {
            return Err(PageError::invalid(format!(
                "Nothing was changed: the position must be from 1 to {last}."
            )));
        }
    };
    let rules = &call.service().communication_rules;
    if is_new {
        rules.add(&caller, new, Some(index)).await?;
        return Ok(FormOutcome::flash(PAGE, "The rule was added."));
    }
    let (old_index, id, old) = requested_rule(call, &call.form)?;
    let changes = Changes {
        action: changed(new.action, &old.action),
        from: changed(new.from, &old.from),
        to: changed(new.to, &old.to),
        is_enabled: changed(new.is_enabled, &old.is_enabled),
        description: changed(new.description, &old.description),
        index: changed(index, &old_index),
    };
    rules.update(&caller, id, changes).await?;
    Ok(FormOutcome::flash(PAGE, "The rule was saved."))
}

fn changed<T: PartialEq>(new: T, old: &T) -> Option<T> {
    (new != *old).then_some(new)
}
