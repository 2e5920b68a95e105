//! The groups on a user's page.

use hearth_base::jid::Localpart;
use hearth_service::names::{Field, Named};
use hearth_state::groups::Role;
use maud::{Markup, html};

use crate::context::call::Call;
use crate::context::content::FormOutcome;
use crate::context::errors::{PageError, Result};
use crate::pages::groups::by_name;
use crate::pages::groups::membership::Membership;
use crate::ui::ldap_managed;
use crate::ui::names::shown;

pub(super) fn panel(call: &Call, name: &Localpart) -> Markup {
    let jid = call.service().jid(name);
    let groups = Vec::from_iter(call.state.groups.of(&jid));
    let is_admin = |group: &str| {
        call.state
            .groups
            .get(group)
            .and_then(|group| group.role(&jid))
            == Some(Role::Admin)
    };

    let add = html! {
        input type="hidden" name="name" value=(name);
        input type="text" name="group" value=(call.field_value("group", "")) aria-label="Group" placeholder="Group name" list=(by_name::SUGGESTIONS) required maxlength="50" autocomplete="off";
        (by_name::suggestions(call))
        (call.button("", "Add to the group"))
    };
    html! {
        section.panel id="groups" {
            h2 { "Groups" }
            @if groups.is_empty() { p.quiet { (shown(name)) " is not a member of any group." } } @else {
                ul.rows { @for group in groups { li {
                    span { (by_name::anchor(call, group)) (ldap_managed::group_tag(call, group)) @if is_admin(group) { " " span.tag { "admin" } } }
                    @if ldap_managed::group(call, group).is_none() { (call.action_button("user", "leave", &[("name", name), ("group", group)], "Remove")) }
                } } }
            }
            (call.form("tools narrow", "user", "join", add))
        }
    }
}

pub(super) async fn join(call: &Call, name: &Localpart) -> Result<FormOutcome> {
    call.state.users.check_exists(name)?;
    let Named::Group(group) = call.name_to_store("group", Field::Group)?.named else {
        return Err(PageError::unknown_form());
    };

    Membership::new(call, "user", group, &Named::Account(name.clone()))?
        .add()
        .await
}

pub(super) async fn leave(call: &Call, name: &Localpart) -> Result<FormOutcome> {
    let group = call.existing_group(call.form.get("group"))?;
    Membership::new(call, "user", group, &Named::Account(name.clone()))?
        .remove()
        .await
}
