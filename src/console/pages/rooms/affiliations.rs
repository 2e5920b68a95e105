//! The affiliations tab of a room's page.

use hearth_base::scopes::Area;
use hearth_service::explain::source;
use hearth_service::names::{Field, Named};
use hearth_service::rooms::{AffiliateName, GrantOptions};
use hearth_service::{Caller, ServiceError, Transition};
use hearth_state::State;
use hearth_state::affiliations::{Affiliate, Affiliation};
use hearth_state::rooms::Room;
use maud::{Markup, html};

use super::target::Target;
use crate::context::call::Call;
use crate::context::content::FormOutcome;
use crate::context::errors::{PageError, Result};
use crate::context::outcome::EXPECTED_FIELD;
use crate::pages::groups::by_name;
use crate::ui::format::number;
use crate::ui::{names, typed_names};

pub(super) const TAB: &str = "people";
const MAX_ROWS: usize = 500;

pub(super) fn tab(target: &Target, room: &Room) -> Markup {
    let call = target.call;
    let all = room.affiliations.in_order();
    let chosen = call.field_value("affiliation", Affiliation::Member.as_str());

    html! {
        div.scroll { table {
            thead { tr { th { "User, group or domain" } th { "Affiliation" } th { span.unseen { "Actions" } } } }
            tbody { @for (affiliate, affiliation) in all.iter().take(MAX_ROWS) { (row(target, room, affiliate, *affiliation)) } }
        } }
        @if all.len() > MAX_ROWS { p.quiet { "Showing the first " (MAX_ROWS) " of " (number(all.len() as u64)) " affiliations. The API lists all." } }
        (call.form("tools", "room", "grant", html! {
            input type="hidden" name="name" value=(target.jid);
            input type="hidden" name="tab" value=(TAB);
            input type="text" name="who" value=(call.field_value("who", "")) aria-label="User, group or domain" placeholder="User, group or domain" list=(by_name::SUGGESTIONS) required autocapitalize="none";
            (by_name::suggestions(call))
            select name="affiliation" aria-label="Affiliation" {
                @for name in Affiliation::ALL.map(Affiliation::as_str) { option value=(name) selected[name == chosen] { (name) } }
            }
            (call.button("", "Add"))
        }))
    }
}

fn row(target: &Target, room: &Room, affiliate: &Affiliate, affiliation: Affiliation) -> Markup {
    let call = target.call;
    let named = Named::of_affiliate(affiliate, call.service().domain());
    let exact = named.exact(call.service().domain());
    let fields = [
        ("name", target.jid.as_str()),
        ("tab", TAB),
        ("who", &exact),
        ("affiliation", affiliation.as_str()),
    ];

    html! {
        tr {
            td { (names::describe(call, &named)) }
            td {
                (affiliation.as_str())
                @if let Some(effective) = overriding(call, &call.state, room, affiliate) { " " span.warn { "but " (effective) } }
            }
            td { (call.action_button("room", "revoke", &fields, "Remove")) }
        }
    }
}

/// A user's effective affiliation and its source, if that is not what their own entry says.
fn overriding(call: &Call, state: &State, room: &Room, affiliate: &Affiliate) -> Option<String> {
    let Affiliate::User(user) = affiliate else {
        return None;
    };
    let (entry, effective) = room.affiliations.deciding(user, state.groups.of(user))?;

    let through = match entry {
        Affiliate::Group(_) if !call.may_read(Area::Groups) => " through a group".to_owned(),
        entry => source(&entry),
    };
    (Some(effective) != room.affiliations.of(affiliate))
        .then(|| format!("{}{through}", effective.as_str()))
}

fn name_of(affiliation: Option<Affiliation>) -> &'static str {
    affiliation.map_or("", Affiliation::as_str)
}

/// The affiliation in the form. `None` if it is empty.
fn submitted(call: &Call) -> Result<Option<Affiliation>> {
    let known = |name| {
        Affiliation::ALL
            .into_iter()
            .find(|one| one.as_str() == name)
            .ok_or_else(|| PageError::not_found("affiliation", name))
    };
    call.form.optional("affiliation").map(known).transpose()
}

pub(super) async fn grant_to(
    target: &Target<'_>,
    caller: &Caller,
    affiliation: Affiliation,
    names: &[Named],
) -> std::result::Result<(), ServiceError> {
    let options = GrantOptions {
        affiliation,
        replace: false,
        invite: false,
    };
    let names = Vec::from_iter(names.iter().map(AffiliateName::Resolved));
    target
        .call
        .service()
        .rooms
        .grant_affiliation(caller, &target.named(), options, &names)
        .await
}

pub(super) async fn grant(target: &Target<'_>) -> Result<FormOutcome> {
    let call = target.call;
    let affiliation = submitted(call)?.ok_or_else(PageError::unknown_form)?;
    let resolved = call.name_to_store("who", Field::Affiliate)?;

    let done = set(target, &resolved.named, Some(affiliation)).await?;
    Ok(done.with_note(typed_names::ambiguity(&resolved)))
}

pub(super) async fn revoke(target: &Target<'_>) -> Result<FormOutcome> {
    let (named, current) = listed(target)?;

    // The row may have been shown with an affiliation that it no longer has.
    let shown = submitted(target.call)?;
    if current.is_some() && current != shown {
        return Ok(target.call.unchanged(
            target.page(),
            &format!("{named} is now {}", name_of(current)),
        ));
    }
    set(target, &named, None).await
}

/// Executes the Undo of [`outcome`].
pub(super) async fn restore(target: &Target<'_>) -> Result<FormOutcome> {
    let (named, current) = listed(target)?;
    target.call.check_undoable(name_of(current))?;
    set(target, &named, submitted(target.call)?).await
}

/// The entry that the form names, and its affiliation.
fn listed(target: &Target) -> Result<(Named, Option<Affiliation>)> {
    let call = target.call;
    let room = target.find(&call.state)?;
    let stored = |named: &Named| {
        room.affiliations
            .of(&named.affiliate(call.service().domain()))
    };

    let named = call.name_to_remove("who", Field::Affiliate, |named| stored(named).is_some())?;
    let affiliation = stored(&named);
    Ok((named, affiliation))
}

async fn set(target: &Target<'_>, named: &Named, new: Option<Affiliation>) -> Result<FormOutcome> {
    let call = target.call;
    let current = target
        .find(&call.state)?
        .affiliations
        .of(&named.affiliate(call.service().domain()));

    let states = call.change(async |caller| match (new, current) {
        (Some(new), _) => grant_to(target, caller, new, std::slice::from_ref(named)).await,
        (None, Some(old)) => {
            call.service()
                .rooms
                .revoke_affiliation(caller, &target.named(), old, AffiliateName::Resolved(named))
                .await
        }
        (None, None) => Ok(()),
    });
    outcome(target, named, &states.await?)
}

fn outcome(target: &Target, named: &Named, states: &Transition) -> Result<FormOutcome> {
    let Target { call, name, .. } = target;
    let affiliate = named.affiliate(call.service().domain());
    let [earlier, later] = [target.find(&states.before)?, target.find(&states.after)?];
    let [before, after] = [earlier, later].map(|room| room.affiliations.of(&affiliate));

    let flash = |text| FormOutcome::flash(target.page(), text);
    let done = match (before, after) {
        (None, None) => call.unchanged(target.page(), &format!("{named} has no entry in {name}")),
        _ if before == after => call.unchanged(
            target.page(),
            &format!("{named} already has the affiliation {}", name_of(after)),
        ),
        (_, Some(new)) => flash(format!(
            "The affiliation of {named} in {name} is now {}.",
            new.as_str()
        )),
        (Some(old), None) => flash(format!(
            "The {} affiliation of {named} in {name} was removed.",
            old.as_str()
        )),
    };
    let done = done.with_warning(ineffective(call, &states.after, later, named));

    // An Undo would not bring back a reserved nickname.
    let nick = |room: &Room| {
        named
            .jid(call.service().domain())
            .and_then(|jid| room.affiliations.nick(&jid).cloned())
    };
    if before == after || nick(earlier) != nick(later) {
        return Ok(done);
    }

    let exact = named.exact(call.service().domain());
    let fields = [
        ("name", target.jid.as_str()),
        ("tab", TAB),
        ("who", &exact),
        ("affiliation", name_of(before)),
        (EXPECTED_FIELD, name_of(after)),
    ];
    Ok(done.with_undo("Undo", "room", "restore", &fields))
}

/// The warning that a group or a domain decides a user's affiliation instead.
pub(super) fn ineffective(
    call: &Call,
    state: &State,
    room: &Room,
    named: &Named,
) -> Option<String> {
    let effective = overriding(call, state, room, &named.affiliate(call.service().domain()))?;
    Some(format!("In effect, {named} is {effective}."))
}
