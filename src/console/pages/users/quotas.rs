//! Per-account quotas: the largest consumers of each, and the usage of one user.

use hearth_base::jid::Localpart;
use hearth_service::quotas::{Usage, limit};
use hearth_state::quotas::Quota;
use maud::{Markup, html};

use crate::context::call::Call;
use crate::context::content::PageContent;
use crate::context::errors::Result;
use crate::http::fields::link;
use crate::ui::format::{number, size};
use crate::ui::names::shown;

/// The tab on the page of a user.
pub(crate) const TAB: &str = "quotas";
/// How many accounts are listed for each quota.
const TOP: usize = 10;

/// The largest consumers. Ranking visits every account, so the page has no live updates.
pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let mut rankings = Vec::new();
    if !call.is_update {
        for quota in Quota::ALL {
            let largest = call
                .service()
                .quotas
                .largest_consumers(&call.state, quota, TOP);
            rankings.push((quota, largest.await?));
        }
    }
    let main = html! {
        h1 { "Quotas " small { "largest consumers" } }
        @for (quota, largest) in &rankings {
            h2 { (title(*quota)) (call.anchor(&setting(*quota), html! { "Limit: " (limit_text(call, *quota)) })) }
            @if largest.is_empty() { p.empty { "No account uses this quota." } } @else {
                div.scroll { table {
                    thead { tr { th { "User" } th.n { "Used" } th.n { "% of limit" } } }
                    tbody { @for usage in largest { tr {
                        td { a href=(link("user", &[("name", &usage.account), ("tab", TAB)])) { (shown(&usage.account)) } }
                        td.n { (amount(*quota, usage.used)) }
                        td.n { (share(call, *quota, usage)) }
                    } } }
                } }
            }
        }
    };
    Ok(PageContent::new("Quotas", main))
}

pub(crate) fn of_user(call: &Call, name: &Localpart) -> Markup {
    html! {
        div.scroll { table {
            thead { tr { th { "Quota" } th.n { "Used" } th.n { "Limit" } th.n { "% of limit" } } }
            tbody { @for quota in Quota::ALL {
                @let usage = call.service().quotas.usage(&call.state, name, quota);
                @let id = quota as u8;
                tr {
                    td { (call.anchor(&setting(quota), title(quota))) }
                    (call.cell(&format!("used-{id}"), "n", amount(quota, usage.used)))
                    (call.cell(&format!("limit-{id}"), "n", limit_text(call, quota)))
                    (call.cell(&format!("share-{id}"), "n", share(call, quota, &usage)))
                }
            } }
        } }
    }
}

fn title(quota: Quota) -> &'static str {
    match quota {
        Quota::Rooms => "Rooms",
        Quota::MucBytes => "Room settings and affiliations",
        Quota::PubSubNodes => "PubSub nodes",
        Quota::PubSubBytes => "PubSub and PEP data",
        Quota::PubSubAffiliations => "PubSub affiliations and subscriptions",
        Quota::RosterBytes => "Roster",
        Quota::MessageBytes => "Messages sent today",
    }
}

fn setting(quota: Quota) -> String {
    link("setting", &[("key", quota.property())])
}

fn amount(quota: Quota, value: u64) -> String {
    match quota {
        Quota::Rooms | Quota::PubSubNodes | Quota::PubSubAffiliations => number(value),
        Quota::MucBytes | Quota::PubSubBytes | Quota::RosterBytes | Quota::MessageBytes => {
            size(value)
        }
    }
}

fn limit_text(call: &Call, quota: Quota) -> String {
    limit(&call.state, quota).map_or_else(|| "none".to_owned(), |limit| amount(quota, limit))
}

fn share(call: &Call, quota: Quota, usage: &Usage) -> String {
    match limit(&call.state, quota) {
        _ if usage.is_exempt => "exempt".to_owned(),
        None => "unlimited".to_owned(),
        Some(limit) if usage.used > limit => "over quota".to_owned(),
        Some(limit) => format!("{} %", usage.used.saturating_mul(100) / limit.max(1)),
    }
}
