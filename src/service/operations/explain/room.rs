//! Whether a user can join a room.

use std::sync::Arc;

use hearth_base::jid::Localpart;
use hearth_state::affiliations::{Affiliate, Affiliation};
use hearth_state::rooms::{Address, HistoryRequest, JoinRequest, Room};
use hearth_state::{Command, Refusal, State};

use super::login::{refused, unused_name};
use super::{Cause, Decision, Explainer};
use crate::chat::communication_rules::check_contact;
use crate::common::backend::Request;
use crate::common::suggestion::{MAX_COMPARED, nearest};
use crate::{Caller, ServiceError};

impl Explainer {
    /// The user is assumed to know the room's password, and to choose a free nickname.
    ///
    /// # Errors
    /// The user has no account.
    pub async fn room(
        &self,
        caller: &Caller,
        state: &State,
        name: &Localpart,
        address: Address,
    ) -> Result<Decision, ServiceError> {
        let user = self.backend.jid(name);
        let checked = check_contact(
            state,
            self.backend.domain(),
            caller,
            user.clone(),
            address.jid(),
        )?;
        let room = state.rooms.get(&address.service, &address.room);
        let entry = room.and_then(|room| room.affiliations.deciding(&user, state.groups.of(&user)));

        // A blocklist does not prevent a join.
        let mut decision = match checked.is_allowed {
            false => Decision::of_rules(&checked),
            true => match self.join(caller, state, name, address.clone()).await? {
                Ok(()) => admitted(room, entry.as_ref()),
                Err(refusal) => denied(state, name, refusal, entry.as_ref())?,
            },
        };
        if room.is_none()
            && let Some(similar) = similar_room(state, &address)
        {
            decision.add_note(&format!("Did you mean {similar}?"));
        }

        if let Some((affiliate, affiliation)) = entry {
            decision.affiliation = Some(affiliation.as_str().to_owned());
            if let Affiliate::Group(group) = affiliate {
                decision.group = Some(group);
            }
        }
        Ok(decision)
    }

    async fn join(
        &self,
        caller: &Caller,
        state: &State,
        name: &Localpart,
        address: Address,
    ) -> Result<Result<(), Refusal>, ServiceError> {
        let dry_run = caller.previewing(state);
        let (session, serial) = match (
            self.open_session(&dry_run, name).await?,
            state.sessions.of(name).next(),
        ) {
            (Ok(opened), _) => opened,
            (Err(_), Some(open)) => (open.jid.clone(), open.serial),
            (Err(refusal), None) => return Ok(Err(refusal)),
        };

        let room = state.rooms.get(&address.service, &address.room);
        let inside = room.and_then(|room| room.occupant(serial));
        let entrant = JoinRequest {
            session,
            serial,
            nick: inside.map_or_else(unused_name, |occupant| Ok(occupant.nick.clone()))?,
            presence: Arc::default(),
            password: room.and_then(|room| room.settings.password.clone()),
            create: None,
            history: HistoryRequest::default(),
            is_update: false,
        };

        let enter = self.rooms.enter_command(state, address, entrant)?;
        match self
            .backend
            .execute(Request::privileged(&dry_run, Command::Rooms(enter)))
            .await
        {
            Ok(()) => Ok(Ok(())),
            Err(ServiceError::Refused(refusal)) => Ok(Err(refusal)),
            Err(error) => Err(error),
        }
    }
}

fn similar_room(state: &State, wanted: &Address) -> Option<String> {
    let addresses = state
        .rooms
        .iter()
        .map(|(address, _)| address)
        .take(MAX_COMPARED);
    let names = addresses
        .filter(|address| address.service == wanted.service)
        .map(|address| address.room.to_string());
    nearest(&wanted.room, names).map(|(_, name)| name)
}

fn admitted(room: Option<&Arc<Room>>, entry: Option<&(Affiliate, Affiliation)>) -> Decision {
    let Some(room) = room else {
        return Decision::allow(
            Cause::Default,
            "The room does not exist. Joining it would create it.",
        );
    };

    let mut decision = match entry {
        Some((affiliate, affiliation)) => {
            let reason = format!(
                "The user has the affiliation {}{}.",
                affiliation.as_str(),
                source(affiliate)
            );
            Decision::allow(Cause::Affiliation, reason)
        }
        None => Decision::allow(
            Cause::Default,
            "The room is open to everybody who is not banned.",
        ),
    };
    if room.settings.required_password().is_some() {
        decision.add_note("The room's password is required.");
    }
    decision
}

fn denied(
    state: &State,
    name: &Localpart,
    refusal: Refusal,
    entry: Option<&(Affiliate, Affiliation)>,
) -> Result<Decision, ServiceError> {
    Ok(match refusal {
        Refusal::UserLocked(_) | Refusal::TooManySessions(_) => refused(state, name, refusal)?,
        Refusal::Banned => {
            let source = entry.map(|(affiliate, _)| source(affiliate));
            Decision::deny(
                Cause::Ban,
                format!("The user is banned{}.", source.unwrap_or_default()),
            )
        }
        Refusal::MembersOnly => {
            let reason = "The room is members-only, and neither the user nor one of their groups has an affiliation.";
            Decision::deny(Cause::MembersOnly, reason)
        }
        _ if refusal == Refusal::room_locked() => Decision::deny(
            Cause::Room,
            "The room is locked until its owner has configured it.",
        ),
        refusal => Decision::deny(Cause::Room, format!("The join is refused: {refusal}.")),
    })
}

/// How a user has the affiliation of this entry, as the end of a sentence.
pub fn source(affiliate: &Affiliate) -> String {
    match affiliate {
        Affiliate::Group(name) => format!(" through the group {name}"),
        Affiliate::User(jid) if !jid.has_node() => format!(" through the domain {jid}"),
        Affiliate::User(_) => String::new(),
    }
}
