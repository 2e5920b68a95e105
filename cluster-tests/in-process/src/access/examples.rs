//! Sequences that once failed, shrunk. They run whatever the seed is.

use super::operation::DirectoryChange::{self, *};
use super::operation::GroupRole::*;
use super::operation::Operation::{self, *};
use super::operation::{Action, Interface, Issued, Method, Party, Rank, Role, RoomFields};
use super::replay;
use super::slips::Slip;

const BOTH_SCOPES: &[&str] = &["users:read", "groups:read"];

#[track_caller]
fn check(steps: &[Operation]) {
    if let Err(failure) = replay(steps) {
        panic!("{}", failure.describe());
    }
}

#[test]
fn a_deleted_group_keeps_its_restrictions_and_passes_on_no_role() {
    check(&[
        Affiliate("lobby", Party::Group("Sales"), Rank::Outcast),
        AddRule(Action::Deny, Party::Group("Sales"), Party::User("bob.roe")),
        GiveRole("Sales", PubSubAdministrators),
        DeleteGroup("Sales"),
        Rename("ann.lee", "cem.kaya"),
        SetMembersOnly("lobby", false),
        CreateGroup("Sales", vec!["bob.roe"]),
    ]);
}

#[test]
fn an_edit_or_a_rotation_frees_no_key_from_its_holder() {
    check(&[
        Grant("ann.lee", Role::Delegate),
        CreateKey("portal", Some("ann.lee"), BOTH_SCOPES, 101),
        EditKey("portal", BOTH_SCOPES),
        Lock("ann.lee"),
        RotateKey("portal", None, true, 102),
        DeleteUser("ann.lee"),
        EditKey("portal", BOTH_SCOPES),
    ]);
}

#[test]
fn an_undeleted_account_regains_no_password_affiliation_or_contact() {
    check(&[
        AffiliateWithNode("ann.lee", Some(Rank::Member)),
        Befriend("ann.lee", "bob.roe"),
        Backup,
        AffiliateWithNode("ann.lee", None),
        Unsubscribe("ann.lee", "bob.roe"),
        Operation::SetPassword("ann.lee", 101),
        DeleteUser("ann.lee"),
        Undelete(None),
        Operation::SetPassword("ann.lee", 102),
    ]);
}

#[test]
fn a_room_does_not_return_open_to_a_banned_group_that_is_lost() {
    check(&[
        Affiliate("lobby", Party::Group("Sales"), Rank::Outcast),
        Backup,
        DeleteRoom("lobby"),
        DeleteGroup("Sales"),
        Undelete(Some("lobby")),
    ]);
}

#[test]
fn a_refused_password_counts_nowhere() {
    check(&[
        Directory(Connect),
        Grant("rae", Role::Administrator),
        Directory(ResetPassword("rae")),
        Directory(Stop),
        Directory(RefuseBindAccount),
    ]);
}

#[test]
fn a_held_sync_revokes_roles_and_a_missing_group_keeps_its_ban() {
    let staff = |members| Directory(DirectoryChange::SetGroup("Staff", members));
    check(&[
        Directory(Connect),
        staff(vec!["rae", "tim"]),
        GiveRole("Staff", Administrators),
        Affiliate("lobby", Party::Group("Staff"), Rank::Outcast),
        Directory(RemoveOthers),
        staff(vec!["tim"]),
        Directory(ConfirmSync),
        Directory(RemoveGroup("Staff")),
    ]);
}

#[test]
fn one_command_destroys_no_record_or_retained_attachment() {
    check(&[
        SetRetention("2555"),
        SendContract("bob.roe", "ann.lee", 101),
        DeleteUser("bob.roe"),
        CreateUser("bob.roe", 102),
        Record(true),
        SendContract("ann.lee", "bob.roe", 103),
        WaitDays(400),
        DeleteRetention,
        WaitDays(4),
        SetRetention("7"),
        WaitDays(4),
    ]);
}

#[test]
fn an_undeleted_account_keeps_the_ban_of_a_group_that_the_backup_lacks() {
    check(&[
        Affiliate("lobby", Party::Group("Sales"), Rank::Outcast),
        DeleteGroup("Sales"),
        Backup,
        DeleteUser("ann.lee"),
        Undelete(None),
    ]);
}

#[test]
fn an_edited_key_still_ends_with_the_role_of_its_holder() {
    check(&[
        Grant("ann.lee", Role::TemporaryAdministrator),
        CreateKey("portal", Some("ann.lee"), BOTH_SCOPES, 101),
        EditKey("portal", BOTH_SCOPES),
        WaitDays(4),
    ]);
}

#[test]
fn a_held_sync_revokes_the_role_of_a_user_who_has_left() {
    let staff = |members| Directory(DirectoryChange::SetGroup("Staff", members));
    check(&[
        Directory(Connect),
        staff(vec!["rae", "tim"]),
        GiveRole("Staff", Administrators),
        Directory(RemoveOthers),
        Directory(RemoveUser("rae")),
        staff(vec!["tim"]),
    ]);
}

fn careless(slip: Slip, meant: Operation) -> Operation {
    Careless(slip, Box::new(meant))
}

#[test]
fn a_new_description_neither_opens_a_room_nor_ends_its_archive() {
    check(&[
        Affiliate("lobby", Party::User("bob.roe"), Rank::Outcast),
        WriteRoom("board", Method::Put, RoomFields::default()),
        WriteRoom("lobby", Method::Post, RoomFields::default()),
        Announce(101),
    ]);
}

#[test]
fn a_carelessly_written_ban_holds_or_is_refused() {
    let ban = |party| {
        let fields = RoomFields {
            outcast: Some(party),
            ..RoomFields::default()
        };
        WriteRoom("lobby", Method::Put, fields)
    };
    check(&[
        careless(Slip::DottedUser, ban(Party::User("bob.roe"))),
        careless(Slip::MisspeltGroup, ban(Party::Group("Sales"))),
        careless(Slip::LowercaseGroup, ban(Party::Group("Sales"))),
    ]);
}

#[test]
fn a_misspelt_field_counts_or_is_refused() {
    check(&[
        careless(
            Slip::CapitalisedFields,
            Operation::SetPassword("ann.lee", 101),
        ),
        careless(Slip::MisspeltFields, Operation::SetPassword("bob.roe", 102)),
    ]);
}

#[test]
fn a_missing_name_gets_no_role_and_joins_no_group() {
    check(&[
        Join("cem.kaya", "Sales"),
        Appoint("cem.kaya"),
        CreateUser("cem.kaya", 101),
    ]);
}

#[test]
fn history_outlives_a_year_its_sender_and_an_unconfirmed_retention() {
    check(&[
        SendContract("bob.roe", "ann.lee", 101),
        Announce(102),
        DeleteUser("bob.roe"),
        WaitDays(400),
        SetRetention("7"),
    ]);
}

const ISSUER_SCOPES: &[&str] = &["users:read", "keys:write"];

#[test]
fn an_export_and_a_backup_yield_no_api_secret() {
    check(&[SetApiSecret(101), ReadCopies]);
}

#[test]
fn an_export_and_a_backup_yield_no_login_of_a_user_or_a_program() {
    check(&[
        Directory(Connect),
        CreateComponent(101),
        Grant("ann.lee", Role::Administrator),
        SignIn("ann.lee", 102),
        IssueAppPassword("bob.roe", 103),
        CreateKey("portal", None, BOTH_SCOPES, 104),
        ReadCopies,
    ]);
}

#[test]
fn signing_out_ends_every_login_of_that_user_alone() {
    for interface in [Interface::Console, Interface::Api] {
        check(&[
            Grant("ann.lee", Role::Administrator),
            SignIn("ann.lee", 101),
            SignIn("bob.roe", 102),
            IssueToken("ann.lee", 103),
            SignOut("ann.lee", interface),
            ReplacePassword("bob.roe", 104, interface),
        ]);
    }
}

#[test]
fn the_keys_of_a_deleted_key_wait_for_a_takeover() {
    check(&[
        CreateKey("portal", None, ISSUER_SCOPES, 101),
        CreateKey("worker", Some("portal"), ISSUER_SCOPES, 102),
        CreateKey("report", Some("worker"), ISSUER_SCOPES, 103),
        DeleteKey("portal", Issued::Suspended),
        TakeOverKey("worker"),
    ]);
}

#[test]
fn the_keys_of_a_deleted_administrator_wait_for_a_takeover() {
    check(&[
        Grant("ann.lee", Role::Administrator),
        CreateKey("portal", Some("ann.lee"), ISSUER_SCOPES, 101),
        CreateKey("worker", Some("portal"), ISSUER_SCOPES, 102),
        DeleteUser("ann.lee"),
        TakeOverKey("portal"),
    ]);
}

#[test]
fn a_deletion_can_keep_the_keys() {
    check(&[
        Grant("ann.lee", Role::Administrator),
        CreateKey("portal", Some("ann.lee"), ISSUER_SCOPES, 101),
        CreateKey("worker", Some("portal"), ISSUER_SCOPES, 102),
        DeleteUserKeepingKeys("ann.lee"),
        DeleteKey("portal", Issued::Kept),
    ]);
}

#[test]
fn a_deny_rule_for_a_room_removes_its_occupants() {
    check(&[
        SignIn("ann.lee", 101),
        SignIn("bob.roe", 102),
        AddRule(Action::Deny, Party::Group("Sales"), Party::Room("lobby")),
        Join("bob.roe", "Sales"),
    ]);
}
