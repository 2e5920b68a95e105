//! Shared bookmarks: the rooms that appear in the clients of a group's members.

use std::sync::Arc;

use actix_web::http::StatusCode;
use hearth_base::jid::BareJid;
use hearth_service::patch::{BookmarkDocument, Patch};
use hearth_service::shared_bookmarks::{MAX_NAME_CHARS, access_warning, parse_room};
use hearth_service::users::lookup::SearchTerms;
use hearth_state::Item;
use hearth_state::rooms::Address;
use hearth_state::shared_bookmarks::Bookmark;
use maud::{Markup, html};
use serde_json::{Value, json};

use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result};
use crate::http::fields::link;
use crate::pages::groups::by_name;
use crate::ui::confirm::Confirmation;
use crate::ui::edit_conflict;
use crate::ui::listing::{Fields, Listing, Row, search};
use crate::ui::names::{self, shown};

const PAGE: &str = "bookmarks";

impl Row for (&BareJid, &Arc<Bookmark>) {
    const FIELDS: Fields = &[];

    fn key(&self) -> String {
        self.0.to_string()
    }

    fn field(&self, _: &Call, _: &str) -> Value {
        Value::Null
    }
}

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let may_change = call.may_send(PAGE, "edit");
    if may_change && matches!(call.query.get("do"), "add" | "edit") {
        return form(call);
    }
    let rows = |after: &str, words| {
        let (after, words) = (after.to_owned(), SearchTerms::new(words));
        call.state
            .shared_bookmarks
            .iter()
            .map(move |(room, bookmark)| {
                let is_match =
                    words.matches_fields([Some(room.as_str()), bookmark.name.as_deref()]);
                (is_match && room.as_str() > after.as_str()).then_some((room, bookmark))
            })
    };
    let listing = Listing::read(call, PAGE, rows).await;
    let main = html! {
        h1 { "Shared bookmarks" }
        p.lead { "A shared bookmark puts a room into the clients of a group's members, next to their own bookmarks. It follows group membership, and grants no access to the room." }
        div.tools {
            (search(call, PAGE, "Room or name"))
            @if may_change { a.button.main.end href=(link(PAGE, &[("do", "add")])) { "Share a room" } }
        }
        @if listing.rows.is_empty() {
            p.empty { @if call.query.get("find").is_empty() { "No room is shared yet." } @else { "No shared bookmark matches." } }
        } @else {
            div.scroll { table {
                thead { tr { th { "Room" } th { "Shared with" } th { "Joined" } @if may_change { th { span.unseen { "Actions" } } } } }
                tbody { @for (room, bookmark) in &listing.rows { tr {
                    td {
                        @if let Some(name) = &bookmark.name { b { (name) } br; }
                        (room_anchor(call, room))
                    }
                    td { (audience(call, bookmark)) (warning(call, room, bookmark)) }
                    td { (joining(bookmark)) }
                    @if may_change { td { div.row-actions {
                        a.button href=(edit_link(room)) { "Edit" }
                        (call.action_button(PAGE, "delete", &[("room", room.as_str())], "Delete…"))
                    } } }
                } } }
            } }
        }
        (listing.pagination(call))
    };
    Ok(PageContent::new("Shared bookmarks", main))
}

fn edit_link(room: &str) -> String {
    link(PAGE, &[("do", "edit"), ("room", room)])
}

/// A room's JID, which links to its page if the room is on this server.
pub(crate) fn room_anchor(call: &Call, room: &BareJid) -> Markup {
    let text = names::wrapping(&shown(room));
    match Address::of(room).and_then(|at| call.state.rooms.get(&at.service, &at.room)) {
        Some(_) => call.anchor(&link("room", &[("name", room)]), text),
        None => text,
    }
}

pub(crate) fn joining(bookmark: &Bookmark) -> &'static str {
    if bookmark.autojoin {
        "automatically"
    } else {
        "manually"
    }
}

fn audience(call: &Call, bookmark: &Bookmark) -> Markup {
    let everyone = bookmark.is_for_everyone.then(|| html! { "all users" });
    let groups = bookmark
        .groups
        .iter()
        .map(|name| html! { "group " (by_name::anchor(call, name)) });
    let users = bookmark
        .users
        .iter()
        .map(|name| call.anchor(&link("user", &[("name", name)]), shown(name)));
    html! { @for (n, one) in everyone.into_iter().chain(groups).chain(users).enumerate() { @if n > 0 { ", " } (one) } }
}

/// It can read every account, so live updates skip it.
fn warning(call: &Call, room: &BareJid, bookmark: &Bookmark) -> Markup {
    let text = (!call.is_update)
        .then(|| access_warning(&call.state, call.service().domain(), room, bookmark));
    html! { @if let Some(text) = text.flatten() { br; span.warn { (text) } } }
}

/// The line about sharing on a room's page.
pub(super) fn of_room(call: &Call, room: &BareJid) -> Markup {
    let may_change = call.may_send(PAGE, "edit");
    html! {
        @if let Some(bookmark) = call.state.shared_bookmarks.get(room) {
            p {
                "Shared with " (audience(call, bookmark)) ". "
                @if may_change { a href=(edit_link(room)) { "Edit the shared bookmark" } }
                (warning(call, room, bookmark))
            }
        } @else if may_change {
            p { a href=(link(PAGE, &[("do", "add"), ("room", room)])) { "Share this room with a group" } }
        }
    }
}

fn stored<'c>(call: &'c Call, room: &str) -> Result<&'c Bookmark> {
    let found = call.state.shared_bookmarks.get(room).map(Arc::as_ref);
    found.ok_or_else(|| PageError::not_found("shared bookmark for", room))
}

fn form(call: &Call) -> Result<PageContent> {
    let (mode, room) = (call.query.get("do"), call.query.get("room"));
    let blank = Bookmark {
        autojoin: true,
        ..Bookmark::default()
    };
    let (title, bookmark) = match mode {
        "add" => ("Share a room", &blank),
        _ => ("Edit the shared bookmark", stored(call, room)?),
    };
    let mut groups = bookmark.groups.iter().map(|name| &**name);
    let first_group = groups.next().unwrap_or(call.query.get("group"));
    let more_groups = Vec::from_iter(groups).join("\n");
    let users = Vec::from_iter(bookmark.users.iter().map(|name| shown(name))).join("\n");
    let name = bookmark.name.as_deref().unwrap_or_default();
    // Browsers do not submit unchecked checkboxes.
    let is_checked = |field: &str, stored: bool| {
        if call.form.has("room") {
            call.form.has(field)
        } else {
            stored
        }
    };
    let version = match mode {
        "add" => edit_conflict::hidden_field(""),
        _ => {
            let item = Item::Bookmark(parse_room(room, call.service().domain())?.jid());
            let current = html! { "“" (name) "”, shared with " (audience(call, bookmark)) ", joined " (joining(bookmark)) };
            edit_conflict::version_field(call, &item, current)
        }
    };
    let content = html! {
        (version)
        label for="room" { "Room" }
        input id="room" name="room" value=(room) required readonly[mode == "edit"] autocomplete="off" autocapitalize="none" spellcheck="false" aria-describedby="room-hint";
        p.hint id="room-hint" { "The name or JID of a persistent room, or the JID of a room on another server." }
        label for="title" { "Name in clients (optional)" }
        input id="title" name="title" value=(call.field_value("title", name)) maxlength=(MAX_NAME_CHARS) autocomplete="off";
        label.tick { input type="checkbox" name="autojoin" checked[is_checked("autojoin", bookmark.autojoin)]; "Clients join the room automatically" }
        h2 { "Share it with" }
        label for="group" { "Group" }
        input id="group" name="group" value=(call.field_value("group", first_group)) list=(by_name::SUGGESTIONS) autocomplete="off";
        (by_name::suggestions(call))
        label for="groups" { "More groups, one per line" }
        textarea id="groups" name="groups" rows="2" spellcheck="false" { (call.field_value("groups", &more_groups)) }
        label for="users" { "Users, one username per line" }
        textarea id="users" name="users" rows="2" autocapitalize="none" spellcheck="false" { (call.field_value("users", &users)) }
        label.tick { input type="checkbox" name="everyone" checked[is_checked("everyone", bookmark.is_for_everyone)]; "All users" }
        (call.button("main", "Save")) " " a.button href=(PAGE) { "Cancel" }
    };
    Ok(PageContent::new(
        title,
        html! { h1 { (title) } (call.form("form", PAGE, mode, content)) },
    ))
}

fn submitted(call: &Call, shown: &Bookmark) -> Result<Patch<BookmarkDocument>> {
    let lines = |field: &'static str| {
        call.form
            .get(field)
            .lines()
            .filter(|line| !line.trim().is_empty())
    };
    let groups = lines("group")
        .chain(lines("groups"))
        .map(|typed| call.existing_group(typed).map(|name| (name, true)));
    let users = lines("users").map(|typed| {
        call.existing_account(typed)
            .map(|name| (name.to_string(), true))
    });

    let fields = json!({
        "name": call.form.get("title").trim(),
        "autojoin": call.form.has("autojoin"),
        "everyone": call.form.has("everyone"),
        "groups": groups.collect::<Result<Value>>()?,
        "users": users.collect::<Result<Value>>()?,
    });
    let patch = Patch::parse(fields, call.service().domain())?;
    Ok(patch.replacing_entries(&BookmarkDocument::of(shown)))
}

pub(crate) async fn act(call: &Call) -> Result<FormOutcome> {
    let (service, caller) = (call.service(), call.caller());
    let room = parse_room(call.form.get("room").trim(), service.domain())?;
    let jid = room.jid();
    let text = match call.form.get("do") {
        _ if call.was_applied() => "The change was saved.".to_owned(),
        "add" if stored(call, &jid).is_ok() => {
            let text = format!(
                "Nothing was changed: {jid} is already shared. Edit its bookmark to add a group."
            );
            return Err(PageError::new(StatusCode::CONFLICT, text));
        }
        mode @ ("add" | "edit") => {
            let item = Item::Bookmark(jid.clone());
            let (shown, caller) = match mode {
                "edit" => (
                    stored(call, &jid)?.clone(),
                    edit_conflict::unless_changed(call, item)?,
                ),
                _ => (
                    Bookmark::default(),
                    edit_conflict::unless_present(call, item),
                ),
            };
            service
                .patches
                .patch_bookmark(&caller, &room, &submitted(call, &shown)?)
                .await?;

            let state = service.local();
            let saved = state.shared_bookmarks.get(&jid);
            let warning =
                saved.and_then(|saved| access_warning(&state, service.domain(), &jid, saved));
            let warning = warning.unwrap_or_default();
            format!("The shared bookmark for {jid} was saved. {warning}")
        }
        "delete" if call.is_confirmed() => {
            service.shared_bookmarks.delete(&caller, &room).await?;
            format!("The shared bookmark for {jid} was deleted.")
        }
        "delete" => return Ok(confirm_deletion(call, &jid, stored(call, &jid)?)),
        _ => return Err(PageError::unknown_form()),
    };
    Ok(FormOutcome::flash(PAGE, text))
}

fn confirm_deletion(call: &Call, room: &BareJid, bookmark: &Bookmark) -> FormOutcome {
    let question = Confirmation {
        title: format!("Delete the shared bookmark for {}", room.display_node()),
        consequences: html! { p { "It disappears for " (audience(call, bookmark)) ", whose clients may leave the room. The room and users' own bookmarks are kept." } },
        form: (PAGE, "delete"),
        fields: vec![("room", room.as_str())],
        button: "Delete the bookmark",
        cancel_url: PAGE.into(),
    };
    question.render(call)
}
