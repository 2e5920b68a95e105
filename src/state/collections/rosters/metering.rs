//! Quota accounting for rosters.
//!
//! A contact counts for the roster's owner. A pending subscription request is stored in the
//! recipient's roster but counts for its sender, so nobody can fill another account's quota.

use hearth_base::jid::{BareJid, Domain};

use super::{Command, Roster, Rosters};
use crate::quotas::{RECORD_OVERHEAD, list_bytes, text_bytes};
use crate::{Context, Output, Refusal, State};

impl Roster {
    /// The cost of the contact with this JID, and that of its pending request; 0 if there is none.
    pub(super) fn costs(&self, jid: &BareJid) -> (u64, u64) {
        let cost = |text: &str| RECORD_OVERHEAD + text_bytes([jid.as_str(), text]);
        let contact = self.contacts.get(jid).map_or(0, |contact| {
            cost(contact.nickname.as_deref().unwrap_or_default()) + list_bytes(&contact.groups)
        });
        (contact, self.requests.get(jid).map_or(0, |text| cost(text)))
    }
}

impl Command {
    /// See [`crate::quotas::payer`].
    pub(crate) fn payer(&self) -> Option<&BareJid> {
        match self {
            Self::Set { owner, .. } | Self::Send { owner, .. } => Some(owner),
            Self::Add { .. }
            | Self::Update { .. }
            | Self::Remove { .. }
            | Self::Replace(_)
            | Self::Receive(_) => None,
        }
    }
}

impl Rosters {
    pub(crate) fn quota_usage(&self, domain: &Domain, account: &BareJid) -> u64 {
        let roster = account
            .local_user(domain)
            .and_then(|name| self.by_owner.get(&name));
        roster.map_or(0, |roster| roster.bytes) + self.request_bytes.get(account)
    }

    /// Executes a command within the quota of its user.
    pub(super) fn execute_metered(
        &mut self,
        cx: &Context,
        command: Command,
        state: &State,
    ) -> Result<Output, Refusal> {
        let payer = command.payer().filter(|_| cx.rules().enforces_quotas());
        let Some(user) = payer.cloned() else {
            return self.dispatch(cx, command, state);
        };
        let usage = |rosters: &Self, _| rosters.quota_usage(&cx.domain, &user);
        let change = |rosters: &mut Self| rosters.dispatch(cx, command, state);
        cx.quotas.enforce(self, usage, change)
    }
}
