//! The requests that are compared, and their targets.
//!
//! A target is the least CPU time per request of Openfire and its database, as a multiple of that of
//! one node. Except for creating a user, it is the ratio that 0.6.0 reached, rounded down.

use measurement::table::Target;

use super::api::Call;
use super::dataset::{ACTIVE_USERS, Dataset, GROUPS, create_room, create_user, group, user};

pub(super) struct Operation {
    pub name: &'static str,
    pub target: Target,
    /// Builds the call with this number, for a server with this XMPP domain. No number is used twice.
    pub call: fn(usize, Dataset, &str) -> Call,
}

pub(super) const READ_USER: Operation = Operation {
    name: "Read a user",
    target: Target::AtLeast(6.0),
    call: |n, _, _| Call::get(format!("/users/{}", user(n % ACTIVE_USERS))),
};

pub(super) const LISTS: &[Operation] = &[
    Operation {
        name: "List all users",
        target: Target::AtLeast(9.0),
        call: |_, _, _| Call::get("/users".into()),
    },
    Operation {
        name: "List all rooms",
        target: Target::AtLeast(8.0),
        call: |_, _, _| Call::get("/chatrooms?type=all".into()),
    },
];

pub(super) const WRITES: &[Operation] = &[
    Operation {
        name: "Add a group member",
        target: Target::AtLeast(22.0),
        call: |n, dataset, _| add_group_member(n, dataset),
    },
    Operation {
        name: "Add a roster item",
        target: Target::AtLeast(31.0),
        call: add_roster_item,
    },
    Operation {
        name: "Create a room",
        target: Target::AtLeast(37.0),
        call: |n, dataset, domain| create_room(dataset.first_unused() + n, domain),
    },
];

pub(super) const CREATE_USER: Operation = Operation {
    name: "Create a user at equal hashing",
    target: Target::AtLeast(3.2),
    call: |n, dataset, _| create_user(dataset.first_unused() + n),
};

/// Each pass over the groups gives every group another member.
fn add_group_member(n: usize, dataset: Dataset) -> Call {
    let pass = n / GROUPS;
    let number = n % GROUPS;
    let member = user((number + pass) % dataset.users);

    let path = format!("/users/{member}/groups/{}", group(number));
    Call::post(path, String::new())
}

/// Each pass over the active users gives every one another contact.
fn add_roster_item(n: usize, dataset: Dataset, domain: &str) -> Call {
    let pass = n / ACTIVE_USERS;
    let owner = n % ACTIVE_USERS;
    let contact = user((owner + 1 + pass) % dataset.users);

    let body =
        format!(r#"{{"jid":"{contact}@{domain}","nickname":"Contact","subscriptionType":3}}"#);
    Call::post(format!("/users/{}/roster", user(owner)), body)
}
