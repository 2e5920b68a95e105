//! Self-registration with a room and nickname reservation (XEP-0045 §7.10, §9.9).
//!
//! Users cannot admit themselves to a members-only room: there, the admins must approve the
//! request.

use std::collections::BTreeSet;
use std::sync::Arc;

use hearth_base::jid::{BareJid, Jid, Resource};
use serde::{Deserialize, Serialize};

use super::Rooms;
use super::event::Cause;
use super::invite::offer;
use super::occupants::affiliation;
use super::room::{Address, Room, check_affiliations};
use crate::affiliations::{Affiliate, Affiliation};
use crate::messages::{Handling, Message};
use crate::{Context, Exceeded, Output, Refusal, State};

/// The maximum number of admins that are asked to approve a registration.
const MAX_APPROVERS: usize = 100;
/// The maximum size of an approval request, in bytes.
pub(crate) const MAX_APPROVAL_REQUEST_BYTES: usize = 8192;

/// A user's request to register with a room, or to cancel the registration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Registration {
    pub address: Address,
    pub user: BareJid,
    /// `None` cancels the registration.
    pub nick: Option<Resource>,
    /// The approval request that is sent to the admins if the registration needs approval.
    pub approval_request: Arc<str>,
}

impl Rooms {
    pub(super) fn register(
        &mut self,
        cx: &Context,
        state: &State,
        registration: Registration,
    ) -> Result<Output, Refusal> {
        let Registration {
            address,
            user,
            nick,
            approval_request,
        } = registration;
        let mut room = self.find(state, &address)?;
        let affiliation = affiliation(state, &room, &user);
        let is_allowed = room.settings.registration_enabled && !room.is_locked;
        if !is_allowed || affiliation == Some(Affiliation::Outcast) {
            return Err(Refusal::NotAllowed);
        }
        let affiliate = Affiliate::User(user.clone());
        let own = room.affiliations.of(&affiliate);
        match nick {
            Some(nick) if room.is_nick_taken(&nick, &user) => {
                return Err(Refusal::NicknameTaken(nick.to_string()));
            }
            Some(_) if affiliation.is_none() && room.settings.members_only => {
                return request_approval(cx, &address, &room, &approval_request);
            }
            Some(nick) => {
                if own.is_none() {
                    let member = Affiliation::Member;
                    room.affiliations.grant(affiliate.clone(), member);
                }
                room.affiliations.reserve(&user, Some(nick));
            }
            None if own == Some(Affiliation::Member) => {
                room.affiliations.revoke(&affiliate);
            }
            None => room.affiliations.reserve(&user, None),
        }
        check_affiliations(&room, room.affiliations.owners())?;
        let (changed, cause) = (vec![affiliate], Cause::default());
        let mut output = Output::default();
        self.commit(&address, room, changed, Vec::new(), &cause, &mut output);
        Ok(output)
    }
}

/// Asks the room's admins to approve a registration. Offline admins get the request as an offline
/// message.
fn request_approval(
    cx: &Context,
    address: &Address,
    room: &Room,
    approval_request: &Arc<str>,
) -> Result<Output, Refusal> {
    if approval_request.len() > MAX_APPROVAL_REQUEST_BYTES {
        return Err(Refusal::TooMany(Exceeded::MessageBytes));
    }
    let is_admin = |what| matches!(what, Some(Affiliation::Owner | Affiliation::Admin));
    // Occupants may be admins through a group.
    let inside = room.iter().filter(|one| is_admin(one.affiliation));
    let inside = inside.map(|one| &one.session.bare);
    let listed = room
        .affiliations
        .affiliates()
        .filter_map(|affiliate| match affiliate {
            Affiliate::User(user) if is_admin(room.affiliations.of(affiliate)) => Some(user),
            _ => None,
        });
    let admins: BTreeSet<&BareJid> = inside.chain(listed).collect();
    let admins = admins.into_iter();
    let local_admins = admins.filter(|admin| admin.local_user(&cx.domain).is_some());
    let message = |admin: &BareJid| Message {
        from: address.jid().into(),
        to: Jid::from(admin.clone()),
        stanza: Arc::clone(approval_request),
        handling: Handling {
            is_transient: true,
            ..Handling::default()
        },
    };
    let messages = local_admins.take(MAX_APPROVERS).map(message);
    Ok(Output {
        effects: messages.map(|message| offer(cx, message)).collect(),
        ..Output::default()
    })
}
