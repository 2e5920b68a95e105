//! User erasure (GDPR): deletes an account, its data, and the messages that the user wrote.

mod search;

use std::sync::Arc;

use hearth_base::jid::Localpart;
use hearth_base::telemetry::trace;
use hearth_state::affiliations::Affiliate;
use hearth_state::audit::Command as Audit;
use hearth_state::lockouts::Command as Lockout;
use hearth_state::messages::{Audience, Command as Message, Erasure};
use hearth_state::pubsub::{Command as PubSub, Fault, Retraction};
use hearth_state::{Authority, Command, Refusal, State, files};
use tokio::sync::mpsc;

use self::search::ErasureSearch;
use super::UserManager;
use crate::Backend;
use crate::accounts::dependent_keys::DependentKeys;
use crate::chat::archive::ArchiveError;
use crate::chat::files::REMOVAL_BATCH_SIZE;
use crate::common::backend::Request;
use crate::{AuditText, Caller, ServiceError};

/// Counts of the data stored for a user.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct UserDataCounts {
    pub contacts: u64,
    pub groups: u64,
    /// Rooms in which the user has an affiliation.
    pub rooms: u64,
    /// Elements in private XML storage (XEP-0049).
    pub private_elements: u64,
    pub blocked: u64,
    /// Files that the user has uploaded.
    pub files: u64,
    /// PubSub items that the user has published in the nodes of others.
    pub published: u64,
    pub messages: MessageCounts,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MessageCounts {
    /// Messages that only this user has.
    pub own: u64,
    /// Messages written by the user that others have: in their archives, in rooms, or as offline
    /// messages.
    pub written: u64,
}

impl UserDataCounts {
    fn of(state: &State, backend: &Backend, username: &Localpart) -> Self {
        let jid = backend.jid(username);
        let affiliate = Affiliate::User(jid.clone());
        Self {
            contacts: state.rosters.of(username).count() as u64,
            groups: state.groups.of(&jid).count() as u64,
            rooms: state.rooms.of(&affiliate).count() as u64,
            private_elements: state.private.of(username).count() as u64,
            blocked: state.blocks.of(username).count() as u64,
            files: state
                .files
                .of(&files::Owner::User(username.clone()))
                .count() as u64,
            published: state
                .pubsub
                .published_elsewhere(&jid, backend.domain())
                .map(|(_, items)| items.len() as u64)
                .sum(),
            messages: MessageCounts::default(),
        }
    }
}

impl UserManager {
    /// Counts what an erasure would delete. `on_progress` is called periodically.
    ///
    /// # Errors
    /// [`hearth_state::Refusal::UserNotFound`], or the archive cannot be read.
    pub async fn count_user_data(
        &self,
        username: &Localpart,
        on_progress: impl Fn(),
    ) -> Result<UserDataCounts, ServiceError> {
        let state = self.backend.read().await?;
        state.users.check_exists(username)?;
        let found = UserDataCounts::of(&state, &self.backend, username);

        let count = async |_| {
            on_progress();
            Ok(())
        };
        let messages = self
            .find_user_messages(state, username, true, count)
            .await?;
        Ok(UserDataCounts { messages, ..found })
    }

    /// Erases an account, and with `include_sent` also the messages its user sent to others.
    /// Returns counts of what was deleted. An interrupted erasure can be retried: the account is
    /// deleted last, and is locked until then.
    ///
    /// # Errors
    /// As [`Self::delete_user`], or the archive cannot be read.
    pub async fn erase_user(
        &self,
        caller: &Caller,
        username: Localpart,
        include_sent: bool,
        keys: DependentKeys,
        on_progress: impl Fn(),
    ) -> Result<UserDataCounts, ServiceError> {
        if !caller.has_administrator_role() && self.backend.read().await?.messages.has_record() {
            return Err(Refusal::AdministratorsOnly.into());
        }

        // A dry run fails before anything changes if the account cannot be deleted.
        let dry_run = caller
            .nth(1)
            .into_dry_run(&*self.backend.read_for(caller).await?);
        self.delete_user_with(&dry_run, username.clone(), keys)
            .await?;

        self.lock_for_erasure(caller, &username).await?;
        // An administrator who erases their own account has just locked it.
        let caller = &match &caller.authority {
            Authority::Administrator(own) if *own == username => Caller {
                authority: Authority::Full,
                authenticated: None,
                ..caller.clone()
            },
            _ => caller.clone(),
        };

        let state = self.backend.read_for(caller).await?;
        let mut found = UserDataCounts::of(&state, &self.backend, &username);
        if include_sent {
            self.retract_published(caller, &state, &username, &on_progress)
                .await?;
        } else {
            found.published = 0;
        }

        let erase = Command::Audit(Audit::EraseDetails(username.clone()));
        self.backend
            .execute(Request::privileged(caller, erase))
            .await?;
        self.erase_files(caller, &state, &username).await?;

        let erase = async |batch| {
            on_progress();
            self.erase_messages(caller, batch).await
        };
        let messages = self
            .find_user_messages(state, &username, include_sent, erase)
            .await?;

        self.delete_erased(caller, username, keys, messages).await?;
        Ok(UserDataCounts { messages, ..found })
    }

    async fn lock_for_erasure(
        &self,
        caller: &Caller,
        username: &Localpart,
    ) -> Result<(), ServiceError> {
        let text = AuditText::with_details(
            format!("locked out user {username}"),
            "until the account is erased",
        )
        .about_user(username);
        let lock = Command::Lockouts(Lockout::Lock(username.clone()));
        self.backend
            .execute(Request::audited(caller, text, lock))
            .await
    }

    /// Deletes the account, with an audit entry that counts its erased messages.
    async fn delete_erased(
        &self,
        caller: &Caller,
        username: Localpart,
        keys: DependentKeys,
        messages: MessageCounts,
    ) -> Result<(), ServiceError> {
        let details = [
            format!("messages that nobody else had = {}", messages.own),
            format!("messages to others = {}", messages.written),
        ];
        let summary = format!("erased user {username}");

        // The lockout has used the caller's idempotency key, so this command needs a derived one.
        self.delete_audited(&caller.nth(1), username, keys, summary, &details)
            .await
    }

    /// Removes the user's files, which a deletion would pass to the server.
    async fn erase_files(
        &self,
        caller: &Caller,
        state: &State,
        username: &Localpart,
    ) -> Result<(), ServiceError> {
        let owner = files::Owner::User(username.clone());
        let numbers: Vec<u64> = state.files.of(&owner).map(|(number, _)| number).collect();
        for batch in numbers.chunks(REMOVAL_BATCH_SIZE) {
            let remove = Command::Files(files::Command::Remove(batch.to_vec()));
            self.backend
                .execute(Request::privileged(caller, remove))
                .await?;
        }
        Ok(())
    }

    /// Retracts the user's items in the nodes of others.
    async fn retract_published(
        &self,
        caller: &Caller,
        state: &State,
        username: &Localpart,
        on_progress: impl Fn(),
    ) -> Result<(), ServiceError> {
        let jid = self.backend.jid(username);
        for (address, items) in state
            .pubsub
            .published_elsewhere(&jid, self.backend.domain())
        {
            // One at a time, because a retraction fails as a whole if an owner has just removed one item.
            for item in items {
                on_progress();
                let retraction = Retraction {
                    address: address.clone(),
                    by: None,
                    ids: vec![Arc::clone(&item.id)],
                    notifies: true,
                };
                self.retract_if_present(caller, retraction).await?;
            }
        }
        Ok(())
    }

    async fn retract_if_present(
        &self,
        caller: &Caller,
        retraction: Retraction,
    ) -> Result<(), ServiceError> {
        let retract = Command::PubSub(PubSub::Retract(retraction));
        match self
            .backend
            .execute(Request::privileged(caller, retract))
            .await
        {
            Err(ServiceError::Refused(Refusal::PubSub(Fault::NoNode | Fault::NoItem))) => Ok(()),
            result => result,
        }
    }

    async fn erase_messages(
        &self,
        caller: &Caller,
        erasures: Vec<Erasure>,
    ) -> Result<(), ServiceError> {
        let erase = Command::Messages(Message::Erase(erasures));
        self.backend
            .execute(Request::privileged(caller, erase))
            .await
    }

    /// Finds a user's messages and passes them to `on_batch` in batches.
    async fn find_user_messages(
        &self,
        state: Arc<State>,
        username: &Localpart,
        include_sent: bool,
        mut on_batch: impl AsyncFnMut(Vec<Erasure>) -> Result<(), ServiceError>,
    ) -> Result<MessageCounts, ServiceError> {
        let (batches, mut found) = mpsc::channel(1);
        let search = ErasureSearch {
            archive: self.archive.open(state).await?.seen_by(Audience::Erasure),
            username: username.clone(),
            jid: self.backend.jid(username),
            include_sent,
            batches,
        };
        let searching = trace::spawn_blocking(move || search.run());

        while let Some(batch) = found.recv().await {
            on_batch(batch).await?;
        }

        let counted = searching.await.map_err(ServiceError::internal)?;
        Ok(counted.map_err(ArchiveError::from)?)
    }
}
