//! Validates imported objects and converts them to the types of the state.
//!
//! Nothing here reads the state, so a dump can be checked before a cluster exists.

use std::collections::BTreeMap;

use hearth_base::clock::Timestamp;
use hearth_base::groupjid;
use hearth_base::jid::{BareJid, Domain, Jid, Localpart, Resource};
use hearth_base::secrets::{DEFAULT_ITERATIONS, Verifier};
use hearth_base::userref::user_reference;
use hearth_base::xml::is_allowed;
use hearth_state::communication_rules::Rule as CommunicationRule;
use hearth_state::components::Credentials;
use hearth_state::federation::Rule;
use hearth_state::groups::Definition as GroupDefinition;
use hearth_state::messages::{Handling, ImportedMessage, Message as Sent};
use hearth_state::properties::{ARCHIVE_MAX_AGE, canonical_key};
use hearth_state::pubsub::{self, Host, Limits, NodeImport, Setting};
use hearth_state::rooms;
use hearth_state::rooms::{Address, AffiliationEntry, Definition, ImportedRoomState, UserOrGroup};
use hearth_state::rosters::{Contact, ImportedRoster, REQUEST_SIZE_MAX};
use hearth_state::services::{MucService, domain_of};
use hearth_state::shared_bookmarks::Bookmark;
use hearth_state::users::User;
use hearth_xml::{Element, StanzaText, ns};

use super::line::{
    Account, ChatService, Document, ExternalComponent, Group, ImportedBookmark, ImportedRule,
    Message, Node, RemoteDomain, Room, RoomName, RoomVcard, Roster,
};
use crate::Invalid;
use crate::accounts::users::{KEY_MAX, NAME_MAX, USERNAME_MAX};
use crate::chat::communication_rules::{parse_action, parse_party};
use crate::chat::federation::{POLICIES, parse_domain};
use crate::chat::groups;
use crate::chat::profiles::VCARD_MAX;
use crate::chat::rooms::services;
use crate::chat::rosters::{GROUPS_MAX, JID_MAX, NICKNAME_MAX};
use crate::chat::shared_bookmarks::parse_room;

/// The largest element of private storage, in bytes.
pub(crate) const PRIVATE_MAX: usize = 256 << 10;
/// The largest payload of an item, in bytes.
pub(crate) const PAYLOAD_MAX: usize = 1 << 20;
/// The longest name of a node or an item, in bytes.
const NODE_NAME_MAX: usize = 1023;
/// The maximum length of a room's title, description, subject or password.
pub const ROOM_TEXT_MAX: usize = 4_000;

type Checked<T> = Result<T, Invalid>;

fn invalid(reason: impl Into<String>) -> Invalid {
    Invalid::Import(reason.into())
}

/// Validates a username.
pub(crate) fn username(raw_username: &str) -> Checked<Localpart> {
    let name =
        Localpart::parse(raw_username).map_err(|_| Invalid::Username(raw_username.to_owned()))?;
    Invalid::check_length(&name, USERNAME_MAX, "username", raw_username)?;
    Ok(name)
}

/// Validates an account. Its creation time defaults to `now`.
pub fn account(account: Account, now: Timestamp) -> Checked<(Localpart, User)> {
    let name = username(&account.username)?;
    let text = |text: Option<String>, what| -> Checked<Option<Box<str>>> {
        let text = text.filter(|text| !text.trim().is_empty());
        Invalid::check_length(text.as_deref().unwrap_or_default(), NAME_MAX, what, &name)?;
        Ok(text.map(Into::into))
    };

    let mut credentials = account.credentials.into_iter();
    let verifier = match credentials.next() {
        Some(first) => Verifier::new(first, credentials.next()),
        None => Verifier::dummy(DEFAULT_ITERATIONS),
    };

    let is_valid_key =
        |key: &String| (1..=KEY_MAX).contains(&key.chars().count()) && key.chars().all(is_allowed);
    if !account.properties.iter().all(|(key, _)| is_valid_key(key)) {
        return Err(Invalid::Property(name.to_string()));
    }
    let properties: BTreeMap<String, String> = account.properties.into_iter().collect();

    let created = account.created.unwrap_or(now);
    let user = User {
        name: text(account.name, "name")?,
        email: text(account.email, "email")?,
        verifier,
        created,
        modified: account.modified.unwrap_or(created),
        properties: properties.into_iter().collect(),
        permissions: None,
        entry: None,
    };
    Ok((name, user))
}

pub fn service(service: ChatService, server: &Domain) -> Checked<(Domain, MucService)> {
    let ChatService {
        name,
        description,
        hidden,
    } = service;
    let domain = domain_of(&name, server).ok_or_else(|| Invalid::ServiceName(name.clone()))?;
    let description = description.filter(|text| !text.trim().is_empty());
    let text = description.as_deref().unwrap_or_default();
    Invalid::check_length(text, services::DESCRIPTION_MAX, "description", &name)?;
    let service = MucService {
        name,
        description,
        hidden,
    };
    Ok((domain, service))
}

/// # Errors
/// The name is not a subdomain, or the secret is empty or too long.
pub fn component(component: ExternalComponent, server: &Domain) -> Checked<Credentials> {
    let ExternalComponent { name, secret } = component;
    let domain = domain_of(&name, server);
    let domain =
        domain.ok_or_else(|| invalid("the name of the component is not a valid subdomain"))?;
    crate::chat::components::credentials(domain, &secret.0)
}

/// # Errors
/// The domain or the policy is invalid.
pub fn remote_domain(remote: &RemoteDomain) -> Checked<(Domain, Rule)> {
    let known = POLICIES
        .into_iter()
        .find(|(name, _)| *name == remote.policy);
    let (_, policy) = known.ok_or_else(|| invalid("the policy must be allow, deny or push"))?;
    let dialback = remote.dialback;
    Ok((parse_domain(&remote.domain)?, Rule { policy, dialback }))
}

pub(super) fn communication_rule(
    rule: &ImportedRule,
    server: &Domain,
) -> Checked<CommunicationRule> {
    Ok(CommunicationRule {
        action: parse_action(&rule.action)?,
        from: parse_party(&rule.from, server)?,
        to: parse_party(&rule.to, server)?,
        is_enabled: rule.enabled,
        description: rule.description.clone(),
    })
}

pub(super) fn shared_bookmark(
    line: &ImportedBookmark,
    server: &Domain,
) -> Checked<(Address, Bookmark)> {
    let users = line.users.iter().map(|name| username(name));
    let bookmark = Bookmark {
        name: line.name.clone().filter(|name| !name.trim().is_empty()),
        autojoin: line.autojoin,
        is_for_everyone: line.everyone,
        groups: line
            .groups
            .iter()
            .map(|name| name.as_str().into())
            .collect(),
        users: users.collect::<Checked<_>>()?,
    };
    Ok((parse_room(&line.room, server)?, bookmark))
}

/// Why no import sets this property, if that is so.
pub fn withheld_property(key: &str, value: &str) -> Option<String> {
    (canonical_key(key) == ARCHIVE_MAX_AGE).then(|| {
        let days = value.trim().parse::<u32>();
        let days = days.map_or_else(|_| "DAYS".to_owned(), |days| days.to_string());
        format!("is not applied, so the imported messages are kept for as long as this cluster keeps its own: to apply it, run hearth property set {ARCHIVE_MAX_AGE} {days}")
    })
}

/// Parses one XML element of at most `max_bytes` bytes.
fn element(text: &str, max_bytes: usize, what: &'static str) -> Checked<Element> {
    if text.len() > max_bytes {
        return Err(invalid(format!(
            "{what} is larger than {} KiB",
            max_bytes / 1024
        )));
    }
    let read = Element::stored(text);
    read.map_err(|_| invalid(format!("{what} is not well-formed XML")))
}

/// Parses the vCard of a user or a room.
pub fn vcard_element(text: &str) -> Checked<Element> {
    let vcard = element(text.trim(), VCARD_MAX, "the vCard")?;
    match vcard.is("vCard", ns::VCARD) {
        true => Ok(vcard),
        false => Err(invalid("the root element is not a vCard")),
    }
}

pub fn vcard(document: Document) -> Checked<(Localpart, String)> {
    let name = username(&document.username)?;
    vcard_element(&document.xml)?;
    Ok((name, document.xml.trim().to_owned()))
}

/// Returns the vCard as canonical XML, the form in which all PubSub items are stored.
pub fn room_vcard(vcard: &RoomVcard, server: &Domain) -> Checked<(Address, String)> {
    let address = address(&vcard.room, server)?;
    Ok((address, vcard_element(&vcard.xml)?.to_string()))
}

/// Validates an element of private XML storage. Returns its owner, its key and the element.
pub fn private(document: Document) -> Checked<(Localpart, String, String)> {
    let name = username(&document.username)?;
    let stored = element(document.xml.trim(), PRIVATE_MAX, "the private element")?;
    if stored.namespace().is_empty() || stored.namespace() == ns::PRIVATE {
        return Err(invalid("the private element has no namespace of its own"));
    }
    let key = format!("{} {}", stored.namespace(), stored.name());
    Ok((name, key, document.xml.trim().to_owned()))
}

/// An item's payload as canonical XML.
pub fn payload(raw_payload: &str) -> Checked<String> {
    match raw_payload.trim() {
        "" => Ok(String::new()),
        text => element(text, PAYLOAD_MAX, "the item").map(|read| read.to_string()),
    }
}

/// Whether this is a valid node name or item id.
pub fn is_node_name(name: &str) -> bool {
    (1..=NODE_NAME_MAX).contains(&name.len())
}

/// Validates a PubSub node. Missing timestamps of the node and its items default to `now`.
pub fn node(node: Node, limits: Limits, now: Timestamp) -> Checked<NodeImport> {
    let host = match &node.username {
        Some(name) => Host::Account(username(name)?),
        None => Host::Service,
    };
    if !is_node_name(&node.name) || !node.items.iter().all(|item| is_node_name(&item.id)) {
        return Err(invalid("a node or an item has no name, or a very long one"));
    }

    let mut settings = node.settings;
    if !node.items.is_empty() {
        // The source server persisted these items, whatever the node's configuration says.
        settings.push(Setting::Persists(true));
    }

    let affiliation = |(address, what): (String, _)| Ok((jid(&address)?.into_bare(), what));
    let subscription = |(address, how): (String, _)| Ok((jid(&address)?, how));
    let item = |item: super::line::Item| {
        let publisher = item.publisher.as_deref().map(jid).transpose()?;
        Ok(pubsub::ImportedItem {
            payload: payload(&item.payload)?.into(),
            id: item.id.into(),
            at: item.at.unwrap_or(now),
            publisher: publisher.map(Jid::into_bare),
        })
    };
    Ok(NodeImport {
        address: pubsub::Address::new(host, &node.name),
        created: node.created.unwrap_or(now),
        settings,
        affiliations: node
            .affiliations
            .into_iter()
            .map(affiliation)
            .collect::<Checked<_>>()?,
        subscriptions: node
            .subscriptions
            .into_iter()
            .map(subscription)
            .collect::<Checked<_>>()?,
        items: node.items.into_iter().map(item).collect::<Checked<_>>()?,
        replaces: false,
        limits: Limits {
            payload: u32::try_from(PAYLOAD_MAX).unwrap_or(u32::MAX),
            ..limits
        },
    })
}

fn jid(text: &str) -> Checked<Jid> {
    Jid::parse(text).map_err(|_| Invalid::Jid(text.to_owned()))
}

/// Validates a user's roster and pending subscription requests.
pub fn roster(roster: Roster) -> Checked<ImportedRoster> {
    let owner = username(&roster.username)?;
    let mut contacts = BTreeMap::new();
    for contact in roster.contacts {
        let jid = jid(&contact.jid)?.into_bare();
        Invalid::check_length(&jid, JID_MAX, "jid", &owner)?;
        contacts.insert(jid, roster_item(contact, &owner)?);
    }

    let request = |(from, content): (String, String)| {
        let from = jid(&from)?.into_bare();
        let content = content_of(&content).filter(|text| text.len() <= REQUEST_SIZE_MAX);
        Ok((from, content.unwrap_or_default().into()))
    };
    let requests = roster.requests.into_iter().map(request);
    Ok(ImportedRoster {
        owner,
        contacts: contacts.into_iter().collect(),
        requests: requests.collect::<Checked<_>>()?,
    })
}

/// Validates a roster item. Blank, repeated and surplus groups are dropped.
fn roster_item(contact: super::line::Contact, owner: &Localpart) -> Checked<Contact> {
    let nickname = contact.nickname.filter(|name| !name.is_empty());
    let raw_nickname = nickname.as_deref().unwrap_or_default();
    Invalid::check_length(raw_nickname, NICKNAME_MAX, "nickname", owner)?;

    let mut groups: Vec<Box<str>> = Vec::new();
    for group in contact.groups {
        Invalid::check_length(&group, NICKNAME_MAX, "group", owner)?;
        Invalid::check_xml_chars(&group, "The roster group")?;
        if !group.trim().is_empty() && !groups.iter().any(|other| **other == *group) {
            groups.push(group.into());
        }
    }
    groups.truncate(GROUPS_MAX);

    Ok(Contact {
        nickname: nickname.map(Into::into),
        groups: groups.into(),
        subscription: contact.subscription,
        pending_out: contact.asked && !contact.subscription.has_to(),
        pre_approved: contact.approved && !contact.subscription.has_from(),
    })
}

/// The children of a presence stanza, as canonical XML.
fn content_of(presence: &str) -> Option<String> {
    let presence = client_element(presence)?;
    Some(presence.children().map(ToString::to_string).collect())
}

/// Parses an element that inherited the `jabber:client` namespace from its stream.
fn client_element(text: &str) -> Option<Element> {
    let wrapped = format!("<x xmlns='{}'>{text}</x>", ns::CLIENT);
    let wrapper = Element::stored(&wrapped).ok()?;
    let mut children = wrapper.children();
    let element = children.next()?.clone();
    children.next().is_none().then_some(element)
}

pub fn group(group: Group, server: &Domain) -> Checked<(String, GroupDefinition)> {
    let Group {
        name,
        description,
        shared,
        mut sharing,
        admins,
        members,
    } = group;
    groups::check_name(&name)?;
    groups::check_sharing(&name, &mut sharing)?;
    let text = description.as_deref().unwrap_or_default();
    Invalid::check_length(text, groups::DESCRIPTION_MAX, "description", &name)?;

    let parse_jids = |list: Vec<String>| -> Checked<Option<Vec<BareJid>>> {
        let user = |text: String| user_reference(&text, server).map_err(|_| Invalid::Member(text));
        list.into_iter().map(user).collect::<Checked<_>>().map(Some)
    };
    let definition = GroupDefinition {
        description: description.map(Into::into),
        shared,
        sharing: Some(sharing),
        admins: parse_jids(admins)?,
        members: parse_jids(members)?,
        ..GroupDefinition::default()
    };
    Ok((name, definition))
}

pub fn address(name: &RoomName, server: &Domain) -> Checked<Address> {
    let service = domain_of(&name.service, server);
    let service = service.ok_or_else(|| Invalid::ServiceName(name.service.clone()))?;
    let room = Localpart::parse(&name.room).map_err(|_| Invalid::RoomName(name.room.clone()))?;
    Ok(Address { service, room })
}

pub fn room(room: Room, server: &Domain) -> Checked<Definition> {
    let address = address(&room.name, server)?;

    let settings = &room.settings;
    let password = settings.password.as_ref().map(rooms::Password::expose);
    let subject = room.subject.as_ref().map(|subject| subject.text.as_str());
    let texts = [
        settings.natural_name.as_deref(),
        settings.description.as_deref(),
        password,
        subject,
    ];
    for text in texts.into_iter().flatten() {
        Invalid::check_length(text, ROOM_TEXT_MAX, "text", &address.room)?;
    }

    let mut nicks = Vec::new();
    let mut affiliations = Vec::new();
    for one in room.affiliations {
        let affiliate = jid(&one.jid)?;
        let name = groupjid::decode(&affiliate);
        let nick = one.nickname.filter(|nick| !nick.is_empty());
        if let Some(nick) = nick.and_then(|nick| Resource::parse(&nick).ok()) {
            nicks.push((affiliate.bare.clone(), nick));
        }
        affiliations.push(AffiliationEntry {
            affiliation: one.affiliation,
            name: name.map_or_else(
                || UserOrGroup::Jid(affiliate.bare.into()),
                UserOrGroup::Group,
            ),
            must_be_unique: false,
        });
    }

    let subject = room.subject.filter(|subject| !subject.text.is_empty());
    let imported = ImportedRoomState {
        subject: subject.as_ref().and_then(|subject| {
            let by = subject.by.as_deref();
            let by = by.and_then(|by| Resource::parse(by).ok());
            subject.at.map(|at| (at, by))
        }),
        nicks,
    };

    Ok(Definition {
        service: Some(room.name.service),
        address,
        permitted: true,
        settings: room.settings,
        subject: subject.map(|subject| subject.text.into()),
        created: room.created,
        modified: room.modified,
        affiliations,
        invite: false,
        imported: Some(imported),
        overwrite: None,
    })
}

/// Whether the text is a well-formed message stanza.
pub fn is_message(text: &str) -> bool {
    client_element(text).is_some_and(|one| one.is("message", ns::CLIENT))
}

/// The namespace of archive markers that only the source server can interpret.
const MAM_TMP_NS: &str = "urn:xmpp:mam:tmp";
const ADDRESSES_NS: &str = "http://jabber.org/protocol/address";

/// Removes the stanza ids and other marks that the source server has added to a message.
fn strip_server_marks(stanza: &mut Element, server: &Domain) {
    let is_ours = |by: Option<&str>| {
        by.is_none_or(|by| by == server.as_str() || by.ends_with(&format!(".{server}")))
    };
    stanza.retain_children(|child| match child.namespace() {
        ns::STANZA_ID => child.name() != "stanza-id",
        ns::DELAY => !is_ours(child.attr("from")),
        ns::OCCUPANT_ID | MAM_TMP_NS => false,
        // An `ofrom` address can reveal the real JID of a room occupant.
        ADDRESSES_NS => child
            .children()
            .all(|one| one.attr("type") != Some("ofrom")),
        _ => true,
    });
}

pub fn message(message: Message, server: &Domain) -> Checked<ImportedMessage> {
    let from = jid(&message.from)?;
    let to = jid(&message.to)?;
    let stanza = client_element(&message.stanza).filter(|one| one.is("message", ns::CLIENT));
    let mut stanza = stanza.ok_or_else(|| invalid("the message is not well-formed XML"))?;
    strip_server_marks(&mut stanza, server);

    let body = stanza.child("body", ns::CLIENT).map(|body| body.text());
    let body = body.map(|text| Box::from(&*text));
    let groupchat = match &message.said_by {
        Some(by) => Some((jid(by)?, body.clone().unwrap_or_default())),
        None => None,
    };
    let handling = Handling {
        is_chat: stanza.attr("type") == Some("chat"),
        has_body: body.is_some(),
        is_transient: stanza.child("no-permanent-store", ns::HINTS).is_some(),
        ..Handling::default()
    };

    stanza.remove_attr("from");
    Ok(ImportedMessage {
        at: message.at,
        message: Sent {
            from,
            to,
            stanza: StanzaText::new(stanza).as_str().into(),
            handling,
        },
        is_offline: message.waits,
        groupchat,
    })
}
