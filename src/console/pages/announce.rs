//! The page for broadcasting a message to all connected clients.

use maud::html;

use super::{Done, Shown};
use crate::server::request::Call;
use crate::ui::errors::{Fault, Result};
use crate::ui::format::count;

pub async fn show(call: &Call) -> Result<Shown> {
    let people = count(call.state.sessions.len(), "client", "clients");
    let main = html! {
        h1 { "Announce" }
        p { "The message goes to all " (call.value("people", people)) " that are connected now. It is not stored for offline users." }
        form.form method="post" action="announce" {
            (call.hidden("send"))
            label for="text" { "Message" }
            textarea id="text" name="text" rows="4" required autofocus { (call.filled("text", "")) }
            (call.button("main", "Continue…"))
        }
    };
    Ok(Shown::new("Announce", main))
}

pub async fn act(call: &Call) -> Result<Done> {
    let text = call.form.get("text").trim();
    if text.is_empty() {
        return Err(Fault::wrong("The message is empty."));
    }
    let people = count(call.state.sessions.len(), "client", "clients");
    if call.is_sure() {
        call.service().broadcast(&call.caller(), text).await?;
        return Ok(Done::said(
            "announce",
            format!("The message was sent to {people}."),
        ));
    }
    let what = format!("Send to {people}");
    let main = html! {
        h1 { (what) "?" }
        p { "This is what they will see, as a message from " b { (call.service().domain()) } ":" }
        pre { (text) }
        form.tools method="post" action="announce" {
            (call.hidden("send"))
            input type="hidden" name="sure" value="yes";
            input type="hidden" name="text" value=(text);
            (call.button("main", &what))
            a.button href="announce" { "Cancel" }
        }
    };
    Ok(Done::Asks(Shown::new(what, main)))
}
