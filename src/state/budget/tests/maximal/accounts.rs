//! Sized commands for users and their data: groups, rosters, block lists, vCards and private XML.

use hearth_base::clock::Timestamp;
use hearth_base::secrets::Verifier;

use super::*;
use crate::permissions::Permissions;
use crate::vcards;

pub(super) fn setup(input: Input) -> Vec<Command> {
    let blocked = (ONLINE..ONLINE + input.count).map(client).collect();
    vec![
        replace_roster("u0", input),
        users::Command::SyncFromDirectory(directory_users("synced", input)).into(),
        groups::Command::SyncFromDirectory(input.list(|number| directory_group(number, input, 1)))
            .into(),
        groups::Command::SyncFromDirectory(vec![directory_group(0, input, input.count)]).into(),
        Command::from(blocks::Command::Block {
            username: name("u3"),
            jids: blocked,
        }),
    ]
}

pub(super) fn builders() -> Vec<Builder> {
    [user_builders(), group_builders(), data_builders()].concat()
}

fn numbered(prefix: &str, number: usize) -> hearth_base::jid::Localpart {
    name(&format!("{prefix}{number}"))
}

fn profile(input: Input) -> users::Changes {
    users::Changes {
        name: Some(Some(input.share())),
        email: Some(Some(input.share())),
        properties: Some(input.list(|number| (number.to_string(), input.share()))),
        ..users::Changes::default()
    }
}

fn directory_users(prefix: &str, input: Input) -> users::SyncBatch {
    let directory_user = |number| users::DirectoryUser {
        username: numbered(prefix, number),
        name: Some(input.share()),
        email: None,
        entry: users::Entry {
            dn: format!("uid={prefix}{number}").into(),
            password_changed: "1".into(),
            ..users::Entry::default()
        },
        vcard: None,
    };
    users::SyncBatch {
        users: input.list(directory_user),
        adopts_local: true,
    }
}

fn user_builders() -> Vec<Builder> {
    vec![
        |input| {
            crate::undeletions::tests::undelete(input.others(), &input.text::<String>(), u64::MAX)
        },
        |input| {
            let new = |number| users::NewUser {
                username: numbered("new", number),
                raw_username: format!("new{number}"),
                name: Some(input.share()),
                email: None,
                verifier: Verifier::dummy(4096),
                properties: Vec::new(),
            };
            users::Command::Create(input.list(new)).into()
        },
        |input| {
            let (username, changes) = (name("u0"), profile(input));
            users::Command::Update { username, changes }.into()
        },
        |input| {
            Command::from(users::Command::Rename {
                from: name("u0"),
                to: name("renamed"),
                raw_username: "renamed".into(),
                changes: profile(input),
            })
        },
        |input| {
            let user = users::User {
                name: Some(input.share()),
                email: None,
                verifier: Verifier::dummy(4096),
                created: Timestamp(5),
                modified: Timestamp(6),
                properties: Box::default(),
                permissions: None,
                entry: None,
            };
            let accounts = input.list(|number| (numbered("u", number), user.clone()));
            let replaces = true;
            users::Command::Import(users::AccountImport { accounts, replaces }).into()
        },
        |input| {
            let (jid, permissions) = (user(0), Some(permissions(input)));
            users::Command::SetDelegation(users::Delegation { jid, permissions }).into()
        },
        |input| users::Command::SyncFromDirectory(directory_users("u", input)).into(),
        |input| users::Command::MarkMissing(input.list(|number| numbered("synced", number))).into(),
        |input| {
            Command::from(users::Command::CacheCredentials(users::VerifiedPassword {
                username: name("synced0"),
                password_changed: input.text(),
                verifier: None,
                outdated: None,
            }))
        },
    ]
}

pub(super) fn permissions(input: Input) -> Permissions {
    Permissions {
        account: None,
        addresses: input.text(),
        ..Permissions::default()
    }
}

fn group(input: Input) -> groups::Definition {
    groups::Definition {
        description: Some(input.text()),
        shared: true,
        members: Some(input.others().collect()),
        ..groups::Definition::default()
    }
}

fn group_names(input: Input) -> Vec<String> {
    input.list(|number| format!("g{number}"))
}

fn directory_group(number: usize, input: Input, members: usize) -> groups::SyncedGroup {
    groups::SyncedGroup {
        name: format!("synced{number}").into(),
        dn: format!("cn=synced{number}").into(),
        description: Some(input.share()),
        joined: input.others().take(members).collect(),
        left: Vec::new(),
        id: Some((number as u128).to_be_bytes()),
    }
}

fn group_builders() -> Vec<Builder> {
    vec![
        |input| {
            let (name, definition) = ("new".into(), group(input));
            groups::Command::Create { name, definition }.into()
        },
        |input| {
            let (name, definition) = ("all".into(), group(input));
            groups::Command::Update { name, definition }.into()
        },
        |input| {
            Command::from(groups::Command::Patch(Box::new(groups::Patch {
                name: "all".into(),
                description: Some(Some(input.text())),
                members: input.others().map(|jid| (jid, None)).collect(),
                ..groups::Patch::default()
            })))
        },
        |input| {
            let requests = input.list(|number| {
                let (name, definition) = (format!("new{number}"), groups::Definition::default());
                crate::Part {
                    command: groups::Command::Create { name, definition }.into(),
                    audit: Some(arbitrary::audit_entry("created a group".into())),
                    precondition: None,
                }
            });
            Command::from(crate::atomic::Change {
                requests,
                allows_lockout: false,
            })
        },
        |_| groups::Command::Rename(["all".into(), "everybody".into()]).into(),
        |_| groups::Command::Delete("all".into()).into(),
        |_| {
            let (id, from, to) = ([0; 16], "synced0".into(), "renamed".into());
            groups::Command::RenameEntry(groups::GroupRename { id, from, to }).into()
        },
        |input| {
            let (jid, groups) = (user(6), group_names(input));
            groups::Command::Join { jid, groups }.into()
        },
        |input| {
            let (jid, groups) = (user(6), group_names(input));
            groups::Command::SetMemberships { jid, groups }.into()
        },
        |input| {
            let (jid, groups) = (user(6), input.list(|_| "all".to_owned()));
            groups::Command::Leave { jid, groups }.into()
        },
        |input| {
            groups::Command::SyncFromDirectory(input.list(|one| directory_group(one, input, 1)))
                .into()
        },
        |input| {
            groups::Command::SyncFromDirectory(vec![directory_group(0, input, input.count)]).into()
        },
        |input| {
            groups::Command::MarkMissing(input.list(|one| format!("synced{one}").into())).into()
        },
    ]
}

fn roster_groups(input: Input) -> Vec<Box<str>> {
    input.list(|number| number.to_string().into())
}

fn replace_roster(owner: &str, input: Input) -> Command {
    let entry = rosters::Contact {
        nickname: Some(input.share()),
        subscription: rosters::Subscription::of(true, true),
        ..rosters::Contact::default()
    };
    let roster = rosters::ImportedRoster {
        owner: name(owner),
        contacts: input.others().map(|one| (one, entry.clone())).collect(),
        requests: vec![(user(COUNT_MAX + 1), input.share())],
    };
    rosters::Command::Replace(vec![roster]).into()
}

fn split(input: Input, node: &str) -> pubsub::Split {
    pubsub::Split {
        rest: Some(input.share()),
        expected: None,
        revision: pubsub_nodes::revision(input, node),
    }
}

fn privacy_list(input: Input) -> blocks::List {
    let item = |number| blocks::Item {
        peer: blocks::Peer::Jid(client(ONLINE + number)),
        order: 0,
        allows: false,
        kinds: BTreeSet::new(),
    };
    blocks::List::numbered(input.list::<_, Vec<_>>(item))
}

fn data_builders() -> Vec<Builder> {
    vec![
        |input| {
            Command::from(blocks::Command::Change(blocks::Request {
                jid: client(0),
                serial: input.serial,
                change: blocks::Change::Put("work".into(), privacy_list(input)),
            }))
        },
        |input| {
            let mut lists = blocks::Lists::default();
            lists.put("work".into(), privacy_list(input));
            blocks::Command::Import((name("u0"), lists)).into()
        },
        |input| replace_roster("u0", input),
        |input| {
            let entry = rosters::Contact {
                nickname: Some(input.text()),
                groups: roster_groups(input).into(),
                ..rosters::Contact::default()
            };
            Command::from(rosters::Command::Add {
                owner: user(0),
                contact: user(ONLINE - 1),
                entry,
            })
        },
        |input| {
            Command::from(rosters::Command::Update {
                owner: user(0),
                contact: user(1),
                nickname: Some(input.text()),
                groups: Some(roster_groups(input)),
                subscription: rosters::Subscription::of(false, false),
                replace: true,
            })
        },
        |input| {
            Command::from(rosters::Command::Set {
                owner: user(0),
                contact: user(1),
                nickname: Some(input.text()),
                groups: roster_groups(input),
            })
        },
        |input| {
            Command::from(rosters::Command::Send {
                owner: user(3),
                contact: user(4),
                stanza: rosters::SubscriptionStanza::Subscribe,
                children: Some(input.text()),
            })
        },
        |input| {
            let (username, jids) = (name("u0"), input.others().map(Jid::from).collect());
            blocks::Command::Block { username, jids }.into()
        },
        |input| {
            let jids = input.list(|number| client(ONLINE + number));
            let username = name("u3");
            blocks::Command::Unblock { username, jids }.into()
        },
        |input| {
            let (username, vcard) = (name("u0"), input.text());
            vcards::Command::Set { username, vcard }.into()
        },
        |input| {
            let (username, vcard) = (name("u0"), split(input, pubsub::config::AVATAR_DATA));
            vcards::Command::SetWithItems(vcards::SplitVcard { username, vcard }).into()
        },
        |input| {
            Command::from(private::Command::Set {
                username: name("u0"),
                key: "notes urn:example".into(),
                element: input.text(),
            })
        },
        |input| {
            Command::from(private::Command::SetWithItems(private::SplitElement {
                username: name("u0"),
                key: "storage:bookmarks storage".into(),
                element: split(input, pubsub::config::BOOKMARKS),
            }))
        },
    ]
}
