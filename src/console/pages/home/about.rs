//! The About page: version and node configuration.

use hearth_base::scopes::Area;
use hearth_base::secrets::redaction::Redactor;
use hearth_base::version;
use maud::html;

use crate::context::call::Call;
use crate::context::content::PageContent;
use crate::context::errors::Result;
use crate::ui::format::count;

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let overview = call.console.overview().await;
    let (config, state) = (call.service().config(), &call.state);
    let setup = Redactor::default()
        .configuration(config)
        .unwrap_or_default();
    let main = html! {
        h1 { "Hearth " (version::display()) }
        p { "The Openfire REST API and XMPP, served by a cluster. Free software under the Apache License 2.0." }
        dl.facts {
            div { dt { "Domain" } dd { (call.service().domain()) } }
            div { dt { "This node" } dd { (call.service().host()) } }
            div { dt { "Cluster" } dd { (count(overview.members.len(), "node", "nodes")) } }
            div { dt { "Accounts" } dd { (count(state.users.len(), "user", "users")) } }
        }
        @if call.may_read(Area::Cluster) {
            h2 { "Configuration of this node" }
            p { "Secrets are masked. For a bug report, " code { "hearth cluster report" } " collects this and more from all nodes." }
            pre { (setup) }
        }
    };
    Ok(PageContent::new("About", main))
}
