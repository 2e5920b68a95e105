//! The settings of one topic, as a form that is saved as a whole.

use std::slice;

use hearth_service::properties::Values;
use hearth_service::properties::topics::{TOPICS, Topic};
use maud::html;

use super::controls::{self, FieldOptions};
use super::{lockout, retention};
use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result};
use crate::http::fields::link;
use crate::ui::edit_conflict;
use crate::ui::format::count;

fn find(id: &str) -> Result<&'static Topic> {
    let found = TOPICS.iter().find(|topic| topic.id == id);
    found.ok_or_else(|| PageError::not_found("topic", id))
}

pub(super) fn href(topic: &Topic) -> String {
    link("topic", &[("name", topic.id)])
}

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let topic = find(call.query.get("name"))?;
    let item = controls::item(slice::from_ref(topic));
    let options = FieldOptions {
        has_conflict: edit_conflict::is_outdated(call, &item),
        ..FieldOptions::default()
    };
    let mut settings = topic.settings.iter();
    let is_editable = settings.any(|setting| controls::is_editable(call, setting));
    let main = html! {
        h1 { (topic.title) " " small { a href="settings" { "All settings" } } }
        p { (topic.summary) }
        p.quiet { "Changes apply to all nodes, immediately unless noted. None needs a restart." }
        form.form method="post" action="topic" {
            (call.hidden_fields("save"))
            input type="hidden" name="name" value=(topic.id);
            (edit_conflict::hidden_field(&edit_conflict::version(call, &item)))
            @for setting in topic.settings { (controls::field(call, setting, options)) }
            @if is_editable { (call.button("main", "Save")) }
        }
    };
    Ok(PageContent::new(
        format!("{} · Settings", topic.title),
        main,
    ))
}

pub(crate) async fn act(call: &Call) -> Result<FormOutcome> {
    if call.form.get("do") != "save" {
        return Err(PageError::unknown_form());
    }
    let topic = find(call.form.get("name"))?;
    if call.was_applied() {
        return Ok(FormOutcome::flash(href(topic), "The settings were saved."));
    }
    let caller = edit_conflict::unless_changed(call, controls::item(slice::from_ref(topic)))?;
    let settings = topic.settings.iter();
    let values: Values = settings
        .filter(|setting| controls::is_editable(call, setting))
        .filter_map(|setting| controls::submitted(call, setting))
        .collect::<Result<_>>()?;
    let properties = &call.service().properties;
    let dry_run = lockout::dry_run(call);
    properties
        .set_properties(&dry_run, &call.state, values.clone())
        .await?;
    lockout::check(call, &dry_run).await?;
    for (key, value) in &values {
        lockout::check_admin_list(call, key, value.as_deref().unwrap_or_default())?;
    }
    let review = retention::Review::of(call, &dry_run).await?;
    if let Some(question) = review.question(call, "topic", &href(topic)) {
        return Ok(question);
    }
    let changed = properties
        .set_properties(&caller, &call.state, values)
        .await?;
    review.confirm(call).await?;
    Ok(FormOutcome::flash(href(topic), saved_message(changed)))
}

pub(super) fn saved_message(changed: usize) -> String {
    match changed {
        0 => "No setting was changed.".to_owned(),
        _ => format!("{} saved.", count(changed, "setting was", "settings were")),
    }
}
