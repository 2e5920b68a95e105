//! Deletes a group. The question before it shows what a dry run of the deletion does.

use hearth_service::Transition;
use hearth_state::State;
use hearth_state::affiliations::Affiliate;
use hearth_state::communication_rules::Party;
use hearth_state::rooms::Address;
use maud::html;

use super::rules::holds_for_last_members;
use crate::context::call::Call;
use crate::context::content::{FormOutcome, PageContent};
use crate::context::errors::{PageError, Result};
use crate::http::fields::link;
use crate::pages::cluster::backup::undelete_hint;
use crate::ui::format::count;

/// What the deletion of a group does to the things that name it.
struct Consequences {
    lost_affiliations: usize,
    kept_bans: usize,
    lost_bookmarks: usize,
    ended_rules: usize,
    kept_rules: usize,
}

impl Consequences {
    fn of(Transition { before, after }: &Transition, name: &str) -> Self {
        let affiliate = Affiliate::Group(name.to_owned());
        let entries = |state: &State, at: &Address| {
            state
                .rooms
                .get(&at.service, &at.room)
                .map(|room| room.affiliations.len())
        };
        let is_ban = |at: &Address| {
            let room = after.rooms.get(&at.service, &at.room);
            room.is_some_and(|room| room.affiliations.presumed_outcasts().next().is_some())
                && entries(before, at) == entries(after, at)
        };
        let (kept_bans, lost): (Vec<_>, Vec<_>) =
            before.rooms.of(&affiliate).partition(|(at, _)| is_ban(at));

        let party = Party::Group(name.into());
        let named = before
            .communication_rules
            .list()
            .iter()
            .filter(|(_, rule)| rule.is_enabled && rule.parties().contains(&&party));
        let (kept_rules, ended_rules): (Vec<_>, Vec<_>) = named.partition(|(id, _)| {
            let mut later = after.communication_rules.list().iter();
            later.any(|(own, rule)| own == id && holds_for_last_members(after, rule))
        });

        let shared = |state: &State| {
            state
                .shared_bookmarks
                .iter()
                .filter(|(_, bookmark)| bookmark.groups.contains(name))
                .count()
        };
        Self {
            lost_affiliations: lost.len(),
            kept_bans: kept_bans.len(),
            lost_bookmarks: shared(before).saturating_sub(shared(after)),
            ended_rules: ended_rules.len(),
            kept_rules: kept_rules.len(),
        }
    }

    /// The sentence about the restrictions that outlast the group, if there are any.
    fn kept(&self) -> Option<String> {
        let bans = (self.kept_bans > 0)
            .then(|| count(self.kept_bans, "ban from a room", "bans from rooms"));
        let rules = (self.kept_rules > 0).then(|| {
            count(
                self.kept_rules,
                "rule that denies contact",
                "rules that deny contact",
            )
        });

        let kept = Vec::from_iter(bans.into_iter().chain(rules)).join(" and ");
        (!kept.is_empty()).then(|| format!("Its last members remain subject to {kept}."))
    }
}

pub(super) async fn confirm(call: &Call, name: &str) -> Result<PageContent> {
    let group = call
        .state
        .groups
        .get(name)
        .ok_or_else(|| PageError::not_found("group", name))?;
    let states = call.preview(async |caller| {
        call.service()
            .groups
            .delete_group(caller, name.to_owned())
            .await
    });
    let consequences = Consequences::of(&states.await?, name);

    let main = html! {
        h1 { "Delete the group " (name) "?" }
        p { (undelete_hint(call)) " The members' accounts are kept. Deleting the group removes:" }
        ul {
            li { (count(group.len(), "membership", "memberships")) " in the group" }
            @if group.shared { li { "the shared roster entries that it gives its members" } }
            li { "its affiliations with " (count(consequences.lost_affiliations, "room", "rooms")) }
            @if consequences.lost_bookmarks > 0 { li { (count(consequences.lost_bookmarks, "shared bookmark", "shared bookmarks")) " from its members' clients" } }
        }
        @if consequences.ended_rules > 0 {
            p.notice { span { a href="rules" { (count(consequences.ended_rules, "communication rule", "communication rules")) } " for this group will stop applying." } }
        }
        @if let Some(kept) = consequences.kept() { p.notice { (kept) } }
        form.form method="post" action="group" {
            (call.hidden_fields("delete"))
            input type="hidden" name="name" value=(name);
            label for="typed" { "Type " b { (name) } " to confirm" }
            input id="typed" name="typed" required autofocus autocomplete="off" spellcheck="false";
            (call.button("danger", &format!("Delete {name}"))) " "
            a.button href=(link("group", &[("name", name)])) { "Cancel" }
        }
    };
    Ok(PageContent::new(format!("Delete {name}"), main))
}

pub(super) async fn delete(call: &Call, name: &str) -> Result<FormOutcome> {
    if call.form.get("typed").trim() != name.trim() {
        return Err(PageError::invalid(format!(
            "The name you entered does not match {name}."
        )));
    }

    let states = call.change(async |caller| {
        call.service()
            .groups
            .delete_group(caller, name.to_owned())
            .await
    });
    let kept = Consequences::of(&states.await?, name).kept();
    Ok(FormOutcome::flash("groups", format!("The group {name} was deleted.")).with_note(kept))
}
