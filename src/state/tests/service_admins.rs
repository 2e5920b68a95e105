//! A token from before a role must not act with it, however the role arrives.

use hearth_base::clock::Timestamp;
use hearth_base::groupjid;
use hearth_base::jid::BareJid;

use crate::Command;
use crate::groups::Command as Groups;
use crate::login_tokens::arbitrary::issue;
use crate::properties::{Command as Properties, MUC_SYSADMINS, PUBSUB_SYSADMINS};
use crate::testing::{World, domain, name};

fn list(key: &str, value: &str) -> Command {
    let (key, value) = (key.into(), value.into());
    Properties::Set { key, value }.into()
}

fn join(user: &str, group: &str) -> Command {
    let jid = BareJid::new(Some(&name(user)), &domain());
    let groups = vec![group.into()];
    Groups::Join { jid, groups }.into()
}

/// Who still has the token that they got between the two commands.
fn holders_after(first: Command, second: Command) -> Vec<&'static str> {
    let users = ["ann", "bob"];
    let mut world = World::with_users(&users);
    world.apply(first).outcome.unwrap();
    for user in users {
        let token = issue(name(user), Some("phone"), 1 << 40);
        world.apply(token).outcome.unwrap();
    }

    world.apply(second).outcome.unwrap();
    let tokens = &world.state.login_tokens;
    let has_token = |user: &&str| tokens.of(&name(user), Timestamp(0)).count() == 1;
    users.into_iter().filter(has_token).collect()
}

#[test]
fn a_new_administrator_of_a_service_loses_their_tokens_and_nobody_else_does() {
    let staff = groupjid::encode("Staff", &domain()).to_string();
    let rename = || Groups::Rename(["Temps".into(), "Staff".into()]).into();

    for key in [MUC_SYSADMINS, PUBSUB_SYSADMINS] {
        let (ann, both) = ("ann@example.org", "bob@example.org, ann@example.org");
        assert_eq!(holders_after(list(key, ann), list(key, both)), ["ann"]);
        assert_eq!(holders_after(list(key, both), list(key, ann)).len(), 2);

        let staff = || list(key, &staff);
        assert_eq!(holders_after(join("bob", "Staff"), staff()), ["ann"]);
        assert_eq!(holders_after(staff(), join("bob", "Staff")), ["ann"]);
        assert_eq!(holders_after(staff(), join("bob", "Temps")).len(), 2);
        assert_eq!(holders_after(join("bob", "Temps"), rename()).len(), 2);
    }
}
