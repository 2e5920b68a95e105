//! IQs to a chat service, a room, or an occupant (XEP-0045 §6, §17.3).

use std::sync::Arc;

use hearth_base::jid::{BareJid, Jid};
use hearth_service::archive::Owner;
use hearth_service::profiles::has_vcards;
use hearth_service::rooms::affiliation;
use hearth_service::rooms::occupant_id_secret;
use hearth_service::search::is_room_search_enabled;
use hearth_state::State;
use hearth_state::affiliations::Affiliation;
use hearth_state::blocks::StanzaKind;
use hearth_state::rooms::{Occupant, Role, Room};
use hearth_xml::Element;
use hearth_xml::ns;

use super::occupant::shows_jids;
use super::{
    address, configuration, disco, may_read, moderation, registration, retraction, search, vcard,
};
use crate::foundations::disco_info::{identity, info};
use crate::foundations::iq::{IqResult, result_response};
use crate::foundations::reach::Contact;
use crate::foundations::sender::Sender;
use crate::foundations::stanza_error::{StanzaCondition, StanzaError};
use crate::protocols::mam::ArchiveRequest;
use crate::protocols::vcard::vcard_of;

const SERVICE_FEATURES: &[&str] = &[
    ns::DISCO_INFO,
    ns::DISCO_ITEMS,
    ns::MUC,
    ns::PING,
    ns::OCCUPANT_ID,
    ns::RSM,
];

/// Handles or forwards an IQ. Results and errors are routed to the occupant they are addressed to.
pub(crate) async fn handle_iq(sender: &Sender, to: &Jid, stanza: &Element) -> Option<Element> {
    let is_request = matches!(stanza.attr("type"), Some("get" | "set"));
    let answered = match (&to.resource, is_request) {
        (Some(_), _) => to_occupant(sender, to, stanza, is_request).await,
        (None, true) => respond(sender, to, stanza).await.map(Some),
        (None, false) => Ok(None),
    };
    match answered {
        Ok(payload) => payload.and_then(|payload| result_response(sender, stanza, payload)),
        Err(error) if is_request => error.reply_to(stanza),
        Err(_) => None,
    }
}

async fn respond(sender: &Sender, to: &Jid, stanza: &Element) -> IqResult {
    let payload = stanza
        .children()
        .next()
        .ok_or(StanzaCondition::BadRequest)?;
    let is_set = stanza.attr("type") == Some("set");
    let state = sender.service().local();
    match (payload.name(), payload.namespace(), is_set) {
        ("ping", ns::PING, false) => Ok(None),
        ("query", ns::DISCO_INFO, false) => match payload.attr("node") {
            None => describe(sender, &state, to).map(Some),
            Some(registration::RESERVED_NICK) => {
                registration::reserved_nick(sender, &state, to).map(Some)
            }
            Some(_) => Err(StanzaCondition::ItemNotFound.into()),
        },
        ("query", ns::REGISTER, false) => registration::get(sender, &state, to).map(Some),
        ("query", ns::REGISTER, true) => {
            registration::set(sender, to, payload).await?;
            Ok(None)
        }
        ("query", ns::DISCO_ITEMS, false) => disco::items(sender, &state, to, payload).map(Some),
        ("search", ns::ROOM_SEARCH, false) if is_room_search_enabled(&state) => {
            search::handle_iq(sender, to, payload).await
        }
        ("vCard", ns::VCARD, false) if has_vcards(&state) => vcard::get(sender, &state, to).await,
        ("vCard", ns::VCARD, true) if has_vcards(&state) => {
            vcard::set(sender, to, payload).await?;
            Ok(None)
        }
        ("query", ns::MUC_ADMIN, false) => moderation::list(sender, to, payload).map(Some),
        ("query", ns::MUC_ADMIN, true) => {
            moderation::change(sender, to, payload).await?;
            Ok(None)
        }
        ("moderate", ns::MODERATE, true) | ("apply-to", ns::FASTEN, true) => {
            retraction::moderate(sender, to, payload).await?;
            Ok(None)
        }
        ("query", ns::MUC_OWNER, false) => configuration::get(sender, to).map(Some),
        ("query", ns::MUC_OWNER, true) => {
            configuration::set(sender, to, payload).await?;
            Ok(None)
        }
        (name, ns::MAM, is_set) => {
            let (room, owner, shows_senders) = archive(sender, &state, to)?;
            let request = ArchiveRequest {
                sender,
                payload,
                owner,
                address: &room,
                shows_senders,
            };
            match name {
                "query" => request.handle(is_set).await,
                "metadata" if !is_set => request.metadata().await,
                _ => Err(StanzaCondition::BadRequest.into()),
            }
        }
        _ => Err(StanzaCondition::ServiceUnavailable.into()),
    }
}

/// The room's archive, if the client may read it: a user who could not join must not read the
/// messages. The last value is whether the client may see the senders' real JIDs.
fn archive(
    sender: &Sender,
    state: &State,
    to: &Jid,
) -> Result<(BareJid, Owner, bool), StanzaError> {
    let address = address(to)?;
    let room = state.rooms.get(&address.service, &address.room);
    let room = room.ok_or(StanzaCondition::ItemNotFound)?;
    let (own, affiliation) = (
        room.occupant(sender.serial),
        affiliation(state, room, &sender.jid.bare),
    );
    if !may_read(sender, state, &address, room) {
        return Err(StanzaCondition::Forbidden.into());
    }
    let is_admin = matches!(affiliation, Some(Affiliation::Owner | Affiliation::Admin));
    let is_moderator = is_admin || own.is_some_and(|own| own.role == Role::Moderator);
    let jid = address.jid();
    let owner = Owner::Room(jid.clone(), room.since);
    Ok((jid, owner, is_moderator || shows_jids(room)))
}

/// `Some` with the result's payload if this node responds itself, `None` if it forwarded the IQ.
type Payload = Result<Option<Option<Element>>, StanzaError>;

async fn to_occupant(sender: &Sender, to: &Jid, stanza: &Element, is_request: bool) -> Payload {
    let (state, address) = (sender.service().local(), address(to)?);
    let payload = stanza.children().next();
    let room = state.rooms.get(&address.service, &address.room);
    let own = sender.occupant_jid(&state, &address).or_else(|| {
        // The server of a remote occupant answers a vCard request from the bare JID.
        let mut remote = room.filter(|_| !is_request)?.remote_occupants();
        let occupant = remote.find(|one| Jid::from(one.session.bare.clone()) == sender.jid)?;
        Some(Jid::new(address.jid(), Some(occupant.nick.clone())))
    });
    let Some((room, own)) = room.zip(own) else {
        let discovery = [ns::DISCO_INFO, ns::DISCO_ITEMS];
        let is_discovery = payload.is_some_and(|one| discovery.contains(&one.namespace()));
        return Err(match is_discovery {
            true => StanzaCondition::BadRequest.into(),
            false => StanzaCondition::NotAcceptable.into(),
        });
    };
    // Self-ping: the client checks whether it is still joined (XEP-0410).
    if is_request && own == *to && payload.is_some_and(|one| one.is("ping", ns::PING)) {
        return Ok(Some(None));
    }
    let id = stanza.attr("id").unwrap_or_default();
    let (occupant, id) = match is_request {
        true => {
            let others = sender.recipient_occupants(&state, room, &own, to, StanzaKind::Iq)?;
            let first = others.into_iter().next();
            let marked = id_prefix(&state, &own, &sender.jid) + id;
            let shares = room
                .with_nick(own.resource.as_deref().unwrap_or_default())
                .count()
                > 1;
            (first, if shares { marked } else { id.to_owned() })
        }
        false => find_requester(&state, room, to, id),
    };
    let occupant = occupant.ok_or(StanzaCondition::ItemNotFound)?;
    sender.check_reach(&occupant.session.bare, Contact::Response)?;
    let mut recipient = occupant.session.clone();
    if is_request && payload.is_some_and(|one| one.is("vCard", ns::VCARD)) {
        if !occupant.is_remote() {
            return vcard_of(sender, &state, &recipient.bare).await.map(Some);
        }
        recipient.resource = None;
    }
    let forwarded = stanza
        .clone()
        .with_attr("id", id)
        .with_attr("from", own.to_string())
        .with_attr("to", recipient.to_string());
    match sender.server.router.route(&state, &recipient, &forwarded) {
        Ok(()) => Ok(None),
        Err(_) => Err(StanzaCondition::ServiceUnavailable.into()),
    }
}

/// The prefix of a forwarded IQ's id when several clients share a nickname. It identifies the
/// requesting client without revealing its JID.
fn id_prefix(state: &State, room: &Jid, client: &Jid) -> String {
    let secret = occupant_id_secret(state);
    hearth_service::rooms::occupant_id(&secret, &room.bare, &client.to_string()) + "-"
}

/// The client that an IQ response is for, and the original id of its request.
fn find_requester(
    state: &State,
    room: &Room,
    to: &Jid,
    id: &str,
) -> (Option<Arc<Occupant>>, String) {
    let nick = to.resource.as_deref().unwrap_or_default();
    let mut clients = room.with_nick(nick);
    let own_id = |one: &Arc<Occupant>| {
        let id = id.strip_prefix(&id_prefix(state, to, &one.session))?;
        Some((Some(Arc::clone(one)), id.to_owned()))
    };
    let marked = clients.find_map(own_id);
    marked.unwrap_or_else(|| (room.with_nick(nick).next().cloned(), id.to_owned()))
}

fn describe(sender: &Sender, state: &State, to: &Jid) -> Result<Element, StanzaError> {
    let Ok(address) = address(to) else {
        let service = state.services.get(to.domain());
        let name = service.map_or("", |service| {
            service.description.as_deref().unwrap_or(&service.name)
        });
        let identity = identity("conference", "text").with_attr("name", name);
        let search =
            (is_room_search_enabled(state) && !sender.is_foreign()).then_some(ns::ROOM_SEARCH);
        let vcards = has_vcards(state).then_some(ns::VCARD);
        let features = SERVICE_FEATURES.iter().copied().chain(search).chain(vcards);
        let features: Vec<_> = features.collect();
        return Ok(info([identity], &features));
    };
    let room = state.rooms.get(&address.service, &address.room);
    let room = room.ok_or(StanzaCondition::ItemNotFound)?;
    let name = room
        .settings
        .natural_name
        .as_deref()
        .unwrap_or(&address.room);
    let identity = identity("conference", "text").with_attr("name", name);
    let mut features = features(room);
    features.extend(retraction::features());
    features.extend(has_vcards(state).then_some(ns::VCARD));
    // A hidden room tells its subject only to those who belong to it.
    let belongs = room.occupant(sender.serial).is_some()
        || affiliation(state, room, &sender.jid.bare).is_some();
    let shows_subject =
        may_read(sender, state, &address, room) && (room.settings.public || belongs);
    let room_info =
        room_info(room, shows_subject).with_children(vcard::avatar_hash_field(state, &address));
    Ok(info([identity], &features).with_child(room_info))
}

fn features(room: &Room) -> Vec<&'static str> {
    let settings = &room.settings;
    let one_of = |is_set: bool, yes: &'static str, no: &'static str| if is_set { yes } else { no };
    // Clients that see these features fetch the history from the archive.
    let archive: &[&str] = match settings.log_enabled {
        true => &[ns::MAM, ns::MAM_EXTENDED, ns::FULL_TEXT, ns::RSM],
        false => &[],
    };
    let mut features = vec![
        ns::MUC,
        ns::DISCO_INFO,
        ns::OCCUPANT_ID,
        ns::STANZA_ID,
        ns::MUC_STABLE_ID,
        ns::MUC_SELF_PING,
        ns::REGISTER,
        ns::MUC_REGISTER,
        ns::MUC_REQUEST,
        one_of(settings.public, "muc_public", "muc_hidden"),
        one_of(settings.persistent, "muc_persistent", "muc_temporary"),
        one_of(settings.members_only, "muc_membersonly", "muc_open"),
        one_of(settings.moderated, "muc_moderated", "muc_unmoderated"),
        one_of(
            settings.required_password().is_some(),
            "muc_passwordprotected",
            "muc_unsecured",
        ),
        one_of(
            settings.can_anyone_discover_jid,
            "muc_nonanonymous",
            "muc_semianonymous",
        ),
    ];
    features.extend(archive);
    features
}

fn room_info(room: &Room, shows_subject: bool) -> Element {
    let field = |name: &str, kind: &str, text: String| {
        let value = Element::new("value", ns::DATA).with_text(text);
        Element::new("field", ns::DATA)
            .with_attr("var", name)
            .with_attr("type", kind)
            .with_child(value)
    };
    let description = room.settings.description.as_deref().unwrap_or_default();
    let subject = room
        .subject
        .as_ref()
        .filter(|_| shows_subject)
        .map_or("", |subject| &*subject.text);
    let fields = [
        field("FORM_TYPE", "hidden", ns::MUC_ROOM_INFO.into()),
        field(
            "muc#roominfo_description",
            "text-single",
            description.into(),
        ),
        field("muc#roominfo_subject", "text-single", subject.into()),
        field(
            "muc#roominfo_occupants",
            "text-single",
            room.iter().count().to_string(),
        ),
    ];
    let form = Element::new("x", ns::DATA).with_attr("type", "result");
    form.with_children(fields)
}
