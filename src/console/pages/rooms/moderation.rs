//! A room's recent messages, and what is done about spam: removing messages, and banning their author.

use std::collections::BTreeSet;

use hearth_base::jid::BareJid;
use hearth_service::names::Named;
use hearth_state::affiliations::{Affiliate, Affiliation};
use hearth_state::rooms::{GroupchatMessage, Room};
use maud::{Markup, html};

use super::affiliations::{grant_to, ineffective};
use super::target::Target;
use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result};
use crate::ui::confirm::CONFIRMED_FIELD;
use crate::ui::format::{count, time};

pub(super) const TAB: &str = "words";
/// The search for each one's messages reads the archive.
const MAX_BANNED: usize = 20;

fn may_remove(call: &Call) -> bool {
    call.may_send("room", "remove-message")
}

pub(crate) fn may_moderate(call: &Call) -> bool {
    may_remove(call) || call.may_send("room", "ban")
}

/// The buttons beside a message, both in the room's recent messages and in its archive.
pub(crate) fn buttons(call: &Call, room: &BareJid, id: &str, author: Option<&BareJid>) -> Markup {
    let author = author.filter(|author| author.has_node() && *author != room);

    html! {
        div.row-actions {
            (call.action_button("room", "remove-message", &[("name", room), ("tab", TAB), ("message", id)], "Remove…"))
            @if let Some(author) = author { (call.action_button("room", "ban", &[("name", room), ("tab", TAB), ("user", author)], "Ban the author…")) }
        }
    }
}

pub(super) fn tab(target: &Target, room: &Room) -> Markup {
    let has_actions = may_moderate(target.call);

    // The notice of a removal comes from the server itself.
    let server = BareJid::new(None, target.call.service().domain());
    let (notices, messages): (Vec<_>, Vec<_>) = room
        .retained_history(&target.call.state.messages)
        .rev()
        .partition(|message| message.from.bare == server);

    html! {
        @if !notices.is_empty() { p.quiet { "Not listed: " (count(notices.len(), "notice", "notices")) " of a removal. Older messages are in the archive." } }
        @if notices.is_empty() && messages.is_empty() { p.empty { "No messages yet." } } @else if !messages.is_empty() {
            div.scroll { table {
                thead { tr { th { "Time" } th { "Nickname" } th { "Message" } @if has_actions { th { span.unseen { "Actions" } } } } }
                tbody { @for message in messages { tr {
                    td.time { (time(message.at)) }
                    td { b { (message.nick.as_str()) } }
                    td.message dir="auto" { (message.body) }
                    @if has_actions { td { (recent_buttons(target, message)) } }
                } } }
            } }
        }
    }
}

fn recent_buttons(Target { call, jid, .. }: &Target, message: &GroupchatMessage) -> Markup {
    let author = &message.from.bare;
    if author == jid || call.state.messages.retracted.contains(message.id) {
        return Markup::default();
    }

    let id = call.service().archive.ids(&call.state).of(message.id);
    buttons(call, jid, &id, Some(author))
}

/// Unlike a [`Confirmation`](crate::ui::confirm::Confirmation), it can have fields to fill in.
fn question(
    target: &Target,
    action: &str,
    title: &str,
    content: Markup,
    button: &str,
) -> FormOutcome {
    let call = target.call;
    let main = html! {
        h1 { (title) "?" }
        form.form method="post" action="room" {
            (call.hidden_fields(action))
            input type="hidden" name=(CONFIRMED_FIELD) value="yes";
            input type="hidden" name="name" value=(target.jid);
            input type="hidden" name="tab" value=(call.form.get("tab"));
            (content)
            (call.button("danger", button)) " "
            a.button href=(target.page()) { "Cancel" }
        }
    };
    FormOutcome::Render(PageContent::new(title, main))
}

/// The question whose answer has failed, or was sent after the end of a login.
pub(super) async fn repeated_question(target: &Target<'_>) -> Option<PageContent> {
    let call = target.call;
    let action = call.form.get("do");

    let asked = match action {
        _ if !call.is_confirmed() || !call.may_send("room", action) => return None,
        "ban" => confirm_ban(target, named_users(call)).await.ok()?,
        "remove-message" => confirm_removal(target),
        _ => return None,
    };
    match asked {
        FormOutcome::Render(question) => Some(question),
        _ => None,
    }
}

fn named_users(call: &Call) -> BTreeSet<BareJid> {
    call.form
        .all("user")
        .filter_map(|jid| BareJid::parse(jid).ok())
        .collect()
}

fn confirm_removal(target: &Target) -> FormOutcome {
    let content = html! {
        input type="hidden" name="message" value=(target.call.form.get("message"));
        p { "The message is removed from the room's archive, and clients are told to hide it. This cannot be undone." }
        (reason_field(target.call))
    };

    let title = format!("Remove a message from {}", target.name);
    question(
        target,
        "remove-message",
        &title,
        content,
        "Remove the message",
    )
}

fn reason_field(call: &Call) -> Markup {
    html! {
        label for="reason" { "Reason for the removal, shown to occupants" }
        input id="reason" name="reason" value=(call.form.get("reason")) maxlength="200" autocomplete="off";
    }
}

pub(super) async fn remove_message(target: &Target<'_>) -> Result<FormOutcome> {
    let call = target.call;
    let id = call.form.get("message");
    if !call.is_confirmed() {
        return Ok(confirm_removal(target));
    }

    let number = call.service().archive.ids(&call.state).number(id);
    let was_removed = number.is_some_and(|number| call.state.messages.retracted.contains(number));
    let messages = &call.service().messages;
    let found = messages
        .remove_messages(
            &call.caller(),
            &target.address,
            vec![id.to_owned()],
            call.form.optional("reason"),
        )
        .await?;

    Ok(match found {
        _ if was_removed => call.unchanged(target.page(), "the message is already removed"),
        0 => call.unchanged(target.page(), "the room no longer has this message"),
        _ => FormOutcome::flash(target.page(), "The message was removed."),
    })
}

/// Asks before users are banned, with what a dry run of that does.
pub(super) async fn confirm_ban(
    target: &Target<'_>,
    users: BTreeSet<BareJid>,
) -> Result<FormOutcome> {
    let call = target.call;
    let names = checked_names(call, &users)?;
    let states = call
        .preview(async |caller| grant_to(target, caller, Affiliation::Outcast, &names).await)
        .await?;
    let room = target.find(&states.after)?;

    let mut messages = 0;
    for user in users.iter().filter(|_| may_remove(call)) {
        messages += call
            .service()
            .messages
            .messages_of(&call.state, &target.address, user)
            .await?
            .ids
            .len();
    }

    let only_removes = messages > 0 && are_banned(target.find(&states.before)?, &users);
    let (title, explanation, button) = match only_removes {
        true => (
            format!(
                "Remove the messages of {} from {}",
                list(&names),
                target.name
            ),
            "They are already banned from the room.",
            "Remove the messages",
        ),
        false => (
            format!("Ban {} from {}", list(&names), target.name),
            "A banned user is removed from the room, and cannot join it or read its archive.",
            "Ban",
        ),
    };

    let content = html! {
        @for user in &users { input type="hidden" name="user" value=(user); }
        p { (explanation) }
        @for warning in names.iter().filter_map(|named| ineffective(call, &states.after, room, named)) { p.notice { "The ban will have no effect. " (warning) } }
        @if only_removes {
            input type="hidden" name="messages" value="on";
            p { "This removes " (count(messages, "message", "messages")) " that they sent to it, and cannot be undone." }
            (reason_field(call))
        } @else if messages > 0 {
            label.tick { input type="checkbox" name="messages" checked[call.form.has("messages")]; "Also remove " (count(messages, "message", "messages")) " that they sent to this room. This cannot be undone." }
            (reason_field(call))
        }
    };
    Ok(question(target, "ban", &title, content, button))
}

fn are_banned(room: &Room, users: &BTreeSet<BareJid>) -> bool {
    users.iter().all(|user| {
        room.affiliations.of(&Affiliate::User(user.clone())) == Some(Affiliation::Outcast)
    })
}

fn checked_names(call: &Call, users: &BTreeSet<BareJid>) -> Result<Vec<Named>> {
    match users.len() {
        0 => Err(PageError::invalid(
            "Nothing was changed: the selected occupants have left the room.",
        )),
        1..=MAX_BANNED => Ok(users
            .iter()
            .map(|jid| Named::of_jid(jid, call.service().domain()))
            .collect()),
        _ => Err(PageError::invalid(format!(
            "Nothing was changed: ban at most {MAX_BANNED} users at a time."
        ))),
    }
}

fn list(names: &[Named]) -> String {
    Vec::from_iter(names.iter().map(Named::to_string)).join(", ")
}

pub(super) async fn ban(target: &Target<'_>) -> Result<FormOutcome> {
    let Target { call, name, .. } = target;
    let users = named_users(call);
    if !call.is_confirmed() {
        return confirm_ban(target, users).await;
    }

    let names = checked_names(call, &users)?;
    let removes_messages = call.form.has("messages");
    if removes_messages {
        call.check_form("room", "remove-message")?;
    } else if call.form.optional("reason").is_some() {
        return Err(PageError::invalid(
            "Nothing was changed: the reason belongs to the removal of messages. Tick that box, or clear the reason.",
        ));
    }

    // The ban comes first, so that no further message follows the removal.
    let states = call
        .change(async |caller| grant_to(target, caller, Affiliation::Outcast, &names).await)
        .await?;
    let text = match are_banned(target.find(&states.before)?, &users) && !call.was_applied() {
        true => format!("Already banned from {name}: {}.", list(&names)),
        false => format!("Banned from {name}: {}.", list(&names)),
    };

    let room = target.find(&states.after)?;
    let warnings = names
        .iter()
        .map(|named| ineffective(call, &states.after, room, named));
    let done = warnings.fold(
        FormOutcome::flash(target.page(), text),
        FormOutcome::with_warning,
    );
    if !removes_messages {
        return Ok(done);
    }

    Ok(match remove_all(target, &users).await {
        Ok((removed, has_more)) => {
            let done = done.with_note(Some(format!(
                "Removed {}.",
                count(removed, "message", "messages")
            )));
            if has_more {
                offer_more(target, done, &users)
            } else {
                done
            }
        }
        Err(error) => done.with_warning(Some(format!(
            "Not all messages were removed. {}",
            error.text
        ))),
    })
}

/// The button names the authors again, because the list of messages may no longer show the authors.
fn offer_more(target: &Target, done: FormOutcome, users: &BTreeSet<BareJid>) -> FormOutcome {
    let mut fields = vec![("name", target.jid.as_str())];
    fields.extend(users.iter().map(|user| ("user", user.as_str())));

    done.with_warning(Some("There may be older ones.".into()))
        .with_undo("Remove more…", "room", "ban", &fields)
}

/// Returns how many messages were removed, and whether there may be more.
async fn remove_all(target: &Target<'_>, users: &BTreeSet<BareJid>) -> Result<(usize, bool)> {
    let call = target.call;
    let messages = &call.service().messages;
    let state = call.service().local();

    let mut removed = 0;
    let mut has_more = false;
    for user in users {
        let found = messages.messages_of(&state, &target.address, user).await?;
        has_more |= found.has_more;
        removed += messages
            .remove_messages(
                &call.caller(),
                &target.address,
                found.ids,
                call.form.optional("reason"),
            )
            .await?;
    }
    Ok((removed, has_more))
}
