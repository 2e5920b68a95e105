//! The page for broadcasting a message to all connected clients.

use maud::html;

use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result};
use crate::ui::format::count;

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let clients = count(call.state.sessions.len(), "client", "clients");
    let main = html! {
        h1 { "Send an announcement" }
        p { "The message goes to all " (call.value("people", clients)) " that are connected now. It is not stored for offline users." }
        form.form method="post" action="announce" {
            (call.hidden_fields("send"))
            label for="text" { "Message" }
            textarea id="text" name="text" rows="4" required autofocus { (call.field_value("text", "")) }
            (call.button("main", "Continue…"))
        }
    };
    Ok(PageContent::new("Announcement", main))
}

pub(crate) async fn act(call: &Call) -> Result<FormOutcome> {
    let text = call.form.get("text").trim();
    if text.is_empty() {
        return Err(PageError::invalid("The message is empty."));
    }
    let clients = count(call.state.sessions.len(), "client", "clients");
    if call.is_confirmed() {
        call.service()
            .messages
            .broadcast(&call.caller(), text)
            .await?;
        return Ok(FormOutcome::flash(
            "announce",
            format!("The message was sent to {clients}."),
        ));
    }
    let what = format!("Send to {clients}");
    let main = html! {
        h1 { (what) "?" }
        p { "This is what they will see, as a message from " b { (call.service().domain()) } ":" }
        pre { (text) }
        form.tools method="post" action="announce" {
            (call.hidden_fields("send"))
            input type="hidden" name="sure" value="yes";
            input type="hidden" name="text" value=(text);
            (call.button("main", &what))
            a.button href="announce" { "Cancel" }
        }
    };
    Ok(FormOutcome::Render(PageContent::new(what, main)))
}
