//! Describes a log entry for operators: its command and its author.
//!
//! The description never contains a command's arguments, which may be secrets or message texts.

use std::fmt::{self, Write};

use crate::{
    Authority, Command, Proposal, atomic, blocks, devices, files, jobs, logins, messages, private,
    pubsub, rooms, rosters, sessions, vcards,
};

impl Proposal {
    /// The collection and the command's variant, such as `rooms.Invite`.
    pub fn command_name(&self) -> String {
        let mut name = VariantNames::default();
        // The writer returns an error to stop the formatting after the second name.
        let _ = write!(name, "{:?}", self.command);
        format!("{}.{}", name.collection.to_lowercase(), name.variant)
    }

    /// Who caused the entry: an API key, an administrator, a user or a job. `None` if the entry
    /// names nobody, like those that the server writes by itself.
    pub fn author(&self) -> Option<String> {
        match (&self.authority, &self.audit) {
            (Authority::Key(name), _) => Some(format!("API key {name}")),
            (Authority::DelegatedAdmin(name), _) => Some(name.to_string()),
            (_, Some(audit)) => Some(audit.username.clone()),
            (_, None) => sender(&self.command),
        }
    }
}

/// Takes the two variant names from the start of a command's `Debug` output, as in
/// `Rooms(Invite { .. })`. New commands therefore need no table entry.
#[derive(Default)]
struct VariantNames {
    collection: String,
    variant: String,
    has_collection: bool,
}

impl Write for VariantNames {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        for c in text.chars() {
            match (c.is_ascii_alphanumeric(), self.has_collection) {
                (true, false) => self.collection.push(c),
                (true, true) => self.variant.push(c),
                (false, false) => self.has_collection = true,
                (false, true) => return Err(fmt::Error),
            }
        }
        Ok(())
    }
}

/// The author of a command that is not audited, which is mostly one from an XMPP client.
fn sender(command: &Command) -> Option<String> {
    let sender: &dyn fmt::Display = match command {
        Command::Messages(messages::Command::Send { from, .. }) => from,
        Command::Messages(messages::Command::Retract(retraction)) => &retraction.by,
        Command::Messages(messages::Command::Post(post)) => &post.caller,
        Command::Messages(messages::Command::Receive(inbound)) => &inbound.component,
        Command::Messages(messages::Command::ReceiveRemote(inbound)) => &inbound.peer,
        Command::Sessions(command) => session_owner(command)?,
        Command::Rooms(rooms::Command::Leave { serial, .. }) => {
            return Some(format!("session {serial}"));
        }
        Command::Rooms(command) => room_user(command)?,
        Command::PubSub(command) => &pubsub_actor(command)?.user,
        Command::Rosters(
            rosters::Command::Add { owner, .. }
            | rosters::Command::Update { owner, .. }
            | rosters::Command::Remove { owner, .. }
            | rosters::Command::Set { owner, .. }
            | rosters::Command::Send { owner, .. },
        ) => owner,
        Command::Blocks(blocks::Command::Change(request)) => &request.jid,
        Command::Blocks(
            blocks::Command::Block { username, .. }
            | blocks::Command::Unblock { username, .. }
            | blocks::Command::UnblockAll(username)
            | blocks::Command::Import((username, _)),
        ) => username,
        Command::Vcards(
            vcards::Command::Set { username, .. } | vcards::Command::Delete(username),
        )
        | Command::Private(private::Command::Set { username, .. })
        | Command::Logins(logins::Command::Begin { username, .. }) => username,
        Command::Vcards(vcards::Command::SetWithItems(split)) => &split.username,
        Command::Private(private::Command::SetWithItems(split)) => &split.username,
        Command::Devices(devices::Command::LogIn(visit)) => &visit.user,
        Command::Devices(devices::Command::End(ending)) => &ending.user,
        Command::Devices(devices::Command::SignOut(user)) => user,
        Command::Files(files::Command::Add(upload)) => &upload.file.owner.name(),
        Command::Atomic(atomic::Command::Apply(change)) => {
            &change.requests.first()?.audit.as_ref()?.username
        }
        Command::Jobs(jobs::Command::Begin(job)) => &job.issuer.name,
        Command::Jobs(jobs::Command::Start(job) | jobs::Command::RunNextChunk(job)) => {
            return Some(format!("job {job}"));
        }
        _ => return None,
    };
    Some(sender.to_string())
}

fn session_owner(command: &sessions::Command) -> Option<&dyn fmt::Display> {
    use sessions::Command as Sessions;
    match command {
        Sessions::Open(session) => Some(&session.jid),
        Sessions::Presence { jid, .. }
        | Sessions::Detach { jid, .. }
        | Sessions::Resume { jid, .. }
        | Sessions::Close { jid, .. }
        | Sessions::SetCarbons { jid, .. } => Some(jid),
        Sessions::Replace(session) | Sessions::CloseUnreachable(session) => Some(&session.jid),
        Sessions::CloseReplaced(activity) => Some(&activity.jid),
        Sessions::RecordAcks(received) => Some(&received.user),
        Sessions::Move(moved) => Some(&moved.session.jid),
        _ => None,
    }
}

fn room_user(command: &rooms::Command) -> Option<&dyn fmt::Display> {
    use rooms::Command as Rooms;
    match command {
        Rooms::Invite {
            by: Some((by, _)), ..
        }
        | Rooms::Moderate { by, .. } => Some(by),
        Rooms::Destroy { by: Some(by), .. } | Rooms::Configure { by: Some(by), .. } => Some(by),
        Rooms::Enter { entrant, .. } => Some(&entrant.session),
        Rooms::Register(registration) => Some(&registration.user),
        Rooms::SetVcard(vcard) => Some(&vcard.by),
        _ => None,
    }
}

fn pubsub_actor(command: &pubsub::Command) -> Option<&pubsub::Actor> {
    use pubsub::Command as PubSub;
    match command {
        PubSub::Create(creation) => Some(&creation.by),
        PubSub::Publish(publication) => Some(&publication.by),
        PubSub::Subscribe(request) => Some(&request.by),
        PubSub::Unsubscribe(request) => Some(&request.by),
        PubSub::Retract(retraction) => retraction.by.as_ref(),
        PubSub::Purge(order) | PubSub::Delete(order) => order.by.as_ref(),
        PubSub::Configure(configuration) => configuration.by.as_ref(),
        PubSub::SetSubscriptions(changes) => changes.by.as_ref(),
        PubSub::SetAffiliations(changes) => changes.by.as_ref(),
        _ => None,
    }
}
