//! The administrative rights and the credentials of an account, which never return with it.

use hearth_base::clock::Timestamp;
use hearth_base::jid::{BareJid, Domain, Localpart};
use hearth_state::State;
use hearth_state::issuer::Issuer;

use crate::common::properties::catalog::{
    MUC_CREATORS, MUC_SYSADMINS, PUBSUB_CREATORS, PUBSUB_SYSADMINS,
};
use crate::common::properties::list_contains_user;

/// The roles that properties give to this name, whether or not it has an account.
pub(super) fn roles(state: &State, domain: &Domain, name: &Localpart) -> Vec<&'static str> {
    let jid = BareJid::new(Some(name), domain);
    let roles = [
        (
            "the administrator role",
            state.properties.is_admin(name, domain),
        ),
        (
            "the MUC administrator role",
            list_contains_user(state, &MUC_SYSADMINS, &jid),
        ),
        (
            "the PubSub administrator role",
            list_contains_user(state, &PUBSUB_SYSADMINS, &jid),
        ),
    ];
    roles
        .into_iter()
        .filter_map(|(role, has)| has.then_some(role))
        .collect()
}

/// Names the rights and credentials that an account has in a backup.
pub(super) fn withheld(backup: &State, domain: &Domain, name: &Localpart) -> Vec<String> {
    [permissions(backup, domain, name), credentials(backup, name)].concat()
}

fn permissions(backup: &State, domain: &Domain, name: &Localpart) -> Vec<String> {
    let mut all = Vec::from_iter(roles(backup, domain, name).into_iter().map(str::to_owned));

    let user = backup.users.get(name);
    if user.is_some_and(|user| user.permissions.is_some()) {
        all.push("delegated permissions".into());
    }

    let is_listed = |entry| {
        BareJid::parse(entry).is_ok_and(|jid| jid.local_name(domain) == Some(name.as_str()))
    };
    for (list, what) in [(&MUC_CREATORS, "rooms"), (&PUBSUB_CREATORS, "PubSub nodes")] {
        if list.get(backup).iter().any(is_listed) {
            all.push(format!("the permission to create {what}"));
        }
    }
    all
}

fn credentials(backup: &State, name: &Localpart) -> Vec<String> {
    let keys = backup.keys.iter().filter(|(_, key)| {
        key.accounts()
            .chain(&key.permissions.account)
            .any(|user| user == name)
    });
    let mut all = Vec::from_iter(keys.map(|(key, _)| format!("API key {key}")));

    let is_own = |issuer: &Issuer| issuer.authority.account() == Some(name);
    let webhooks = backup
        .webhooks
        .iter()
        .filter(|(_, one)| is_own(&one.owner.issuer));
    all.extend(webhooks.map(|(id, _)| format!("webhook {id}")));

    let tokens = backup.login_tokens.of(name, Timestamp::now()).count();
    let devices = backup.devices.of(name).len();
    for (what, count) in [
        ("login tokens and app passwords", tokens),
        ("devices", devices),
    ] {
        if count > 0 {
            all.push(format!("{what} ({count})"));
        }
    }
    all
}
