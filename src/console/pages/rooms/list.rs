//! The room list and the form for a new room.

use std::sync::Arc;

use hearth_base::jid::{Domain, Localpart};
use hearth_service::names::{Field, username};
use hearth_service::pagination::FieldType;
use hearth_service::rooms::{Affiliates, Intent, RoomForm};
use hearth_service::users::lookup::SearchTerms;
use hearth_state::rooms::{Address, Room, RoomOrigin, Settings};
use maud::{Markup, html};
use serde_json::Value;

use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result};
use crate::http::fields::link;
use crate::ui::format::{self, ago, count, number};
use crate::ui::listing::{Fields, Listing, Row, search};
use crate::ui::names::shown;
use crate::ui::typed_names;

impl Row for (&Localpart, &Arc<Room>) {
    const FIELDS: Fields = &[
        ("roomName", FieldType::Text),
        ("naturalName", FieldType::Text),
        ("occupants", FieldType::Integer),
        ("lastMessage", FieldType::UnixMillis),
        ("creationDate", FieldType::UnixMillis),
        ("membersOnly", FieldType::Boolean),
        ("moderated", FieldType::Boolean),
        ("persistent", FieldType::Boolean),
        ("publicRoom", FieldType::Boolean),
    ];

    fn key(&self) -> String {
        self.0.to_string()
    }

    fn field(&self, _: &Call, name: &str) -> Value {
        let (room_name, room) = self;
        let settings = &room.settings;
        match name {
            "roomName" => room_name.as_str().into(),
            "naturalName" => settings.natural_name.as_deref().unwrap_or_default().into(),
            "occupants" => room.iter().count().into(),
            "lastMessage" => room.history.last().map(|last| last.at.0).into(),
            "creationDate" => room.created.0.into(),
            "membersOnly" => settings.members_only.into(),
            "moderated" => settings.moderated.into(),
            "persistent" => settings.persistent.into(),
            _ => settings.public.into(),
        }
    }
}

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let services: Vec<&Domain> = call
        .state
        .services
        .iter()
        .map(|(domain, _)| domain)
        .collect();
    let requested = call.query.get("service");
    let chosen = services.iter().find(|domain| domain.as_str() == requested);
    let Some(service) = chosen.or(services.first()) else {
        let main = html! { h1 { "Rooms" } p.empty { "There is no group chat service. Creating a room through the API creates one." } };
        return Ok(PageContent::new("Rooms", main));
    };
    let find = call.query.get("find");
    let rows = |after: &str, words| {
        let words = SearchTerms::new(words);
        let rooms = call.state.rooms.with_prefix(service, "", after);
        rooms.map(move |(name, room)| {
            let texts = [Some(name.as_str()), room.settings.natural_name.as_deref()];
            words.matches_fields(texts).then_some((name, room))
        })
    };
    let listing = Listing::read(call, "rooms", rows).await;
    let main = html! {
        h1 {
            (call.value("count", count(call.state.rooms.len(), "room", "rooms"))) " "
            small { (call.value("occupied", format!("{} occupied", number(call.state.rooms.occupied() as u64)))) }
        }
        @if services.len() > 1 {
            ul.tabs { @for domain in &services {
                li { a href=(link("rooms", &[("service", domain)])) aria-current=[(domain == service).then_some("page")] { (domain) } }
            } }
        }
        div.tools {
            (search(call, "rooms", "Name or title"))
            (listing.new_rows_button())
            @if call.may_open("new-room") { a.button.main.end href=(link("new-room", &[("service", service)])) { "New room" } }
        }
        @if listing.rows.is_empty() {
            p.empty { @if find.is_empty() { "There are no rooms here. Clients create one by joining it." } @else { "No room matches “" (find) "”." } }
        } @else {
            (table(call, service, &listing))
        }
        (listing.pagination(call))
    };
    Ok(PageContent::new("Rooms", main))
}

fn table(call: &Call, service: &Domain, rooms: &Listing<(&Localpart, &Arc<Room>)>) -> Markup {
    html! {
        div.scroll { table {
            thead { tr {
                (rooms.column(call, "", "roomName", "Room")) (rooms.column(call, "n", "-occupants", "Occupants"))
                (rooms.column(call, "less", "naturalName", "Title")) th.less { "Access" } (rooms.column(call, "n", "-lastMessage", "Last message"))
            } }
            tbody { @for (name, room) in &rooms.rows { (row(call, service, name, room)) } }
        } }
    }
}

fn row(call: &Call, service: &Domain, name: &Localpart, room: &Room) -> Markup {
    let id = |what: &str| format::id(what, name);
    let address = Address {
        service: service.clone(),
        room: name.clone(),
    };
    let title = room.settings.natural_name.as_deref().unwrap_or_default();
    html! {
        tr id=(call.row(id("r"))) {
            td { a href=(link("room", &[("name", address.jid().as_str())])) { b { (shown(name)) } } }
            (call.cell(&id("in"), "n", number(room.iter().count() as u64)))
            (call.cell(&id("t"), "less", title))
            (call.cell(&id("g"), "less", setting_tags(room)))
            (call.cell(&id("w"), "n", room.history.last().map_or_else(|| "–".into(), |last| ago(last.at))))
        }
    }
}

/// Tags for the room's notable settings, such as members-only or moderated.
pub(crate) fn setting_tags(room: &Room) -> Markup {
    let settings = &room.settings;
    let tags = [
        (room.is_locked, "locked until configured"),
        (settings.required_password().is_some(), "password"),
        (settings.members_only, "members only"),
        (settings.moderated, "moderated"),
        (!settings.public, "hidden"),
        (!settings.persistent, "temporary"),
    ];
    html! { @for (_, tag) in tags.iter().filter(|(is_set, _)| *is_set) { span.tag { (tag) } " " } }
}

pub(crate) async fn new(call: &Call) -> Result<PageContent> {
    // A URL that was typed in directly may name no service.
    let first = call.state.services.iter().next();
    let first = first.map_or("", |(domain, _)| domain.as_str());
    let requested = call.query.get("service");
    let service = if requested.is_empty() {
        first
    } else {
        requested
    };
    let main = html! {
        h1 { "New room" }
        form.form method="post" action="new-room" {
            (call.hidden_fields("create"))
            input type="hidden" name="service" value=(service);
            label for="name" { "Name" }
            input id="name" name="name" value=(call.field_value("name", "")) required autofocus autocomplete="off" autocapitalize="none" aria-describedby="name-hint";
            p.hint id="name-hint" { "The room JID will be name@" (service) "." }
            label for="title" { "Title" }
            input id="title" name="title" value=(call.field_value("title", "")) autocomplete="off";
            label for="owner" { "Owner" }
            input id="owner" name="owner" value=(call.field_value("owner", &shown(&call.viewer.operator.name))) required autocomplete="off" autocapitalize="none";
            label.tick { input type="checkbox" name="members_only" checked[call.form.has("members_only")]; "Members-only" }
            (call.button("main", "Create the room"))
        }
    };
    Ok(PageContent::new("New room", main))
}

pub(crate) async fn create(call: &Call) -> Result<FormOutcome> {
    let own = call.service().domain();
    let name = call.form.get("name").trim();
    let service = call.form.get("service");

    // The escapes of XEP-0106 are for an apostrophe; a space or an `@` is more likely a mistake.
    let room = username(name).filter(|_| !name.contains([' ', '@', '/']));
    let address = Address {
        room: room
            .ok_or_else(|| PageError::invalid(format!("“{name}” is not a valid room name.")))?,
        service: Domain::parse(service)
            .map_err(|_| PageError::not_found("chat service", service))?,
    };
    let room = shown(&address.room);
    if call
        .state
        .rooms
        .get(&address.service, &address.room)
        .is_some()
        && !call.was_applied()
    {
        return Err(PageError::invalid(format!(
            "The room {room} already exists."
        )));
    }

    let owner = call.name_to_store("owner", Field::Affiliate)?;
    let initial = Settings::initial(RoomOrigin::Administrator);
    let roles = initial
        .broadcast
        .iter()
        .map(|role| role.as_str().to_owned());
    let form = RoomForm {
        name: Some(address.room.to_string()),
        natural_name: Some(call.form.optional("title").unwrap_or(name).to_owned()),
        broadcast: Some(roles.collect()),
        switches: Settings {
            members_only: call.form.has("members_only"),
            ..initial.clone()
        }
        .into(),
        owners: Affiliates {
            users: Some(vec![owner.named.exact(own)]),
            groups: None,
        },
        ..RoomForm::default()
    };
    let label = hearth_state::services::label(service, own);
    call.service()
        .rooms
        .put_room(&call.caller(), label, form, Intent::Create, false)
        .await?;

    let page = link("room", &[("name", address.jid().as_str())]);
    let text = format!("The room {room} was created. Its owner is {}.", owner.named);
    Ok(FormOutcome::flash(page, text).with_note(typed_names::ambiguity(&owner)))
}
