//! The quota limits that a proposal carries into the log.

use hearth_base::addresses::ClientAddress;
use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Domain, Localpart};
use hearth_state::quotas::{self, Quota, QuotaLimits};
use hearth_state::{Command, State};

use crate::common::properties::catalog;

/// The configured limit; `None` means unlimited.
pub fn limit(state: &State, quota: Quota) -> Option<u64> {
    let property = match quota {
        Quota::Rooms => &catalog::QUOTA_ROOMS,
        Quota::MucBytes => &catalog::QUOTA_MUC_BYTES,
        Quota::PubSubNodes => &catalog::QUOTA_PUBSUB_NODES,
        Quota::PubSubBytes => &catalog::QUOTA_PUBSUB_BYTES,
        Quota::PubSubAffiliations => &catalog::QUOTA_PUBSUB_AFFILIATIONS,
        Quota::RosterBytes => &catalog::QUOTA_ROSTER_BYTES,
        Quota::MessageBytes => &catalog::QUOTA_MESSAGE_BYTES,
    };
    u64::try_from(property.get(state)).ok()
}

/// Administrators have no quotas. An account is charged without regard to a client's address, so a role
/// that is limited to addresses does not count.
pub(crate) fn is_exempt(state: &State, domain: &Domain, account: &Localpart) -> bool {
    state.is_administrator(account, domain, Timestamp::now(), ClientAddress::Absent)
}

/// The limits to put into the log entry of a command.
pub(super) fn limits_for(state: &State, domain: &Domain, command: &Command) -> QuotaLimits {
    let payer = quotas::payer(command);
    payer.map_or_else(QuotaLimits::default, |(account, quotas)| {
        limits(state, domain, account, quotas)
    })
}

pub(crate) fn limits(
    state: &State,
    domain: &Domain,
    account: &BareJid,
    quotas: &[Quota],
) -> QuotaLimits {
    let is_admin = |name| is_exempt(state, domain, &name);
    if account.local_user(domain).is_some_and(is_admin) {
        return QuotaLimits::default();
    }
    let limited = |quota: &Quota| Some((*quota, limit(state, *quota)?));
    quotas.iter().filter_map(limited).collect()
}
