//! The first tab of a room's page: its occupants, their roles, and invitations.

use hearth_base::jid::{BareJid, Resource};
use hearth_service::names::{Field, Named};
use hearth_service::rooms::affiliation;
use hearth_state::Refusal;
use hearth_state::affiliations::Affiliation;
use hearth_state::rooms::{Occupant, Role, Room};
use maud::{Markup, html};

use super::moderation;
use super::target::Target;
use crate::context::call::Call;
use crate::context::content::FormOutcome;
use crate::context::errors::{PageError, Result};
use crate::http::fields::link;
use crate::pages::groups::by_name;
use crate::ui::format::count;
use crate::ui::names::{self, shown};
use crate::ui::typed_names::ACCEPTED;

/// The values of `role`, with their buttons. The Enter key in the reason presses the first.
const ACTIONS: [(&str, &str); 5] = [
    ("", "Kick"),
    (BAN, "Ban…"),
    ("visitor", "Revoke voice"),
    ("participant", "Grant voice"),
    ("moderator", "Make moderator"),
];
const BAN: &str = "ban";

pub(super) fn tab(target: &Target, room: &Room) -> Markup {
    let Target { call, jid, .. } = target;
    let occupants = room.occupants();
    let may_change = call.may_send("room", "role");

    let table = html! {
        div.scroll { table {
            thead { tr {
                @if may_change { th.tick-cell { span.unseen { "Select" } } }
                th { "Nickname" } th { "User" } th { "Role" } th.less { "Affiliation" } th.less { "Node" }
            } }
            tbody { @for one in &occupants { (row(call, one, may_change)) } }
        } }
    };

    html! {
        p { (call.value("inside", count(occupants.len(), "occupant", "occupants"))) " " button type="button" id="news" hidden data-spare="0" {} }
        @if occupants.is_empty() { p.empty { "The room is empty." } } @else if !may_change {
            (table)
        } @else {
            form method="post" action="room" {
                (call.hidden_fields("role"))
                input type="hidden" name="name" value=(jid);
                (table)
                div.tools {
                    label for="reason" { "Reason" }
                    input id="reason" type="text" name="reason" value=(call.field_value("reason", "")) maxlength="1000" autocomplete="off";
                    @for (value, label) in ACTIONS { button name="role" value=(value) disabled[call.viewer.read_only_reason.is_some()] { (label) } }
                }
            }
        }
        (call.form("tools", "room", "invite", html! {
            input type="hidden" name="name" value=(jid);
            input type="text" name="who" value=(call.field_value("who", "")) aria-label="User or group" placeholder="User or group" list=(by_name::SUGGESTIONS) required autocapitalize="none";
            (by_name::suggestions(call))
            input type="text" name="why" value=(call.field_value("why", "")) aria-label="Message" placeholder="Message (optional)" maxlength="1000" autocomplete="off";
            (call.button("", "Invite"))
        }))
    }
}

fn row(call: &Call, one: &Occupant, is_selectable: bool) -> Markup {
    let user = one.session.bare.local_user(call.service().domain());
    let id = |what: &str| format!("{what}{}", one.serial);

    html! {
        tr id=(call.row(id("o"))) {
            @if is_selectable { td.tick-cell { input type="checkbox" name="nick" value=(one.nick.as_str()) aria-label={ "Select " (one.nick.as_str()) }; } }
            (call.cell(&id("n"), "", one.nick.as_str()))
            td { @if let Some(user) = &user { (call.anchor(&link("user", &[("name", user)]), shown(user))) } @else { (shown(&one.session.bare)) } }
            (call.cell(&id("r"), "", one.role.as_str()))
            (call.cell(&id("a"), "less", one.affiliation.map_or("none", Affiliation::as_str)))
            td.less.keep { (call.console.node_name(&call.state, one.node)) }
        }
    }
}

pub(super) async fn set_role(target: &Target<'_>) -> Result<FormOutcome> {
    let call = target.call;
    let nicks = Vec::from_iter(
        call.form
            .all("nick")
            .filter_map(|nick| Resource::parse(nick).ok()),
    );
    if nicks.is_empty() {
        return Err(PageError::invalid("No occupants are selected."));
    }
    let is_selected = |one: &&std::sync::Arc<Occupant>| nicks.contains(&one.nick);

    let role = match call.form.get("role") {
        "" => None,
        BAN => {
            let users = target
                .find(&call.state)?
                .iter()
                .filter(is_selected)
                .map(|one| one.session.bare.clone());
            return moderation::confirm_ban(target, users.collect()).await;
        }
        name => Some(Role::from_name(name).ok_or_else(PageError::unknown_form)?),
    };

    let reason = call.form.optional("reason").map(Into::into);
    let rooms = &call.service().rooms;
    let states = call
        .change(async |caller| {
            rooms
                .set_roles(caller, &target.named(), nicks.clone(), role, reason)
                .await
        })
        .await?;

    let Some(role) = role else {
        let occupants = count(nicks.len(), "occupant", "occupants");
        return Ok(FormOutcome::flash(
            target.page(),
            format!("Removed {occupants} from the room. They can join again."),
        ));
    };

    let [before, after] = [target.find(&states.before)?, target.find(&states.after)?];
    let changed = nicks
        .iter()
        .filter(|nick| before.with_nick(nick).any(|one| one.role != role))
        .count();
    let done = match changed {
        0 => call.unchanged(
            target.page(),
            &format!("the role was already {}", role.as_str()),
        ),
        _ => FormOutcome::flash(
            target.page(),
            format!(
                "New role for {}: {}.",
                count(changed, "occupant", "occupants"),
                role.as_str()
            ),
        ),
    };

    let can_speak = after
        .iter()
        .filter(is_selected)
        .any(|one| after.speaker(one.serial).is_ok());
    let warning = "This has no effect on messages, because the room is not moderated. Make it moderated in its settings, or ban the user.";
    Ok(done.with_warning((role == Role::Visitor && can_speak).then(|| warning.into())))
}

pub(super) async fn invite(target: &Target<'_>) -> Result<FormOutcome> {
    let Target { call, name, .. } = target;
    let own = call.service().domain();
    let named = call.name_to_store("who", Field::Invitee)?.named;
    let invitees: Vec<BareJid> = match &named {
        Named::Group(group) => call
            .state
            .groups
            .get(group)
            .iter()
            .flat_map(|group| group.members())
            .cloned()
            .collect(),
        _ => Vec::from_iter(named.jid(own)),
    };
    if invitees.is_empty() {
        return Ok(call.unchanged(target.page(), &format!("{named} has no members")));
    }

    let exact = named.exact(own);
    let reason = call.form.optional("why").map(Into::into);
    call.service()
        .rooms
        .invite(
            &call.caller(),
            &target.named(),
            std::slice::from_ref(&exact),
            reason,
        )
        .await?;
    let done = FormOutcome::flash(
        target.page(),
        names::sentence(format!("{named} was invited to {name}.")),
    );

    // An invitation has the password, but grants nothing.
    let room = target.find(&call.state)?;
    let refusals = Vec::from_iter(invitees.iter().filter_map(|user| {
        room.check_access(affiliation(&call.state, room, user), true)
            .err()
    }));
    let needs_membership = refusals.contains(&Refusal::MembersOnly);
    let who = match &named {
        _ if refusals.is_empty() => return Ok(done),
        Named::Group(_) => count(refusals.len(), "of its members", "of its members"),
        _ => named.to_string(),
    };

    if !needs_membership {
        return Ok(done.with_warning(Some(format!("But {who} cannot join, because of a ban."))));
    }
    let fields = [
        ("name", target.jid.as_str()),
        ("who", &exact),
        ("affiliation", "member"),
        ACCEPTED,
    ];
    let warning = format!("But {who} cannot join, because the room is members-only.");
    Ok(done
        .with_warning(Some(warning))
        .with_undo("Grant membership", "room", "grant", &fields))
}
