//! Per-account quotas and their usage.

use std::borrow::Cow;

use crate::entities::codec::describe::{entity, list};

entity! {
    /// One account's use of one quota.
    pub struct QuotaUsage<'a>("usage") {
        /// The quota. The property `xmpp.quota.<quota>` sets its limit.
        quota: Option<Cow<'a, str>> => element("quota"),
        /// The account. Absent if no account uses the quota.
        username: Option<Cow<'a, str>> => element("username"),
        /// How much the account uses. It can be above the limit.
        used: i64 => element("used"),
        /// The limit for each account; -1 means unlimited.
        limit: i64 => element("limit"),
        /// The unit of `used` and `limit`.
        unit: Option<Cow<'a, str>> => element("unit"),
        /// Whether the account is an administrator, to whom the limit does not apply.
        exempt: bool => element("exempt"),
    }
}

list! {
    /// A list of quota usages.
    pub struct QuotaUsages("usages") {
        /// The usages.
        usages: Vec<QuotaUsage<'static>> => bare("usages", "usage")
    } of QuotaUsage<'a>
}
