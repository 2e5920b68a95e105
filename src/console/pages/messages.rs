//! The messages page: reads and searches the archive of a user or a room.

use hearth_base::jid::{BareJid, Localpart};
use hearth_service::ServiceError;
use hearth_service::archive::{
    ChatMessage, ChatType, Conversation, Owner, Query, Selection, TextFilter,
};
use hearth_state::rooms::Address;
use maud::{Markup, html};

use crate::context::call::Call;
use crate::context::content::PageContent;
use crate::context::errors::{PageError, Result};
use crate::http::fields::link;
use crate::pages::compliance;
use crate::pages::rooms::moderation;
use crate::ui::format::time;
use crate::ui::names::{self, shown};

/// The name of the page. It has no live updates, because each would repeat the search.
pub(crate) const PAGE: &str = "messages";
const PAGE_SIZE: usize = 50;
/// How many of a user's conversations are offered as filters.
const CONVERSATIONS: usize = 10;

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let (field, owner) = owner(call)?;
    let (name, caller) = (call.query.get(field), call.caller());
    let [with, text, after] = ["with", "text", "after"].map(|key| call.query.get(key).trim());
    let archive = &call.service().archive;
    let contact = (!with.is_empty()).then(|| archive.contact(&call.search_term(with)));
    let query = Query {
        with: contact.transpose().map_err(ServiceError::from)?,
        text: TextFilter::parse(text).map_err(ServiceError::from)?,
        from_end: true,
        selection: Selection::Written,
        limit: PAGE_SIZE,
        ..Query::default()
    };
    let conversations = match &owner {
        Owner::User(user) if [with, text, after] == [""; 3] => {
            let found = archive.conversations(&caller, user.clone(), None, CONVERSATIONS);
            Some(found.await.map(|found| found.conversations))
        }
        _ => None,
    };
    let (criterion, room) = match &owner {
        Owner::User(_) => ("participants", None),
        Owner::Room(jid, _) => ("rooms", Some(jid.clone())),
    };
    let cursor = Some(after).filter(|after| !after.is_empty());
    let page = archive.read_messages(&caller, owner, query, cursor).await?;
    let filters = [(field, name), ("with", with), ("text", text)];
    let title = format!("Messages of {}", shown(name));
    let main = html! {
        h1 { (title) }
        p.hint { "Reading messages is recorded in the audit log. Encrypted messages cannot be searched." }
        div.tools {
            form action=(PAGE) role="search" aria-label="These messages" {
                input type="hidden" name=(field) value=(name);
                input type="text" name="with" value=(with) aria-label="Contact or sender" placeholder="Contact or sender" autocomplete="off" autocapitalize="none";
                input type="text" name="text" value=(text) aria-label="Text" placeholder="Text" autocomplete="off";
                button { "Search" }
            }
            a.end href=(link(compliance::PAGE, &[(criterion, name)])) { "Search by period, or download" }
        }
        @match conversations {
            Some(Ok(all)) if !all.is_empty() => (conversation_links(name, &all)),
            Some(Err(error)) => p.hint { "The conversations cannot be listed: " (error) },
            _ => {},
        }
        @if page.messages.is_empty() { p.empty { "No messages found." } } @else { (table(call, room.as_ref(), &page.messages)) }
        nav.more aria-label="More" {
            @if cursor.is_some() { a href=(link(PAGE, &filters)) { "Newest" } }
            @if let Some(next) = &page.next { a href=(link(PAGE, &[filters.as_slice(), &[("after", next)]].concat())) rel="next" { "Older messages" } }
        }
    };
    Ok(PageContent::new(title, main))
}

/// The archive that the query names, and the parameter that names it.
fn owner(call: &Call) -> Result<(&'static str, Owner)> {
    if let Some(name) = call.query.find("room") {
        let address = BareJid::parse(name).ok().and_then(|jid| Address::of(&jid));
        let room = address.and_then(|address| {
            let room = call.state.rooms.get(&address.service, &address.room)?;
            Some(("room", Owner::Room(address.jid(), room.since)))
        });
        return room.ok_or_else(|| PageError::not_found("room", name));
    }
    let name = call.query.get("user");
    let user = Localpart::parse(&names::username(&call.state, name)).ok();
    let user = user.filter(|user| call.state.users.contains(user));
    let user = user.ok_or_else(|| PageError::not_found("user", name))?;
    Ok(("user", Owner::User(user)))
}

fn conversation_links(user: &str, conversations: &[Conversation]) -> Markup {
    html! {
        p { "Recent conversations: "
            @for (index, Conversation { with, last_message, unread }) in conversations.iter().enumerate() {
                @if index > 0 { ", " }
                @let target = match last_message.kind {
                    ChatType::Groupchat => link(PAGE, &[("room", with)]),
                    ChatType::Chat => link(PAGE, &[("user", user), ("with", with)]),
                };
                a href=(target) { (shown(with)) }
                @if *unread > 0 { " (" (unread) " unread)" }
            }
        }
    }
}

fn table(call: &Call, room: Option<&BareJid>, messages: &[ChatMessage]) -> Markup {
    let moderated = room.filter(|_| moderation::may_moderate(call));

    html! {
        div.scroll { table {
            thead { tr { th { "Time" } th { "From" } th.less { "To" } th { "Message" } @if moderated.is_some() { th { span.unseen { "Actions" } } } } }
            tbody { @for message in messages {
                tr {
                    td.time { (time(message.time.0)) }
                    td {
                        (names::wrapping(&message.from))
                        @if let Some(nick) = &message.nick { " (" bdi { (nick) } ")" }
                        @if let Some(caller) = &message.sent_by { br; small.quiet { "via " (caller) } }
                    }
                    td.less { (names::wrapping(&message.to)) }
                    @if message.retracted { td.quiet { "Removed" } }
                    @else if message.encrypted { td.quiet { "Encrypted" } }
                    @else { td.message dir="auto" { (message.body.as_deref().unwrap_or_default()) } }
                    @if let Some(room) = moderated { td { @if !message.retracted { (moderation::buttons(call, room, &message.id, BareJid::parse(&message.from).ok().as_ref())) } } }
                }
            } }
        } }
    }
}
