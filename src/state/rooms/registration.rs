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
use super::grant::check;
use super::invite::offer;
use super::occupants::affiliation_of;
use super::room::{Address, Room};
use crate::affiliations::{Affiliate, Affiliation};
use crate::messages::{Handling, Message};
use crate::{Context, Facts, Output, Refusal};

/// The maximum number of admins that are asked to approve a registration.
const ADMINS_MAX: usize = 100;
/// The maximum size of an approval request, in bytes.
const QUESTION_MAX: usize = 8192;

/// A user's request to register with a room, or to cancel the registration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Registration {
    pub address: Address,
    pub user: BareJid,
    /// `None` cancels the registration.
    pub nick: Option<Resource>,
    /// The approval request that is sent to the admins if the registration needs approval.
    pub question: Arc<str>,
}

impl Rooms {
    pub(super) fn register(
        &mut self,
        cx: &Context,
        facts: &Facts,
        registration: Registration,
    ) -> Result<Output, Refusal> {
        let Registration {
            address,
            user,
            nick,
            question,
        } = registration;
        let mut room = self.find(facts, &address)?;
        let affiliation = affiliation_of(&room, &user, facts);
        let may = room.settings.registration_enabled && !room.is_locked;
        if !may || affiliation == Some(Affiliation::Outcast) {
            return Err(Refusal::NotAllowed);
        }
        let affiliate = Affiliate::User(user.clone());
        let own = room.affiliations.of(&affiliate);
        match nick {
            Some(nick) if room.is_taken(&nick, &user) => {
                return Err(Refusal::NicknameTaken(nick.to_string()));
            }
            Some(_) if affiliation.is_none() && room.settings.members_only => {
                return ask(cx, &address, &room, &question);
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
        check(&room, room.affiliations.owners())?;
        let (changed, cause) = (vec![affiliate], Cause::default());
        let mut output = Output::default();
        self.commit(&address, room, changed, Vec::new(), &cause, &mut output);
        Ok(output)
    }
}

/// Asks the room's admins to approve a registration. Offline admins get the request as an offline
/// message.
fn ask(
    cx: &Context,
    address: &Address,
    room: &Room,
    question: &Arc<str>,
) -> Result<Output, Refusal> {
    if question.len() > QUESTION_MAX {
        return Err(Refusal::TooMany("bytes in one message".into()));
    }
    let is_admin = |what| matches!(what, Some(Affiliation::Owner | Affiliation::Admin));
    // Occupants may be admins through a group.
    let inside = room.iter().filter(|one| is_admin(one.affiliation));
    let inside = inside.map(|one| &one.session.bare);
    let listed = room.affiliations.affiliates().filter_map(|who| match who {
        Affiliate::User(user) if is_admin(room.affiliations.of(who)) => Some(user),
        _ => None,
    });
    let admins: BTreeSet<&BareJid> = inside.chain(listed).collect();
    let admins = admins.into_iter();
    let here = admins.filter(|admin| admin.local_user(&cx.domain).is_some());
    let message = |admin: &BareJid| Message {
        from: address.jid().into(),
        to: Jid::from(admin.clone()),
        stanza: Arc::clone(question),
        handling: Handling {
            is_transient: true,
            ..Handling::default()
        },
    };
    let messages = here.take(ADMINS_MAX).map(message);
    Ok(Output {
        effects: messages.map(|message| offer(cx, message)).collect(),
        ..Output::default()
    })
}
