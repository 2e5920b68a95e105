//! Service operations on multi-user chat (MUC) rooms.

mod administration;
mod affiliations;
mod form;
mod names;
mod occupants;
mod permissions;
pub mod services;

pub use affiliations::GrantOptions;
use std::sync::Arc;

pub use form::{Affiliates, Intent, RoomForm};
pub(crate) use form::{NAME_MAX, TEXT_MAX};
use hearth_base::jid::BareJid;
use hearth_state::messages::Posted;
pub use hearth_state::rooms::affiliation;
use hearth_state::rooms::{Address, Command as Chat, Definition, Overwrite, UserOrGroup};
use hearth_state::services::label;
use hearth_state::{Command, Exceeded, Item, Refusal, Reply, State};
pub use names::{AffiliateName, EditedList, ListEdit, NamedRoom};
pub(crate) use names::{check_not_a_group, is_banned_group};
pub(crate) use occupants::{HISTORY_LENGTH, start_expiry};
pub use occupants::{may_read, occupant_id, occupant_id_element, occupant_id_secret};
pub(crate) use permissions::{default_owner, may_create};
use services::creates_missing;

use crate::common::backend::Request;
use crate::common::conflicts::Retrier;
use crate::common::login_gate::RoomPasswordGate;
use crate::{AuditText, Backend, Caller, Invalid, ServiceError};

/// Changes MUC services, rooms, affiliations and occupants.
pub struct RoomManager {
    backend: Arc<Backend>,
    retrier: Arc<Retrier>,
    passwords: RoomPasswordGate,
}

/// The names of the fields that a request has omitted, and that its room has kept.
pub type KeptFields = Vec<String>;

/// A write, without what it stores.
struct Omissions {
    address: Address,
    overwrite: Option<Overwrite>,
}

impl Omissions {
    fn of(definition: &Definition) -> Self {
        Self {
            address: definition.address.clone(),
            overwrite: definition.overwrite.clone(),
        }
    }

    fn kept_in(&self, after: &State) -> KeptFields {
        let room = after.rooms.get(&self.address.service, &self.address.room);
        let written = self.overwrite.as_ref().zip(room);
        written.map_or_else(Vec::new, |(overwrite, room)| overwrite.kept_fields(room))
    }
}

impl RoomManager {
    pub(crate) fn new(backend: &Arc<Backend>, retrier: &Arc<Retrier>) -> Arc<Self> {
        Arc::new(Self {
            backend: Arc::clone(backend),
            retrier: Arc::clone(retrier),
            passwords: RoomPasswordGate::new(&backend.config.throttle),
        })
    }

    /// Creates a room, or overwrites its settings, subject and affiliations.
    ///
    /// # Errors
    /// Those of `POST /chatrooms`.
    pub async fn put_room(
        &self,
        caller: &Caller,
        service: &str,
        form: RoomForm,
        intent: Intent,
        invite: bool,
    ) -> Result<KeptFields, ServiceError> {
        let state = self.backend.read_for(caller).await?;
        let definition = self.room_definition(&state, service, form, intent, invite)?;
        let omissions = Omissions::of(&definition);

        if state.rules().resolves_room_writes() {
            self.define(caller, &state, definition).await?;
        } else {
            Box::pin(self.define_resolved(caller, &state, &definition)).await?;
        }
        Ok(omissions.kept_in(&self.backend.local_for(caller)))
    }

    async fn define(
        &self,
        caller: &Caller,
        state: &State,
        definition: Definition,
    ) -> Result<(), ServiceError> {
        let Address { service, room } = &definition.address;
        let verb = match state.rooms.get(service, room) {
            Some(_) => "updated",
            None => "created new",
        };
        let text = AuditText::with_details(format!("{verb} MUC room {room}"), details(&definition))
            .about_room(&definition.address);
        let command = Command::Rooms(Chat::Define(Box::new(definition)));
        self.backend
            .execute(Request::audited(caller, text, command))
            .await
    }

    /// Before format 8, this node resolves the definition, and does so again if the room has changed meanwhile.
    async fn define_resolved(
        &self,
        caller: &Caller,
        state: &State,
        definition: &Definition,
    ) -> Result<(), ServiceError> {
        let attempt = async |caller: &Caller, state: &State| {
            let resolved = definition.resolved_in(state)?;
            self.define(caller, state, resolved).await
        };

        // The line of a job cannot be repeated.
        if caller.is_recording() {
            return attempt(caller, state).await;
        }
        let item = Item::Room(definition.address.clone());
        self.retrier.until_no_conflict(caller, item, attempt).await
    }

    /// Creates or overwrites many rooms in one log entry. Each room has its own result.
    ///
    /// # Errors
    /// The cluster is unavailable.
    pub async fn put_rooms(
        &self,
        caller: &Caller,
        service: &str,
        forms: Vec<RoomForm>,
        invite: bool,
    ) -> Result<Vec<Result<KeptFields, ServiceError>>, ServiceError> {
        let state = self.backend.read_for(caller).await?;
        let mut definitions = Vec::new();
        let check = |form: RoomForm| -> Result<Omissions, ServiceError> {
            let definition = self.room_definition(&state, service, form, Intent::Create, invite)?;
            let omissions = Omissions::of(&definition);

            definitions.push(match state.rules().resolves_room_writes() {
                true => definition,
                false => definition.resolved_in(&state)?,
            });
            Ok(omissions)
        };
        let checked = Vec::from_iter(forms.into_iter().map(check));

        let mut refusals = self.define_each(caller, definitions).await?.into_iter();
        let after = self.backend.local_for(caller);
        let outcome = |checked: Result<Omissions, ServiceError>| {
            let omissions = checked?;
            match refusals.next().flatten() {
                Some(refusal) => Err(refusal.into()),
                None => Ok(omissions.kept_in(&after)),
            }
        };
        Ok(checked.into_iter().map(outcome).collect())
    }

    async fn define_each(
        &self,
        caller: &Caller,
        definitions: Vec<Definition>,
    ) -> Result<Vec<Option<Refusal>>, ServiceError> {
        if definitions.is_empty() {
            return Ok(Vec::new());
        }
        let rooms = definitions
            .iter()
            .map(|definition| &definition.address.room);
        let names: Vec<String> = rooms.map(ToString::to_string).collect();
        let summary = format!("created or updated {} MUC rooms", names.len());
        let text = AuditText::with_details(summary, names);
        let command = Command::Rooms(Chat::DefineEach(definitions));
        match self
            .backend
            .execute_with_reply(Request::audited(caller, text, command))
            .await?
        {
            Reply::Each(refusals) => Ok(refusals),
            other => Err(ServiceError::Internal(format!(
                "unexpected reply: {other:?}"
            ))),
        }
    }

    fn room_definition(
        &self,
        state: &State,
        service: &str,
        form: RoomForm,
        intent: Intent,
        invite: bool,
    ) -> Result<Definition, Invalid> {
        let mut definition = form.check(service, intent, state, self.backend.domain())?;

        let overwrite = definition.overwrite.as_ref();
        let default_owner = overwrite.and_then(|overwrite| overwrite.default_owner.clone());
        let default_owner = default_owner.map(|jid| UserOrGroup::Jid(jid.into()));
        let first_listed = definition.affiliations.first().map(|entry| &entry.name);
        let owner = default_owner.as_ref().or(first_listed);
        definition.permitted = may_create(state, self.backend.domain(), owner);

        let name = || label(service, self.backend.domain()).to_owned();
        let is_free = state.components.get(&definition.address.service).is_none();
        definition.service = (is_free && creates_missing(state)).then(name);
        definition.invite = invite;
        Ok(definition)
    }

    /// # Errors
    /// [`Refusal::ServiceNotFound`], [`Refusal::RoomNotFound`], or the cluster is unavailable.
    pub async fn destroy_room(
        &self,
        caller: &Caller,
        room: &NamedRoom<'_>,
    ) -> Result<(), ServiceError> {
        self.destroy_room_with_notice(caller, room, None, None)
            .await
    }

    /// Destroys a room, and notifies its occupants of the reason and of an alternative room.
    ///
    /// # Errors
    /// As [`Self::destroy_room`].
    pub async fn destroy_room_with_notice(
        &self,
        caller: &Caller,
        room: &NamedRoom<'_>,
        reason: Option<Box<str>>,
        alternative: Option<BareJid>,
    ) -> Result<(), ServiceError> {
        let address = self.address(caller, room).await?;
        let summary = format!("destroyed MUC room {}", address.room);
        let (reason_text, alternative_jid) =
            (reason.as_deref(), alternative.as_ref().map(BareJid::as_str));
        let details = [
            format!("reason = {}", reason_text.unwrap_or_default()),
            format!("alt jid = {}", alternative_jid.unwrap_or_default()),
        ];
        let text = AuditText::with_details(summary, details);
        let retire = permissions::retires_names(&self.backend.local_for(caller));
        let command = Command::Rooms(Chat::Destroy {
            address,
            retire,
            by: None,
            reason,
            alternative,
            password: None,
        });
        self.backend
            .execute(Request::audited(caller, text, command))
            .await
    }

    /// Invites users and group members to a room.
    ///
    /// # Errors
    /// Those of `POST /chatrooms/{roomName}/invite`.
    pub async fn invite(
        &self,
        caller: &Caller,
        room: &NamedRoom<'_>,
        entries: &[String],
        reason: Option<String>,
    ) -> Result<(), ServiceError> {
        let parse = |entry: &String| AffiliateName::Any(entry).parse(self.backend.domain());
        let names: Vec<_> = entries.iter().map(parse).collect::<Result<_, _>>()?;
        let shown = reason.as_deref().unwrap_or_default();
        Invalid::check_length(shown, TEXT_MAX, "reason", room.display_name())?;
        let address = self.address(caller, room).await?;
        if names.is_empty() {
            room.find(&*self.backend.read_for(caller).await?)?;
            return Ok(());
        }
        // COMPAT(openfire): the request succeeds even if an invitee's domain is unreachable.
        let (state, from) = (self.backend.local_for(caller), address.jid().into());
        let undelivered = names.iter().filter_map(|name| {
            let UserOrGroup::Jid(to) = name else {
                return None;
            };
            let checked =
                crate::common::domains::check_can_queue(&state, self.backend.domain(), &from, to);
            Some(format!("not delivered to {to}: {}", checked.err()?))
        });
        let details: Vec<String> = entries.iter().cloned().chain(undelivered).collect();
        drop(state);
        let summary = format!("invited to MUC room {}", address.room);
        let invitees = names.iter().filter_map(UserOrGroup::user);
        let text = AuditText::with_details(summary, details)
            .about_room(&address)
            .about_users(invitees, self.backend.domain());
        let invite = Chat::Invite {
            address,
            names,
            reason,
            by: None,
        };
        let reply =
            self.backend
                .execute_with_reply(Request::audited(caller, text, Command::Rooms(invite)));
        match reply.await? {
            // COMPAT(openfire): one invitee with a full queue does not fail a request that has reached others.
            Reply::Posted(tally) if tally.accepted == 0 => Err(undelivered_invitations(&tally)),
            _ => Ok(()),
        }
    }

    /// The address of a room, which need not exist. An invalid name yields a not-found error.
    async fn address(
        &self,
        caller: &Caller,
        room: &NamedRoom<'_>,
    ) -> Result<Address, ServiceError> {
        match room.address() {
            Some(address) => Ok(address),
            None => Ok(room.find(&*self.backend.read_for(caller).await?)?.0),
        }
    }
}

fn undelivered_invitations(tally: &Posted) -> ServiceError {
    let all = tally.accepted + tally.rejected;
    Refusal::TooMany(Exceeded::InviteeQueues {
        full: tally.rejected,
        all,
    })
    .into()
}

pub(crate) fn details(definition: &Definition) -> [String; 4] {
    let settings = &definition.settings;
    let line = |name: &str, text: &Option<Box<str>>| {
        let text = text.as_deref().unwrap_or_default();
        format!("{name} = {text}")
    };
    [
        line("subject", &definition.subject),
        line("roomdesc", &settings.description),
        line("roomname", &settings.natural_name),
        format!("maxusers = {}", settings.max_users),
    ]
}
