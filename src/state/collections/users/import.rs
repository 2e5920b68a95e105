//! Stores accounts that are imported from another server.

use std::sync::Arc;

use hearth_base::jid::Localpart;

use super::{AccountImport, User, Users};
use crate::{Context, Effect, Event, Output, Refusal, Reply};

impl Users {
    pub(super) fn import(
        &mut self,
        cx: &Context,
        AccountImport { accounts, replaces }: AccountImport,
    ) -> Output {
        let mut output = Output::default();
        let refusals = accounts
            .into_iter()
            .map(|(name, user)| self.import_one(cx, name, user, replaces, &mut output).err())
            .collect();
        output.reply = Some(Reply::Each(refusals));
        output
    }

    fn import_one(
        &mut self,
        cx: &Context,
        name: Localpart,
        user: User,
        replaces: bool,
        output: &mut Output,
    ) -> Result<(), Refusal> {
        let old = self.by_name.get(&name);
        if (old.is_some() && !replaces) || cx.is_guest(&name) {
            return Err(Refusal::UserExists(name.to_string()));
        }
        if let Some(entry) = old.and_then(|old| old.entry.as_ref()) {
            return Err(Refusal::InDirectory(entry.dn.to_string()));
        }

        match old {
            None => output.events.push(Event::UserCreated(name.clone())),
            Some(old) if old.verifier != user.verifier => {
                output.effects.push(Effect::PasswordChanged(name.clone()));
            }
            Some(_) => {}
        }

        // Imported accounts carry no permissions, so the existing ones are kept.
        let permissions = old.and_then(|old| old.permissions.clone());
        let user = User {
            permissions,
            ..user
        };
        self.by_name.insert(name, Arc::new(user));
        Ok(())
    }
}
