//! Exports the account and personal data that XEP-0227 does not cover.

use std::io;

use hearth_base::clock::Timestamp;
use hearth_base::jid::BareJid;
use hearth_state::affiliations::Affiliate;
use hearth_state::audit::Entry;
use hearth_state::groups::Role;
use hearth_state::known_networks::{Networks, Principal};
use hearth_state::messages::MessageLocation;
use hearth_state::sessions::Session;
use hearth_xml::XmlWriter;

use super::account::Account;
use crate::chat::audit::{AccountTopic, each_about};
use crate::chat::files::file_url;

/// The XML namespace of this data.
pub const PERSONAL_DATA_NS: &str = "urn:hearth:person:0";

pub(crate) fn write(account: &Account, xml: &mut XmlWriter) -> io::Result<()> {
    let state = account.state();
    let since = state.lockouts.since(account.username);
    let is_admin = state.has_administrator_role(account.username, &account.source.domain);
    let user = state.users.get(account.username);
    let time = |at: Option<Timestamp>| at.map(Timestamp::to_stamp).unwrap_or_default();
    let attributes = [
        ("xmlns", PERSONAL_DATA_NS),
        ("created", &*time(user.map(|user| user.created))),
        ("modified", &*time(user.map(|user| user.modified))),
        ("locked", &*time(since)),
        (
            "last-seen",
            &*time(state.sessions.last_seen(account.username)),
        ),
        ("administrator", if is_admin { "true" } else { "" }),
    ];
    xml.open("person", &attributes)?;
    if let Some(user) = user {
        for (name, text) in [("name", &user.name), ("email", &user.email)] {
            text.iter().try_for_each(|text| xml.text(name, &[], text))?;
        }
        for (key, value) in &user.properties {
            xml.text("property", &[("key", key)], value)?;
        }
    }
    if !account.contents.is_personal {
        return xml.close("person");
    }
    write_memberships(account, xml)?;
    if let Some(entry) = user.and_then(|user| user.entry.as_ref()) {
        if let Some(vcard) = &entry.own_vcard {
            xml.open("own-vcard", &[])?;
            xml.raw(&account.redacted(vcard))?;
            xml.close("own-vcard")?;
        }
        if let Some(photo) = &entry.own_photo {
            xml.text("own-photo", &[("type", &photo.media_type)], &photo.data)?;
        }
    }
    for (_, file) in state
        .files
        .of(&hearth_state::files::Owner::User(account.username.clone()))
    {
        let attributes = [
            ("name", &*file.name),
            ("type", &file.media_type),
            ("size", &file.size.to_string()),
            ("time", &file.uploaded.to_stamp()),
            (
                "address",
                &file_url(&account.source.files_url, &file.id, &file.name),
            ),
        ];
        xml.empty("file", &attributes)?;
    }
    for session in state.sessions.of(account.username) {
        write_session(account, xml, session)?;
    }
    for device in state.devices.of(account.username) {
        let attributes = [
            ("id", &*device.id.to_string()),
            ("software", device.software.as_deref().unwrap_or_default()),
            ("name", device.name.as_deref().unwrap_or_default()),
            ("first-login", &*device.first_login.to_stamp()),
            ("last-login", &*device.last_login.to_stamp()),
        ];
        xml.empty("device", &attributes)?;
    }
    let principal = Principal::Account(account.username.clone());
    for network in state
        .known_networks
        .of(&principal)
        .into_iter()
        .flat_map(Networks::iter)
    {
        xml.empty("login-network", &[("address", &*network.to_string())])?;
    }
    // The node and the options of a registration are credentials.
    for registration in state.messages.push.of(account.username) {
        let attributes = [
            ("service", &*registration.target.service.to_string()),
            ("created", &*registration.created.to_stamp()),
        ];
        xml.empty("push", &attributes)?;
    }
    for token in state.login_tokens.of(account.username, Timestamp::now()) {
        let attributes = [
            ("name", token.name.as_deref().unwrap_or_default()),
            ("created", &*token.created.to_stamp()),
            ("expires", &*token.expires.to_stamp()),
        ];
        xml.empty("login-token", &attributes)?;
    }
    if let Some(binding) = state.identities.of(account.username) {
        let attributes = [
            ("issuer", &*binding.identity.issuer),
            ("subject", &*binding.identity.subject),
            ("since", &*binding.since.to_stamp()),
            ("last-login", &*binding.last_login.to_stamp()),
        ];
        xml.empty("single-sign-on", &attributes)?;
    }
    for login in state.logins.of(account.username) {
        let attributes = [
            ("address", &*login.address.to_string()),
            ("since", &*login.since.to_stamp()),
            ("used", &*login.last_used.to_stamp()),
        ];
        xml.empty("console-login", &attributes)?;
    }
    xml.open("written-elsewhere", &[])?;
    let written = &account.source.archive;
    for found in written.written_elsewhere(account.username, &account.jid) {
        account.result(xml, &found?)?;
    }
    xml.close("written-elsewhere")?;
    for (owner, children) in state.rosters.requests_from(&account.jid) {
        let to = BareJid::new(Some(&owner), &account.source.domain);
        account.subscription_request(xml, (&account.jid, &to), children)?;
    }
    write_room_texts(account, xml)?;
    account.items_elsewhere(xml)?;
    let tables = &*account.source.tables;
    if let Some(topic) = AccountTopic::new(state, account.username) {
        each_about(tables, &state.audit, topic, |one| entry(xml, one))?;
    }
    xml.close("person")
}

/// Writes the user's messages in the histories of rooms, unless they have expired, and the subjects that they have set.
fn write_room_texts(account: &Account, xml: &mut XmlWriter) -> io::Result<()> {
    let state = account.state();
    let texts = state.room_texts_by(account.username, &account.jid);
    for text in texts.filter(|text| {
        text.message
            .is_none_or(|id| !state.messages.has_expired(id))
    }) {
        let name = match text.location {
            MessageLocation::Subject(..) => "room-subject",
            _ => "room-message",
        };
        xml.text(
            name,
            &[("room", &text.room.jid()), ("time", &text.at.to_stamp())],
            text.text,
        )?;
    }
    Ok(())
}

/// Writes group memberships and room affiliations.
fn write_memberships(account: &Account, xml: &mut XmlWriter) -> io::Result<()> {
    let (state, jid) = (account.state(), &account.jid);
    for name in state.groups.of(jid) {
        let role = match state.groups.get(name).and_then(|group| group.role(jid)) {
            Some(Role::Admin) => "admin",
            _ => "member",
        };
        xml.empty("group", &[("name", name), ("role", role)])?;
    }
    for (address, affiliation) in state.rooms.of(&Affiliate::User(jid.clone())) {
        let room = state.rooms.get(&address.service, &address.room);
        let nick = room.and_then(|room| room.affiliations.nick(jid));
        let address = address.jid();
        let attributes = [
            ("jid", address.as_str()),
            ("affiliation", affiliation.as_str()),
            ("nick", nick.map_or("", |nick| nick)),
        ];
        xml.empty("room", &attributes)?;
    }
    Ok(())
}

fn write_session(account: &Account, xml: &mut XmlWriter, session: &Session) -> io::Result<()> {
    let state = account.state();
    let address = session.address.map(|address| address.to_string());
    let attributes = [
        ("jid", &*session.jid.to_string()),
        ("address", address.as_deref().unwrap_or_default()),
        ("opened", &*session.opened.to_stamp()),
        ("active", &*session.active.to_stamp()),
    ];
    xml.open("session", &attributes)?;
    if let Some(status) = &session.presence.status {
        xml.text("status", &[], status)?;
    }
    for address in state.rooms.entered_by(&session.serial) {
        let room = state.rooms.get(&address.service, &address.room);
        let occupant = room.and_then(|room| room.occupant(session.serial));
        let nick = occupant.map_or("", |occupant| &occupant.nick);
        let address = address.jid();
        xml.empty("inside", &[("jid", &address), ("nick", nick)])?;
    }
    xml.close("session")
}

fn entry(xml: &mut XmlWriter, entry: &Entry) -> io::Result<()> {
    let text = &entry.text;
    let attributes = [
        ("id", &*entry.id.to_string()),
        ("time", &*entry.at.to_stamp()),
        ("by", &text.username),
        ("node", &text.node),
    ];
    xml.open("audit-entry", &attributes)?;
    xml.text("summary", &[], &text.summary)?;
    for (name, lines) in [("details", &text.details), ("changes", &text.changes)] {
        lines
            .iter()
            .try_for_each(|lines| xml.text(name, &[], lines))?;
    }
    xml.close("audit-entry")
}
