#![allow(clippy::unwrap_used, clippy::type_complexity)]

use hearth_base::clock::Timestamp;
use hearth_base::formats;
use hearth_base::jid::{Domain, Localpart};
use proptest::prelude::*;

use super::*;

fn cx() -> Context {
    Context::new(
        1,
        Timestamp::now(),
        Domain::parse("example.org").unwrap(),
        formats::NEWEST,
    )
}

fn jid(text: &str) -> BareJid {
    hearth_base::userref::user_reference(text, &cx().domain).unwrap()
}

fn jids(names: &[&str]) -> Option<Vec<BareJid>> {
    Some(names.iter().map(|name| jid(name)).collect())
}

fn list(names: &[&str]) -> Vec<String> {
    names.iter().map(ToString::to_string).collect()
}

fn definition(shared: bool, admins: &[&str], members: &[&str]) -> Definition {
    Definition {
        description: None,
        shared,
        admins: jids(admins),
        members: jids(members),
        ..Definition::default()
    }
}

/// A collection with the single group `Crew`.
fn with(definition: Definition) -> Groups {
    let mut groups = Groups::default();
    groups.create("Crew", definition).unwrap();
    groups
}

/// `*` marks admins.
fn member_names(groups: &Groups, name: &str) -> Vec<String> {
    let of = |(jid, role): (&BareJid, &Role)| {
        format!(
            "{}{}",
            if *role == Role::Admin { "*" } else { "" },
            jid.node().unwrap()
        )
    };
    groups.get(name).unwrap().members.iter().map(of).collect()
}

fn of(groups: &Groups, name: &str) -> Vec<String> {
    groups.of(&jid(name)).map(ToString::to_string).collect()
}

#[test]
fn a_user_with_both_roles_is_an_admin() {
    let groups = with(definition(false, &["ann"], &["bob", "ann", "bob"]));
    assert_eq!(member_names(&groups, "Crew"), ["*ann", "bob"]);
}

#[test]
fn a_name_cannot_be_used_twice() {
    let mut groups = with(definition(false, &[], &[]));
    assert_eq!(
        groups.create("Crew", Definition::default()).unwrap_err(),
        Refusal::GroupExists("Crew".into())
    );
    assert!(groups.create("crew", Definition::default()).is_ok());
}

#[test]
fn an_update_replaces_the_lists_that_are_given() {
    let cases: &[(Option<&[&str]>, Option<&[&str]>, &[&str])] = &[
        (None, None, &["*ann", "bob"]),
        (Some(&[]), None, &["bob"]),
        (Some(&["bob"]), None, &["*bob"]),
        (None, Some(&["ann", "cyd"]), &["*ann", "cyd"]),
        (Some(&[]), Some(&["ann"]), &["ann"]),
        (Some(&["ann"]), Some(&["ann"]), &["*ann"]),
        (Some(&[]), Some(&[]), &[]),
    ];
    for (admins, members, expected) in cases {
        let mut groups = with(definition(false, &["ann"], &["bob"]));
        let definition = Definition {
            admins: admins.and_then(jids),
            members: members.and_then(jids),
            ..Definition::default()
        };
        groups.update(cx().rules(), "Crew", definition).unwrap();
        assert_eq!(
            member_names(&groups, "Crew"),
            *expected,
            "{admins:?} {members:?}"
        );
    }
}

#[test]
fn an_update_sets_description_and_sharing_and_needs_a_group() {
    let mut groups = with(Definition {
        description: Some("22-06".into()),
        shared: true,
        ..Definition::default()
    });
    groups
        .update(cx().rules(), "Crew", Definition::default())
        .unwrap();
    assert_eq!(**groups.get("Crew").unwrap(), Group::default());
    assert_eq!(
        groups
            .update(cx().rules(), "Cook", Definition::default())
            .unwrap_err(),
        Refusal::GroupNotFound("Cook".into())
    );
}

#[test]
fn joining_creates_groups_and_leaves_admins_alone() {
    let mut groups = with(definition(false, &["ann"], &[]));
    groups
        .join(&jid("ann"), &list(&["Crew", "New", "New"]))
        .unwrap();
    assert_eq!(
        (member_names(&groups, "Crew"), member_names(&groups, "New")),
        (list(&["*ann"]), list(&["ann"]))
    );
    assert_eq!(groups.get("New").unwrap().description.as_deref(), Some(""));
    assert_eq!(of(&groups, "ann"), ["Crew", "New"]);
}

#[test]
fn leaving_requires_every_group_to_exist_and_removes_any_role() {
    let mut groups = with(definition(false, &["ann"], &["bob"]));
    let refused = groups
        .leave(&jid("ann"), &list(&["Crew", "Gone"]))
        .unwrap_err();
    assert_eq!(
        (refused, of(&groups, "ann")),
        (Refusal::GroupNotFound("Gone".into()), list(&["Crew"]))
    );
    groups.leave(&jid("ann"), &list(&["Crew"])).unwrap();
    groups.leave(&jid("nobody"), &list(&["Crew"])).unwrap();
    assert_eq!(
        (member_names(&groups, "Crew"), of(&groups, "ann")),
        (list(&["bob"]), vec![])
    );
}

#[test]
fn join_only_leaves_other_groups_except_as_admin() {
    let mut groups = with(definition(false, &["ann"], &[]));
    groups.join(&jid("ann"), &list(&["A", "B"])).unwrap();
    groups.join_only(&jid("ann"), &list(&["B", "C"])).unwrap();
    assert_eq!(of(&groups, "ann"), ["B", "C", "Crew"]);
    groups.join_only(&jid("ann"), &[]).unwrap();
    assert_eq!(of(&groups, "ann"), ["Crew"]);
}

#[test]
fn a_full_group_refuses_and_nothing_changes() {
    let everybody = (0..MAX_GROUP_SIZE).map(|n| jid(&format!("u{n}"))).collect();
    let mut groups = with(Definition {
        members: Some(everybody),
        ..Definition::default()
    });
    let refused = groups
        .join(&jid("ann"), &list(&["New", "Crew"]))
        .unwrap_err();
    assert_eq!(
        (refused, groups.contains("New")),
        (Refusal::GroupFull("Crew".into()), false)
    );
    assert!(groups.join(&jid("u1"), &list(&["Crew"])).is_ok());
    let refused = groups
        .update(
            cx().rules(),
            "Crew",
            Definition {
                admins: jids(&["ann"]),
                ..Definition::default()
            },
        )
        .unwrap_err();
    assert_eq!(refused, Refusal::GroupFull("Crew".into()));
}

#[test]
fn groups_follow_user_renames_and_deletions() {
    let mut groups = with(definition(false, &["ann"], &["bob"]));
    groups
        .create(
            "Other",
            definition(false, &["bob"], &["ann", "ann@elsewhere.org"]),
        )
        .unwrap();
    let name = |text| Localpart::parse(text).unwrap();
    groups.on_effect(
        &cx(),
        Effect::UserRenamed {
            from: name("ann"),
            to: name("anna"),
        },
    );
    assert_eq!(
        (member_names(&groups, "Crew"), of(&groups, "anna")),
        (list(&["*anna", "bob"]), list(&["Crew", "Other"]))
    );
    groups.on_effect(
        &cx(),
        Effect::UserRenamed {
            from: name("anna"),
            to: name("bob"),
        },
    );
    assert_eq!(
        (
            member_names(&groups, "Crew"),
            member_names(&groups, "Other")
        ),
        (list(&["*bob"]), list(&["ann", "*bob"]))
    );
    groups.on_effect(&cx(), Effect::UserDeleted(name("bob")));
    assert_eq!(
        (member_names(&groups, "Crew"), of(&groups, "bob")),
        (vec![], vec![])
    );
}

proptest! {
    #[test]
    fn the_index_matches_the_groups(commands in proptest::collection::vec(arbitrary::command(), 0..40)) {
        let mut groups = Groups::default();
        for command in commands {
            let _ = groups.execute(&cx(), command, &State::default());
        }
        let mut restored = Groups::default();
        for record in groups.records() {
            restored.restore(&record).unwrap();
        }
        for name in ["ann", "bob", "cyd", "ann@elsewhere.org"] {
            let scanned: Vec<_> = groups.iter().filter(|(_, group)| group.role(&jid(name)).is_some()).map(|(name, _)| name.to_string()).collect();
            prop_assert_eq!(of(&groups, name), &*scanned);
            prop_assert_eq!(of(&restored, name), scanned);
        }
        prop_assert!(groups.records().eq(restored.records()));
    }
}
