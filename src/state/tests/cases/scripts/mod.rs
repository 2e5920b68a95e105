//! Logs for the commands that need more preparation than random commands provide.
//!
//! A script ends at the first required step that a format cannot hold.

mod administration;
mod messaging;

use std::sync::Arc;

use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Domain, Resource};
use hearth_base::scopes::Area;
use hearth_base::secrets::Verifier;

use super::record::Log;
use crate::affiliations::Affiliation;
use crate::cleanups::CLEANUP_SLICE_SIZE;
use crate::components::arbitrary::{NODE, domain as component_domain, jid};
use crate::directed_presence::Directed;
use crate::federation::arbitrary::{REMOTE, chat as message_to, error, link, target};
use crate::messages::push;
use crate::sessions::{NewSession, SessionRef};
use crate::testing::{World, arbitrary, name};
use crate::tests::authority::{create as create_key, permissions};
use crate::tests::ownership::{issuer, webhook};
use crate::{
    Authority, FormatRules, audit, blocks, communication_rules, components, federation, groups,
    identities, jobs, keys, login_tokens, messages, nodes, properties, rooms, rosters, sessions,
    users, webhooks,
};

type Script = fn(&mut Log) -> Option<()>;

/// These begin with an older format, and raise it.
pub(super) const UPGRADES: &[Script] = &[administration::unlisted_after_upgrade];

pub(super) const FROM_EMPTY: &[Script] =
    &[administration::directory, administration::webhook_progress];

/// These continue [`chat`].
pub(super) const FROM_CHAT: &[Script] = &[
    messaging::session_life,
    messaging::room_life,
    messaging::privacy_list,
    messaging::retraction,
    messaging::push_notification,
    messaging::component,
    messaging::remote_server,
    administration::presumed_members,
    administration::job_runs,
    administration::retention_hold,
    administration::erased_details,
    administration::single_sign_on,
    administration::sliced_cleanup,
    administration::sliced_revocation,
];

const ANN: &str = "ann@example.org/phone";
const BOB: &str = "bob@example.org/phone";
const ENTRY_ID: users::EntryId = [1; 16];

fn room() -> rooms::Address {
    rooms::Address {
        service: Domain::parse("conference.example.org").unwrap(),
        room: name("tea"),
    }
}

fn definition() -> rooms::Definition {
    let owner = rooms::AffiliationEntry {
        affiliation: Affiliation::Owner,
        name: rooms::UserOrGroup::Jid(jid(ANN).bare.into()),
        must_be_unique: true,
    };
    rooms::Definition {
        address: room(),
        service: Some("CONFERENCE".into()),
        permitted: true,
        settings: rooms::Settings {
            log_enabled: true,
            registration_enabled: true,
            ..rooms::Settings::default()
        },
        subject: Some("Green?".into()),
        created: None,
        modified: None,
        affiliations: vec![owner],
        invite: false,
        imported: None,
        overwrite: None,
    }
}

fn directory_group() -> groups::Command {
    groups::Command::SyncFromDirectory(vec![groups::SyncedGroup {
        dn: "cn=Crew".into(),
        name: "Crew".into(),
        description: None,
        joined: vec![jid(ANN).bare],
        left: Vec::new(),
        id: Some(ENTRY_ID),
    }])
}

fn new_session(log: &Log, jid: &str) -> NewSession {
    let state = log.state().clone();
    World { state }.new_session(jid, NODE)
}

fn session(log: &Log, address: &str) -> SessionRef {
    let jid = jid(address);
    let serial = log.state().sessions.get(&jid).unwrap().serial;
    SessionRef { jid, serial }
}

fn set(key: &str, value: &str) -> properties::Command {
    properties::Command::Set {
        key: key.into(),
        value: value.into(),
    }
}

fn send(log: &mut Log, from: &str, message: messages::NewMessage) -> Option<u64> {
    let SessionRef { jid, serial } = session(log, from);
    let number = log.state().index;
    log.add(messages::Command::Send {
        from: jid,
        serial,
        messages: vec![messages::NewMessage { number, ..message }],
        history: 10,
    })
}

fn text_to(to: &str) -> messages::NewMessage {
    let mut message = message_to(to, "hi");
    message.handling.is_chat = true;
    message.handling.has_body = true;
    message
}

/// Ann and Bob are online and in a room, and have written messages. Cid is offline. The names are those of the random commands.
pub(super) fn chat(log: &mut Log) -> Option<()> {
    log.add(nodes::Command::Up {
        node: NODE,
        host: "here".into(),
        address: None,
    })?;
    for user in ["ann", "bob", "cid"] {
        log.add(arbitrary::create(user))?;
    }
    for address in [ANN, BOB] {
        log.add(sessions::Command::Open(new_session(log, address)))?;
    }

    log.add(rooms::Command::Define(Box::new(definition())))?;
    for (address, nick) in [(ANN, "Ann"), (BOB, "Bob")] {
        let SessionRef { jid, serial } = session(log, address);
        let presence = sessions::Presence {
            available: true,
            ..sessions::Presence::default()
        };
        log.add(sessions::Command::Presence {
            jid: jid.clone(),
            serial,
            presence,
        })?;

        let entrant = rooms::JoinRequest {
            session: jid,
            serial,
            nick: Resource::parse(nick).unwrap(),
            presence: "".into(),
            password: None,
            create: None,
            history: rooms::HistoryRequest::default(),
            is_update: false,
        };
        log.add(rooms::Command::Enter {
            address: room(),
            entrant,
        })?;
    }

    let groupchat = messages::NewMessage {
        room: Some(messages::RoomMessageKind::Body("hi".into())),
        ..text_to(room().jid().as_str())
    };
    for message in [text_to(BOB), text_to("cid@example.org"), groupchat] {
        send(log, ANN, message)?;
    }
    Some(())
}
