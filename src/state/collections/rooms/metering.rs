//! Quota accounting for rooms: how many an account has, and the bytes of settings and affiliations.
//!
//! A room that a client creates is charged to its creator. Any other room (from the API, an import
//! or an older store format) counts for its first owner.

use hearth_base::jid::{BareJid, Localpart};

use super::moderation::ModerationAction;
use super::{Address, Command, Room, Rooms, UserOrGroup};
use crate::affiliations::{Affiliate, Affiliation};
use crate::quotas::{self, Charges, Part, Quota, RECORD_OVERHEAD, Tally, text_bytes};
use crate::{Context, Output, Refusal, State};

#[derive(Clone, Debug, Default)]
pub(super) struct Meter {
    pub(super) charges: Charges<Address>,
    /// Rooms without a recorded payer, by the JID of their first owner.
    by_first_owner: Tally,
}

impl Meter {
    pub(super) fn added(&mut self, address: &Address, room: &Room) {
        self.count_for_owner(address, room, 0, 1);
    }

    pub(super) fn removed(&mut self, address: &Address, room: &Room) {
        self.count_for_owner(address, room, 1, 0);
        self.charges.move_object(address, None);
    }

    /// Refunds what a change removed. Only the affiliations of `affiliates` may differ.
    pub(super) fn changed(
        &mut self,
        address: &Address,
        (old, new): (&Room, &Room),
        affiliates: &[Affiliate],
    ) {
        let owns =
            |room: &Room, affiliate| room.affiliations.of(affiliate) == Some(Affiliation::Owner);
        if affiliates
            .iter()
            .any(|affiliate| owns(old, affiliate) != owns(new, affiliate))
        {
            self.count_for_owner(address, old, 1, 0);
            self.count_for_owner(address, new, 0, 1);
        }
        let users = affiliates.iter().filter_map(user).cloned();
        for part in users.map(Part::Affiliation).chain([Part::Settings]) {
            let bytes = cost(new, &part);
            if bytes < cost(old, &part) {
                self.charges.shrink(address, part, bytes);
            }
        }
    }

    fn count_for_owner(&mut self, address: &Address, room: &Room, old: u64, new: u64) {
        if !self.charges.has_payer(address)
            && let Some(owner) = first_owner(room)
        {
            self.by_first_owner.update(owner, old, new);
        }
    }

    /// Records the first owner as the payer, so that it stays the same when the owners change.
    fn pin(&mut self, cx: &Context, address: &Address, room: &Room) {
        if !self.charges.has_payer(address) {
            self.count_for_owner(address, room, 1, 0);
            let payer = first_owner(room).and_then(|owner| owner.local_user(&cx.domain));
            self.charges
                .charge(payer.as_ref(), address, Part::Object, 0);
        }
    }
}

fn user(affiliate: &Affiliate) -> Option<&BareJid> {
    match affiliate {
        Affiliate::User(jid) => Some(jid),
        Affiliate::Group(_) => None,
    }
}

fn first_owner(room: &Room) -> Option<&BareJid> {
    let owners = room.affiliations.list(Affiliation::Owner);
    owners.into_iter().find_map(user)
}

/// What a part of a room counts towards [`Quota::MucBytes`]; 0 if the room does not have it.
fn cost(room: &Room, part: &Part) -> u64 {
    match part {
        Part::Settings => {
            let settings = &room.settings;
            let password = settings.password.as_ref().map(|password| password.expose());
            let texts = [
                settings.natural_name.as_deref(),
                settings.description.as_deref(),
                password,
            ];
            text_bytes(texts.into_iter().flatten()) + settings.broadcast.len() as u64
        }
        Part::Affiliation(jid) => {
            let affiliation = room.affiliations.of(&Affiliate::User(jid.clone()));
            let nick = room.affiliations.nick(jid).map_or("", |nick| nick.as_str());
            affiliation.map_or(0, |_| RECORD_OVERHEAD + text_bytes([jid.as_str(), nick]))
        }
        Part::Object | Part::Subscription(..) => 0,
    }
}

impl Command {
    /// The user on whose behalf the command can store data, and the room.
    fn writer(&self) -> Option<(&BareJid, &Address)> {
        match self {
            Self::Enter { address, entrant } if entrant.create.is_some() => {
                Some((&entrant.session.bare, address))
            }
            Self::Register(registration) => Some((&registration.user, &registration.address)),
            Self::Moderate { address, by, .. } => Some((&by.bare, address)),
            Self::Configure { address, by, .. } => Some((by.as_ref()?, address)),
            Self::Invite { address, by, .. } => Some((&by.as_ref()?.0.bare, address)),
            _ => None,
        }
    }

    /// See [`quotas::payer`].
    pub(crate) fn payer(&self) -> Option<(&BareJid, &'static [Quota])> {
        let quotas: &[Quota] = match self {
            Self::Enter { .. } => &[Quota::Rooms],
            _ => &[Quota::MucBytes, Quota::MessageBytes],
        };
        Some((self.writer()?.0, quotas))
    }

    /// The parts of its room that a user's command can write.
    fn parts(&self) -> Vec<Part> {
        let ranked = |rank: &ModerationAction| match rank {
            ModerationAction::Affiliation(user, _) | ModerationAction::Nickname(user, _) => {
                Some(user.clone())
            }
            ModerationAction::Role(..) => None,
        };
        let invited = |name: &UserOrGroup| match name {
            UserOrGroup::Jid(jid) => Some(jid.bare.clone()),
            _ => None,
        };
        let users: Vec<BareJid> = match self {
            Self::Configure { .. } => return vec![Part::Settings],
            Self::Register(registration) => vec![registration.user.clone()],
            Self::Moderate { changes, .. } => changes
                .iter()
                .filter_map(|one| ranked(&one.action))
                .collect(),
            Self::Invite { names, .. } => names.iter().filter_map(invited).collect(),
            _ => Vec::new(),
        };
        users.into_iter().map(Part::Affiliation).collect()
    }
}

impl Rooms {
    pub(crate) fn quota_usage(&self, name: &Localpart, account: &BareJid, quota: Quota) -> u64 {
        let totals = self.meter.charges.totals(name);
        match quota {
            Quota::Rooms => totals.objects + self.meter.by_first_owner.get(account),
            Quota::MucBytes => totals.bytes,
            _ => 0,
        }
    }

    /// Executes a command, and charges its user for what it stores.
    pub(super) fn execute_metered(
        &mut self,
        cx: &Context,
        command: Command,
        state: &State,
    ) -> Result<Output, Refusal> {
        let writer = command.writer().filter(|_| cx.rules().enforces_quotas());
        let writer = writer.and_then(|(user, address)| {
            Some((user.local_user(&cx.domain)?, user.clone(), address.clone()))
        });
        let Some((name, user, address)) = writer else {
            return self.dispatch(cx, command, state);
        };
        let old = self.at(&address).cloned();
        if old.is_some() && matches!(command, Command::Enter { .. }) {
            return self.dispatch(cx, command, state);
        }
        let usage = |rooms: &Self, quota| rooms.quota_usage(&name, &user, quota);
        cx.quotas.enforce(self, usage, |rooms| {
            if let (Some(old), Command::Moderate { .. }) = (&old, &command) {
                rooms.meter.pin(cx, &address, old);
            }
            let parts = command.parts();
            let mut output = rooms.dispatch(cx, command, state)?;
            rooms.charge(cx, &name, &address, old.as_deref(), parts);
            quotas::charge_notifications(cx, state, &name, &mut output)?;
            Ok(output)
        })
    }

    /// Charges `payer` for a new room, or for those of `parts` that have grown.
    fn charge(
        &mut self,
        cx: &Context,
        payer: &Localpart,
        address: &Address,
        old: Option<&Room>,
        parts: Vec<Part>,
    ) {
        let Some(new) = self.at(address).cloned() else {
            return;
        };
        let Some(old) = old else {
            return self.meter.pin(cx, address, &new);
        };
        for part in parts {
            let bytes = cost(&new, &part);
            match bytes > cost(old, &part) {
                true => self.meter.charges.charge(Some(payer), address, part, bytes),
                false => self.meter.charges.shrink(address, part, bytes),
            }
        }
    }
}
