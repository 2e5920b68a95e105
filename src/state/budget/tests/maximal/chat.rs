//! Sized commands for messages, sessions and rooms.

use hearth_base::clock::Timestamp;

use super::*;

pub(super) fn setup(input: Input) -> Vec<Command> {
    let settings = rooms::Settings {
        registration_enabled: true,
        ..define(room("big"), 0).settings
    };
    let open_registration = rooms::Command::Configure {
        address: room("big"),
        by: None,
        settings: Box::new(settings),
    };
    vec![restore(input, 0), open_registration.into()]
}

pub(super) fn builders() -> Vec<Builder> {
    [message_builders(), session_builders(), room_builders()].concat()
}

fn send(input: Input, to_room: bool) -> Command {
    let text: String = input.share();
    Command::from(messages::Command::Send {
        from: client(0),
        serial: input.serial,
        messages: input.list(|number| message(number as u64 + 1, to_room, &text)),
        history: 25,
    })
}

fn archived(input: Input) -> messages::Message {
    messages::Message {
        from: client(0),
        to: user(1).into(),
        stanza: message(0, false, &input.share::<String>()).stanza,
        handling: messages::Handling::default(),
    }
}

fn restore(input: Input, before: u64) -> Command {
    let restored = messages::ImportedMessage {
        at: Timestamp(1),
        message: archived(input),
        is_offline: true,
        groupchat: None,
    };
    Command::from(messages::Command::Restore(messages::MessageImportBatch {
        source: [0; 32],
        offset: before,
        messages: vec![restored; input.count],
        history: 25,
    }))
}

fn removal(input: Input) -> messages::Removal {
    let tombstone = |number| messages::Tombstone {
        message: number as u64 + 1,
        archived: messages::Archived {
            feed: None,
            original: None,
            at: Timestamp(1),
            message: archived(input),
            publisher: None,
        },
        index_keys: Vec::new(),
        was_subject: true,
    };
    let notice = messages::ModerationNotice {
        stanza: input.text(),
        text: input.text(),
        history: 25,
    };
    messages::Removal {
        tombstones: input.list(tombstone),
        room: messages::RoomRetraction {
            address: room("big"),
            placeholder: input.share(),
            notice: Some(notice),
        },
    }
}

fn retract(input: Input) -> Command {
    let messages::Removal { tombstones, room } = removal(input);
    Command::from(messages::Command::Retract(Box::new(messages::Retraction {
        by: client(0),
        serial: input.serial,
        tombstones,
        room: Some(room),
    })))
}

fn post(input: Input, to: messages::Recipient) -> Command {
    Command::from(messages::Command::Post(Box::new(messages::Post {
        from: user(0),
        to,
        stanza: input.text(),
        caller: "API key portal".into(),
        purpose: messages::Purpose::Text,
        retraction: None,
        corrects: None,
        occupant: None,
    })))
}

fn message_builders() -> Vec<Builder> {
    vec![
        retract,
        |input| messages::Command::Remove(Box::new(removal(input))).into(),
        |input| post(input, messages::Recipient::User(name("u1"))),
        |input| post(input, messages::Recipient::Group("synced0".into())),
        |input| {
            let to = messages::RoomPost {
                address: room("big"),
                nick: None,
                body: input.text(),
                history: 25,
            };
            post(input, messages::Recipient::Room(to))
        },
        |input| post(input, messages::Recipient::OwnArchive(user(1).into())),
        |input| {
            let messages::Removal { tombstones, .. } = removal(input);
            Command::from(messages::Command::Post(Box::new(messages::Post {
                from: user(0),
                to: messages::Recipient::User(name("u1")),
                stanza: input.text(),
                caller: "API key portal".into(),
                purpose: messages::Purpose::Other,
                corrects: None,
                occupant: None,
                retraction: Some(messages::PostedRetraction {
                    tombstones,
                    room: None,
                }),
            })))
        },
        |input| send(input, false),
        |input| send(input, true),
        |input| restore(input, SETUP_COUNT as u64),
        |input| {
            let erasure = |number| messages::Erasure {
                message: number as u64 + 1,
                location: Some(messages::MessageLocation::Offline {
                    user: name("u1"),
                    has_body: false,
                }),
            };
            messages::Command::Erase(input.list(erasure)).into()
        },
        |input| {
            let erasure = |number| messages::Erasure {
                message: number as u64 + 1,
                location: None,
            };
            messages::Command::Withdraw(input.list(erasure)).into()
        },
        |input| messages::Command::Unlist(input.list(|number| number as u64)).into(),
        |input| messages::Command::Discard(input.list(|number| number as u64)).into(),
    ]
}

fn session_builders() -> Vec<Builder> {
    vec![
        |input| sessions::Command::Broadcast(input.text()).into(),
        |input| {
            let (subject, text) = (input.text(), input.text());
            sessions::Command::Announce(sessions::Announcement { subject, text }).into()
        },
        |input| {
            let presence = sessions::Presence {
                available: true,
                status: Some(input.text()),
                children: Some(input.text()),
                ..sessions::Presence::default()
            };
            Command::from(sessions::Command::Presence {
                jid: client(0),
                serial: input.serial,
                presence,
            })
        },
        |input| {
            // The fixture uses three log entries per user.
            let activity = |number| sessions::Activity {
                jid: client(number),
                serial: input.serial + 3 * number as u64,
                active: Timestamp(i64::MAX / 2),
                confirmed: 1,
            };
            sessions::Command::Touch(input.list(activity)).into()
        },
        |input| {
            let (user, messages) = (name("u1"), input.list(|number| number as u64 + 1));
            sessions::Command::RecordAcks(sessions::Received { user, messages }).into()
        },
        |input| {
            let seen = |jid: BareJid| sessions::LastSeen {
                user: jid.local_user(&crate::testing::domain()).unwrap(),
                at: Timestamp(1),
            };
            sessions::Command::ImportLastSeen(input.others().map(seen).collect()).into()
        },
    ]
}

fn moderate(input: Input, what: fn(usize) -> ModerationAction) -> Command {
    let change = |number| Change {
        action: what(number),
        reason: (number == 0).then(|| input.text()),
    };
    Command::from(rooms::Command::Moderate {
        address: room("big"),
        by: client(0),
        serial: input.serial,
        changes: input.list(change),
    })
}

fn settings(input: Input) -> rooms::Settings {
    rooms::Settings {
        description: Some(input.text()),
        password: Some(rooms::Password::new(input.text::<String>())),
        persistent: true,
        members_only: true,
        max_users: 0,
        ..rooms::Settings::default()
    }
}

fn inviting(room_name: &str, members: usize) -> rooms::Definition {
    rooms::Definition {
        invite: true,
        ..define(room(room_name), members)
    }
}

fn room_builders() -> Vec<Builder> {
    const ROLES: [rooms::Role; 2] = [rooms::Role::Visitor, rooms::Role::Participant];
    vec![
        |input| {
            Command::from(rooms::Command::Define(Box::new(rooms::Definition {
                settings: settings(input),
                subject: Some(input.text()),
                ..inviting("new", input.count)
            })))
        },
        |input| rooms::Command::Define(Box::new(inviting("big", ONLINE + input.count))).into(),
        |input| {
            let rooms = input.list(|number| inviting(&format!("r{number}"), 1));
            rooms::Command::DefineEach(rooms).into()
        },
        |input| {
            Command::from(rooms::Command::Destroy {
                address: room("big"),
                retire: true,
                by: Some(user(0)),
                reason: Some(input.text()),
                alternative: Some(room("other").jid()),
                password: Some(rooms::Password::new(input.text::<String>())),
            })
        },
        |input| {
            let named = |jid: BareJid| UserOrGroup::Jid(jid.into());
            Command::from(rooms::Command::Grant(rooms::Grant {
                address: room("big"),
                affiliation: Affiliation::Admin,
                names: input.others().map(named).collect(),
                replace: false,
                invite: true,
            }))
        },
        |input| {
            let promoted = |jid| {
                (
                    crate::affiliations::Affiliate::User(jid),
                    Some(Affiliation::Admin),
                )
            };
            Command::from(rooms::Command::Patch(Box::new(rooms::Patch {
                address: room("big"),
                settings: rooms::SettingsPatch::default(),
                subject: None,
                affiliations: input.others().map(promoted).collect(),
                invite: true,
            })))
        },
        |input| invite(Some(input.serial), invitees(input.count), input.text()),
        |input| {
            let groups = input.list(|number| UserOrGroup::Group(format!("synced{number}")));
            invite(None, groups, input.text())
        },
        |input| {
            let entrant = rooms::JoinRequest {
                session: client(0),
                serial: input.serial,
                nick: nick(0),
                presence: input.text(),
                password: None,
                create: None,
                history: rooms::HistoryRequest::default(),
                is_update: true,
            };
            let address = room("big");
            rooms::Command::Enter { address, entrant }.into()
        },
        |input| {
            Command::from(rooms::Command::Leave {
                address: room("big"),
                serial: input.serial,
                presence: input.text(),
            })
        },
        |input| {
            Command::from(rooms::Command::Register(rooms::Registration {
                address: room("big"),
                user: user(1),
                nick: Some(nick(1)),
                approval_request: input.text(),
            }))
        },
        |input| {
            moderate(input, |one| {
                ModerationAction::Role(nick(1 + one % 7), Some(ROLES[one % 2]))
            })
        },
        |input| {
            moderate(input, |one| {
                ModerationAction::Affiliation(user(1 + one), None)
            })
        },
        |input| {
            moderate(input, |one| {
                ModerationAction::Nickname(user(1 + one), Some(nick(1 + one)))
            })
        },
        |input| {
            Command::from(rooms::Command::Configure {
                address: room("big"),
                by: Some(user(0)),
                settings: Box::new(settings(input)),
            })
        },
        |input| {
            Command::from(rooms::Command::SetRole {
                address: room("big"),
                nicks: input.list(|number| nick(1 + number)),
                role: Some(rooms::Role::Visitor),
                reason: Some(input.text()),
            })
        },
        |input| rooms::Command::Retire(input.list(|one| room(&format!("old{one}")))).into(),
        |input| {
            Command::from(rooms::Command::SetVcard(rooms::NewVcard {
                address: room("big"),
                by: user(0),
                revision: pubsub_nodes::revision(input, pubsub::config::ROOM_VCARD),
            }))
        },
    ]
}
