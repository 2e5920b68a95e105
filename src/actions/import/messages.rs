//! Messages of another server.

use crate::base::jid::{Domain, Jid};
use crate::state::messages::{Command as Messages, Restoration, Restored};
use crate::state::{Command, Reply};

use super::line::Message;
use super::{Fate, Fates, Run, ServiceError, check};
use crate::actions::Invalid;

impl Run<'_> {
    /// They have no names to compare. But the state knows how many of this import it has, so none
    /// may be left out.
    pub(super) async fn messages(&mut self, all: Vec<Message>) -> Result<Fates, ServiceError> {
        let (count, before) = (all.len() as u64, self.import.before);
        let (archive, id) = (&self.state.messages, &self.import.id);
        let known = match before {
            0 => archive.resume_position(id, self.state.nodes.format()),
            _ => archive.restored(id),
        };
        let checked = (before + 1..).zip(all).map(|(number, message)| {
            let checked = check::message(message, self.service.domain());
            checked.map_err(|why| Invalid::Import(format!("message {number}: {why}")))
        });
        let messages: Vec<Restored> = checked.collect::<Result<_, _>>()?;
        let fate = |(number, message): (u64, &Restored)| match number <= known {
            true => Fate::Same,
            // A dry run has not created the accounts and rooms.
            false if self.caller.is_trying() || self.has_reader(message) => Fate::New,
            false => Fate::Skipped,
        };
        let fates = (before + 1..).zip(&messages).map(fate);
        let fates = fates.map(|fate| (String::new(), fate)).collect();
        self.import.before += count;
        if before + count > known && !self.caller.is_trying() {
            let restore = Command::Messages(Messages::Restore(Restoration {
                source: self.import.id,
                before,
                messages,
                history: self.service.history_length(),
            }));
            match self.service.act_within(self.caller, restore).await? {
                Reply::Count(_) => {}
                other => {
                    let why = format!("unexpected reply: {other:?}");
                    return Err(ServiceError::Internal(why));
                }
            }
        }
        Ok(fates)
    }

    /// Whether an account or a room exists for which the archive keeps this message.
    fn has_reader(&self, restored: &Restored) -> bool {
        let message = &restored.message;
        if restored.said.is_some() {
            let to = &message.to.bare;
            let room = Domain::parse(to.domain()).ok().zip(to.localpart());
            let room = room.and_then(|(service, name)| self.state.rooms.get(&service, &name));
            return room.is_some() && message.from.resource.is_some();
        }
        let has_account = |jid: &Jid| {
            let name = jid.bare.local_user(self.service.domain());
            name.is_some_and(|name| self.state.users.get(&name).is_some())
        };
        match message.handling.is_transient {
            true => restored.waits && has_account(&message.to),
            false => has_account(&message.from) || has_account(&message.to),
        }
    }
}
