//! The shared roster settings in the group form.

use hearth_state::groups::{Group, Sharing};
use maud::{Markup, html};

use crate::context::call::Call;
use crate::context::errors::Result;

pub(crate) fn fields(call: &Call, name: &str, group: &Group) -> Markup {
    let sharing = &group.sharing;
    let title = sharing.display_name.as_deref().unwrap_or_default();
    // Browsers do not submit unchecked checkboxes.
    let is_checked = |name, stored| match call.form.has("about") {
        true => call.form.has(name),
        false => stored,
    };
    html! {
        label.tick { input type="checkbox" name="shared" checked[is_checked("shared", group.shared)]; "Share the group in its members’ rosters" }
        label.tick { input type="checkbox" name="everybody" checked[is_checked("everybody", sharing.with_everybody)]; "… and in the rosters of all other users" }
        label for="seen-by" { "Also share with these groups, one per line" }
        textarea id="seen-by" name="seen-by" rows="2" spellcheck="false" { (call.field_value("seen-by", &groups(sharing, "\n"))) }
        label for="title" { "Roster group name" }
        input id="title" name="title" value=(call.field_value("title", title)) placeholder=(name) maxlength="255" autocomplete="off";
    }
}

/// Parses the submitted sharing fields.
pub(crate) fn read(call: &Call) -> Result<Sharing> {
    // A missing group that is already listed does not block other changes.
    let name = call.form.get("name");
    let stored = call.state.groups.get(name);
    let group = |typed: &str| match typed == name
        || stored.is_some_and(|own| own.sharing.with_groups.contains(typed))
    {
        true => Ok(typed.into()),
        false => call.existing_group(typed).map(Into::into),
    };

    let groups = call.form.get("seen-by").lines().map(str::trim);
    let groups = groups.filter(|name| !name.is_empty());
    Ok(Sharing {
        display_name: Some(call.form.get("title").trim().into()),
        with_everybody: call.form.has("everybody"),
        with_groups: groups.map(group).collect::<Result<_>>()?,
    })
}

/// A short summary of whose rosters contain the group.
pub(crate) fn brief(group: &Group) -> &'static str {
    match (group.shared, &group.sharing) {
        (false, _) => "",
        (true, sharing) if sharing.with_everybody => "all users",
        (true, sharing) if !sharing.with_groups.is_empty() => "members and other groups",
        (true, _) => "members",
    }
}

/// All sharing settings in readable form.
pub(crate) fn describe(group: &Group) -> String {
    let yes = |is_set| if is_set { "yes" } else { "no" };
    let sharing = &group.sharing;
    format!(
        "Shared with members: {}\nShared with all users: {}\nShared with groups: {}\nRoster group name: {}",
        yes(group.shared),
        yes(sharing.with_everybody),
        groups(sharing, ", "),
        sharing.display_name.as_deref().unwrap_or_default(),
    )
}

fn groups(sharing: &Sharing, separator: &str) -> String {
    let names: Vec<&str> = sharing.with_groups.iter().map(|name| &**name).collect();
    names.join(separator)
}
