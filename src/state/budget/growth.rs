//! Which commands a cluster with full disks refuses.

use crate::{
    Command, atomic, files, groups, messages, private, properties, pubsub, rooms, rosters, users,
    vcards,
};

/// A property of up to this many bytes can always be set, because settings are how an operator frees space.
const SETTING_BYTES: usize = 128;
/// An account with properties of up to this many bytes can always be updated, for example to change its password.
const ACCOUNT_BYTES: usize = 4096;

/// Whether the command is meant to store more data. Logins, deletions, revocations and a node's own upkeep are not.
///
/// Messages from clients, components and other servers are left out. They are refused one by one before they are batched,
/// because a batch can no longer be returned to its senders.
pub fn adds_data(command: &Command) -> bool {
    match command {
        Command::Atomic(atomic::Command::Apply(change)) => change
            .requests
            .iter()
            .any(|request| adds_data(&request.command)),
        Command::Groups(groups::Command::Patch(patch)) => {
            patch.members.iter().any(|(_, role)| role.is_some())
        }
        Command::Properties(
            properties::Command::Set { value, .. } | properties::Command::Update { value, .. },
        ) => value.len() > SETTING_BYTES,
        Command::Users(
            users::Command::Update { changes, .. } | users::Command::Rename { changes, .. },
        ) => {
            let properties = changes.properties.iter().flatten();
            properties
                .map(|(key, value)| key.len() + value.len())
                .sum::<usize>()
                > ACCOUNT_BYTES
        }
        Command::Messages(messages::Command::Post(post)) => post.retraction.is_none(),
        Command::Files(files::Command::Add(_))
        | Command::Undeletions(_)
        | Command::Groups(
            groups::Command::Create { .. }
            | groups::Command::Update { .. }
            | groups::Command::Join { .. },
        )
        | Command::Messages(messages::Command::Restore(_))
        | Command::Private(private::Command::Set { .. } | private::Command::SetWithItems(_))
        | Command::PubSub(
            pubsub::Command::Create(_) | pubsub::Command::Publish(_) | pubsub::Command::Restore(_),
        )
        | Command::Rooms(
            rooms::Command::Define(_)
            | rooms::Command::DefineEach(_)
            | rooms::Command::Invite { .. }
            | rooms::Command::SetVcard(_),
        )
        | Command::Rosters(
            rosters::Command::Add { .. }
            | rosters::Command::Update { .. }
            | rosters::Command::Set { .. }
            | rosters::Command::Replace(_),
        )
        | Command::Users(users::Command::Create(_) | users::Command::Import(_))
        | Command::Vcards(vcards::Command::Set { .. } | vcards::Command::SetWithItems(_)) => true,
        _ => false,
    }
}
