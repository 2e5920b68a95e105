//! Exports server-wide data that XEP-0227 does not cover: groups, rooms with their messages, PubSub
//! nodes, shared bookmarks, federation and communication rules, and system properties except the secret ones.
//!
//! Each is a JSON object (XEP-0335) in the format that `POST /hearth/v1/import` accepts.

use std::io;
use std::sync::Arc;

use hearth_base::jid::{BareJid, Domain};
use hearth_state::affiliations::{Affiliate, Affiliation};
use hearth_state::groups::Role;
use hearth_state::messages::Archived;
use hearth_state::properties::CLUSTER_KEY;
use hearth_state::pubsub::{Host, Node as Stored};
use hearth_state::rooms::{Address, Room as StoredRoom};
use hearth_state::services::label;
use hearth_state::{CollectionId, State};
use hearth_xml::XmlWriter;

use super::{ExportSource, lost_groups};
use crate::chat::federation::policy_name;
use crate::chat::pubsub::read;
use crate::common::properties::is_masked;
use crate::transfer::import::line::{
    Affiliated, ChatService, Group, ImportedBookmark, ImportedRule, ImportedRules, Item, Line,
    Message, Node, Property, RemoteDomain, Room, RoomName, RoomVcard, Subject,
};

/// The XML namespace of server-wide data, and of attributes that Hearth adds to other elements.
pub const SERVER_NS: &str = "urn:hearth:server:0";
/// The namespace of JSON containers (XEP-0335).
pub const JSON_NS: &str = "urn:xmpp:json:0";
/// The element that names a secret property, which an export leaves out.
pub const OMITTED_PROPERTY: &str = "omitted-property";
/// The attribute with an item's publication time.
pub(crate) const PUBLISHED_AT_ATTRIBUTE: &str = "h:at";
/// The maximum size of the PubSub items in one JSON object, in bytes.
const ITEM_BATCH_BYTES: u64 = 256 << 10;

/// In the order of the document, in which a section refers only to earlier ones.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Section {
    Services,
    Groups,
    Rooms,
    Nodes,
    RoomMessages,
    Bookmarks,
    CommunicationRules,
    FederationRules,
    Properties,
}

fn section_of(collection: CollectionId) -> Option<Section> {
    use CollectionId::*;

    match collection {
        Services => Some(Section::Services),
        Groups => Some(Section::Groups),
        Rooms => Some(Section::Rooms),
        PubSub => Some(Section::Nodes),
        Messages => Some(Section::RoomMessages),
        SharedBookmarks => Some(Section::Bookmarks),
        CommunicationRules => Some(Section::CommunicationRules),
        Federation => Some(Section::FederationRules),
        Properties => Some(Section::Properties),

        // Written with each account, as are its own nodes and messages.
        Users | Lockouts | Rosters | Vcards | Private | Blocks => None,
        // Only in the export of a user's personal data.
        Sessions | Audit | Logins | Devices | Files | LoginTokens | Identities | KnownNetworks => {
            None
        }
        // Only in a backup.
        Keys | Webhooks | Components | Certificates | Nodes | Changes | Jobs | Cleanups
        | Undeletions | Atomic => None,
    }
}

pub(crate) fn write(source: &ExportSource, xml: &mut XmlWriter) -> io::Result<()> {
    let state = &source.archive.state;

    xml.open("server", &[("xmlns", SERVER_NS)])?;
    for section in CollectionId::parts(section_of) {
        match section {
            Section::Services => services(state, xml),
            Section::Groups => groups(state, xml),
            Section::Rooms => rooms(source, xml),
            Section::Nodes => (state.pubsub.after(&Host::Service, ""))
                .try_for_each(|(name, node)| nodes(source, xml, name, node)),
            Section::RoomMessages => persistent_rooms(state)
                .try_for_each(|(address, room)| messages(source, xml, &address, room)),
            Section::Bookmarks => bookmarks(state, xml),
            Section::CommunicationRules => communication_rules(state, &source.domain, xml),
            Section::FederationRules => federation_rules(state, xml),
            Section::Properties => properties(state, xml),
        }?;
    }
    xml.close("server")
}

fn services(state: &State, xml: &mut XmlWriter) -> io::Result<()> {
    for (_, service) in state.services.iter() {
        let service = ChatService {
            name: service.name.clone(),
            description: service.description.clone(),
            hidden: service.hidden,
        };
        line(xml, &Line::Service(service))?;
    }
    Ok(())
}

fn groups(state: &State, xml: &mut XmlWriter) -> io::Result<()> {
    for (name, group) in state.groups.iter() {
        let jids_with_role = |role| group.with_role(role).map(BareJid::to_string).collect();
        let group = Group {
            name: name.to_string(),
            description: group.description.as_deref().map(str::to_owned),
            shared: group.shared,
            sharing: group.sharing.clone(),
            admins: jids_with_role(Role::Admin),
            members: jids_with_role(Role::Member),
        };
        line(xml, &Line::Group(group))?;
    }

    for group in lost_groups::groups(state) {
        line(xml, &Line::Group(group))?;
    }
    Ok(())
}

/// Temporary rooms are destroyed when their last occupant leaves, so they are not exported.
fn persistent_rooms(state: &State) -> impl Iterator<Item = (Address, &Arc<StoredRoom>)> {
    state
        .rooms
        .iter()
        .filter(|(_, room)| room.settings.persistent)
}

fn rooms(source: &ExportSource, xml: &mut XmlWriter) -> io::Result<()> {
    let state = &source.archive.state;

    for (address, stored) in persistent_rooms(state) {
        let room = room(state, &address, stored, &source.domain);
        line(xml, &Line::Room(Box::new(room)))?;
    }
    for (address, _) in persistent_rooms(state) {
        vcard(source, xml, &address)?;
    }
    for address in state.rooms.retired() {
        line(xml, &Line::Retired(name(address, &source.domain)))?;
    }
    Ok(())
}

fn bookmarks(state: &State, xml: &mut XmlWriter) -> io::Result<()> {
    for (room, bookmark) in state.shared_bookmarks.iter() {
        let bookmark = ImportedBookmark::of(room, bookmark);
        line(xml, &Line::SharedBookmark(bookmark))?;
    }
    Ok(())
}

fn communication_rules(state: &State, domain: &Domain, xml: &mut XmlWriter) -> io::Result<()> {
    let stored = state.communication_rules.list().iter();
    let rules: Vec<_> = stored
        .flat_map(|(_, rule)| lost_groups::rules(state, rule))
        .map(|rule| ImportedRule::of(&rule, domain))
        .collect();

    if rules.is_empty() {
        return Ok(());
    }
    line(xml, &Line::CommunicationRules(ImportedRules { rules }))
}

fn federation_rules(state: &State, xml: &mut XmlWriter) -> io::Result<()> {
    for (domain, rule) in state.federation.rules() {
        let remote = RemoteDomain {
            domain: domain.to_string(),
            policy: policy_name(rule.policy).to_owned(),
            dialback: rule.dialback,
        };
        line(xml, &Line::RemoteDomain(remote))?;
    }
    Ok(())
}

fn properties(state: &State, xml: &mut XmlWriter) -> io::Result<()> {
    let exported = state
        .properties
        .iter()
        .filter(|(key, _)| **key != CLUSTER_KEY);
    for (key, stored) in exported {
        // Neither a mask nor an empty value stands in for a secret, because an import would store it.
        if is_masked(state, key) {
            if !stored.value.is_empty() {
                xml.empty(OMITTED_PROPERTY, &[("key", key)])?;
                xml.raw("\n")?;
            }
            continue;
        }

        let property = Property {
            key: key.clone(),
            value: stored.value.clone(),
            replaces: false,
        };
        line(xml, &Line::Property(property))?;
    }
    Ok(())
}

fn line(xml: &mut XmlWriter, line: &Line) -> io::Result<()> {
    xml.text("json", &[("xmlns", JSON_NS)], &serde_json::to_string(line)?)?;
    xml.raw("\n")
}

fn name(address: &Address, domain: &Domain) -> RoomName {
    RoomName {
        service: label(&address.service, domain).to_owned(),
        room: address.room.to_string(),
    }
}

fn room(state: &State, address: &Address, room: &StoredRoom, domain: &Domain) -> Room {
    let bans = lost_groups::bans(state, &room.affiliations);
    let bans = bans.iter().map(|group| (group, Affiliation::Outcast));
    let affiliations = room.affiliations.in_order().into_iter().chain(bans);

    let affiliated = affiliations.map(|(affiliate, affiliation)| Affiliated {
        jid: affiliate.jid(domain),
        affiliation,
        nickname: match affiliate {
            Affiliate::User(jid) => room.affiliations.nick(jid).map(ToString::to_string),
            Affiliate::Group(_) => None,
        },
    });
    Room {
        name: name(address, domain),
        settings: (*room.settings).clone(),
        subject: room.subject.as_ref().map(|subject| Subject {
            text: subject.text.to_string(),
            at: Some(subject.at),
            by: subject.by.as_ref().map(ToString::to_string),
        }),
        created: Some(room.created),
        modified: Some(room.modified),
        affiliations: affiliated.collect(),
    }
}

fn vcard(source: &ExportSource, xml: &mut XmlWriter, address: &Address) -> io::Result<()> {
    let Some(item) = source.archive.state.pubsub.vcard_of(address) else {
        return Ok(());
    };
    let found = read(&*source.tables, Arc::clone(item)).map_err(io::Error::other)?;
    let Some((_, vcard)) = found else {
        return Ok(());
    };
    let vcard = RoomVcard {
        room: name(address, &source.domain),
        xml: vcard.to_string(),
    };
    line(xml, &Line::RoomVcard(vcard))
}

/// Writes a node of the PubSub service. A large node is split into several objects.
fn nodes(
    source: &ExportSource,
    xml: &mut XmlWriter,
    name: &str,
    stored: &Stored,
) -> io::Result<()> {
    let affiliations = stored.affiliations();
    let subscriptions = stored.subscriptions();
    let node = Node {
        username: None,
        name: name.to_owned(),
        created: Some(stored.created),
        settings: stored.config.settings(),
        affiliations: affiliations
            .map(|(jid, affiliation)| (jid.to_string(), affiliation))
            .collect(),
        subscriptions: subscriptions
            .map(|(jid, subscription)| (jid.to_string(), subscription))
            .collect(),
        items: Vec::new(),
    };
    let (mut part, mut size) = (node.clone(), 0);
    for item in stored.items() {
        let found = read(&*source.tables, Arc::clone(item)).map_err(io::Error::other)?;
        let Some((item, payload)) = found else {
            continue;
        };
        size += u64::from(item.size);
        if size > ITEM_BATCH_BYTES && !part.items.is_empty() {
            let full = std::mem::replace(&mut part, node.clone());
            line(xml, &Line::Node(Box::new(full)))?;
            size = u64::from(item.size);
        }
        part.items.push(Item {
            id: item.id.to_string(),
            payload: payload.to_string(),
            at: Some(item.at),
            publisher: item.publisher.as_ref().map(ToString::to_string),
        });
    }
    line(xml, &Line::Node(Box::new(part)))
}

/// Writes the groupchat messages of a room.
fn messages(
    source: &ExportSource,
    xml: &mut XmlWriter,
    address: &Address,
    room: &StoredRoom,
) -> io::Result<()> {
    for found in source.archive.listed().of_room(&address.jid(), room.since) {
        let Archived {
            at,
            message,
            publisher,
            ..
        } = found?.archived;
        let Some(publisher) = publisher else {
            continue;
        };
        let message = Message {
            at,
            from: message.from.to_string(),
            to: message.to.to_string(),
            stanza: message.stanza.to_string(),
            waits: false,
            said_by: Some(publisher.to_string()),
        };
        line(xml, &Line::Message(message))?;
    }
    Ok(())
}
