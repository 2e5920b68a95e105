//! Shows the message retention in effect, and asks before a change shortens it.

use hearth_service::Caller;
use hearth_service::properties::ARCHIVE_MAX_AGE;
use maud::{Markup, html};

use crate::context::call::Call;
use crate::context::content::FormOutcome;
use crate::context::errors::Result;
use crate::ui::confirm::Confirmation;
use crate::ui::format::count;

fn period(days: u32) -> String {
    match days {
        0 => "forever".to_owned(),
        days => format!("for {}", count(days as usize, "day", "days")),
    }
}

/// The field stays empty while the property is unset, so that saving the form does not set it.
pub(super) fn hint(call: &Call, key: &str) -> Markup {
    html! {
        @if key == ARCHIVE_MAX_AGE.key && ARCHIVE_MAX_AGE.get(&call.state).is_none() {
            p.hint { "Not set. Messages are kept " b { (period(call.service().archive.retention_days())) } ", according to the nodes' configuration." }
        }
    }
}

/// The question to ask if the changes of `dry_run` delete messages. It submits the named fields to `page` again.
pub(super) async fn confirmation(
    call: &Call,
    dry_run: &Caller,
    page: &str,
    fields: &[&str],
    cancel_url: &str,
) -> Result<Option<FormOutcome>> {
    let service = call.service();
    let edited = service.read_for(dry_run).await?;
    let [old, new] = [&call.state, &edited].map(|state| service.archive.requested_days_in(state));
    let is_shorter = new != 0 && (old == 0 || new < old);
    if !is_shorter || call.is_confirmed() {
        return Ok(None);
    }
    let question = Confirmation {
        title: format!("Keep messages only {}", period(new)),
        consequences: html! {
            p { "Messages are now kept " (period(old)) ". Saving this deletes all archived messages of chats and rooms that are older than " b { (count(new as usize, "day", "days")) } ", on all nodes." }
            @if edited.messages.retention_hold().is_some() {
                p { "Messages are recorded, so this takes effect in seven days. To apply it earlier, run " code { "hearth cluster confirm-retention" } "." }
            }
            p { "This cannot be undone. Make a backup first if you may need them." }
        },
        form: (page, call.form.get("do")),
        fields: fields
            .iter()
            .filter_map(|name| Some((*name, call.form.find(name)?)))
            .collect(),
        button: "Save and delete older messages",
        cancel_url: cancel_url.to_owned(),
    };
    Ok(Some(question.render(call)))
}
