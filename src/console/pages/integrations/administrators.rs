//! The list of administrators and delegated administrators.

use maud::{Markup, html};

use crate::context::call::Call;
use crate::context::content::PageContent;
use crate::context::errors::Result;
use crate::http::fields::link;
use crate::ui::names::{shown, wrapping};
use crate::ui::permission_form::describe;

pub(crate) async fn show(call: &Call) -> Result<PageContent> {
    let may_grant = call.may_open("user") && call.may_send("user", "entrust");
    let typed = call.query.get("user").trim();
    let user = call.existing_account(typed).ok().filter(|_| may_grant);
    if let Some(user) = user {
        return Ok(PageContent::redirect(link(
            "user",
            &[("name", &user), ("tab", "rights")],
        )));
    }
    let main = html! {
        h1 { "Administrators" }
        p.lead { "These users can log in to the console and the API. Open one to change or revoke their permissions." }
        (table(call))
        @if may_grant {
            h2 { "Add an administrator" }
            @if !typed.is_empty() { p.notice.failed { span { "There is no user “" (typed) "”." } } }
            form.filters action="administrators" {
                div { label for="user" { "Username" } input id="user" name="user" value=(typed) required autocomplete="off" autocapitalize="none" spellcheck="false"; }
                button { "Choose permissions…" }
            }
        }
    };
    Ok(PageContent::new("Administrators", main))
}

fn table(call: &Call) -> Markup {
    let domain = call.service().domain();
    let admins = call.state.properties.distinct_admins(domain);
    let admins = admins.map(|jid| (shown(&jid), jid.local_user(domain), html! { "full access" }));
    let delegated_admins = call.state.users.delegated_admins();
    let delegated_admins = delegated_admins.map(|(name, permissions)| {
        let jid = call.service().jid(name);
        (shown(&jid), Some(name.clone()), describe(permissions))
    });
    html! {
        div.scroll { table {
            thead { tr { th { "User" } th { "Permissions" } } }
            tbody { @for (jid, user, permissions) in admins.chain(delegated_admins) {
                tr {
                    td { @if let Some(user) = user { (call.anchor(&link("user", &[("name", &user), ("tab", "rights")]), wrapping(&jid))) } @else { (wrapping(&jid)) } }
                    td { (permissions) }
                }
            } }
        } }
    }
}
