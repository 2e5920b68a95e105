//! Changes one user's membership of one group, from the page of either.

use hearth_base::jid::BareJid;
use hearth_service::Transition;
use hearth_service::names::Named;
use hearth_service::patch::{Patch, user_key};
use hearth_state::State;
use hearth_state::groups::Role;
use serde_json::json;

use crate::context::call::Call;
use crate::context::content::FormOutcome;
use crate::context::errors::{PageError, Result};
use crate::context::outcome::EXPECTED_FIELD;
use crate::http::fields::link;

/// The action of an Undo, on both pages.
pub(crate) const RESTORE: &str = "restore-membership";

/// As in a patch. It is empty for somebody who is not in the group.
pub(crate) fn role_name(role: Option<Role>) -> &'static str {
    match role {
        Some(Role::Admin) => "admin",
        Some(Role::Member) => "member",
        None => "",
    }
}

pub(crate) struct Membership<'c> {
    call: &'c Call,
    /// The page that has the form.
    page: &'static str,
    group: String,
    user: BareJid,
}

impl<'c> Membership<'c> {
    pub(crate) fn new(
        call: &'c Call,
        page: &'static str,
        group: String,
        user: &Named,
    ) -> Result<Self> {
        let user = user
            .jid(call.service().domain())
            .ok_or_else(PageError::unknown_form)?;
        Ok(Self {
            call,
            page,
            group,
            user,
        })
    }

    pub(crate) async fn add(&self) -> Result<FormOutcome> {
        // The viewer has confirmed a name without an account. It cannot join, but the group can list it.
        let state = &self.call.state;
        let name = self.user.local_user(self.call.service().domain());
        if name.is_some_and(|name| !state.users.contains(&name)) {
            let role = self.role_in(state).or(Some(Role::Member));
            return self.set_role(Some(role_name(role))).await;
        }

        let groups = &self.call.service().groups;
        let states = self.call.change(async |caller| {
            groups
                .join_groups(caller, &self.user, vec![self.group.clone()])
                .await
        });
        Ok(self.outcome(&states.await?))
    }

    pub(crate) async fn remove(&self) -> Result<FormOutcome> {
        let groups = &self.call.service().groups;
        let states = self.call.change(async |caller| {
            groups
                .leave_groups(caller, &self.user, vec![self.group.clone()])
                .await
        });
        Ok(self.outcome(&states.await?))
    }

    /// Executes the Undo of [`Self::outcome`].
    pub(crate) async fn restore(call: &'c Call, page: &'static str) -> Result<FormOutcome> {
        let text = call.form.get("user");
        let this = Self {
            call,
            page,
            group: call.form.get("group").to_owned(),
            user: BareJid::parse(text).map_err(|_| PageError::not_found("user", text))?,
        };
        call.check_undoable(role_name(this.role_in(&call.state)))?;
        this.set_role(call.form.optional("role")).await
    }

    async fn set_role(&self, role: Option<&str>) -> Result<FormOutcome> {
        let service = self.call.service();
        let own = service.domain();
        let patch = Patch::parse(
            json!({ "members": { user_key(&self.user, own): role } }),
            own,
        )?;

        let states = self.call.change(async |caller| {
            service
                .patches
                .patch_group(caller, &self.group, &patch)
                .await
        });
        Ok(self.outcome(&states.await?))
    }

    fn role_in(&self, state: &State) -> Option<Role> {
        state.groups.get(&self.group)?.role(&self.user)
    }

    fn outcome(&self, states: &Transition) -> FormOutcome {
        let Self { call, group, .. } = self;
        let name = call.form.get("name");
        let back = link(self.page, &[("name", name)]);
        let user = Named::of_jid(&self.user, call.service().domain());

        let before = self.role_in(&states.before);
        let after = self.role_in(&states.after);
        let text = match (before, after) {
            (None, None) => {
                return call.unchanged(back, &format!("{user} is not in the group {group}"));
            }
            _ if before == after => {
                return call.unchanged(back, &format!("{user} is already in the group {group}"));
            }
            (_, Some(Role::Admin)) => format!("{user} is now an admin of the group {group}."),
            (_, Some(Role::Member)) => format!("{user} was added to the group {group}."),
            (_, None) => format!("{user} was removed from the group {group}."),
        };

        // An Undo would leave the new group behind.
        let done = FormOutcome::flash(back, text);
        if !states.before.groups.contains(group) {
            return done.with_note(Some("The group was created.".into()));
        }

        let fields = [
            ("name", name),
            ("group", group),
            ("user", &self.user),
            ("role", role_name(before)),
            (EXPECTED_FIELD, role_name(after)),
        ];
        done.with_undo("Undo", self.page, RESTORE, &fields)
    }
}
