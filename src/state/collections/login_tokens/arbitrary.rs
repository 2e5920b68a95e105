//! Random commands, for the accounts that the other random commands create.

use proptest::option;
use proptest::prelude::*;

use super::*;

#[inline]
fn user() -> impl Strategy<Value = Localpart> {
    prop::sample::select(vec!["ann", "bob"])
        .prop_filter_map("a name", |name| Localpart::parse(name).ok())
}

pub fn issue(user: Localpart, name: Option<&str>, lifetime_ms: u64) -> Command {
    Command::Issue(Box::new(NewToken {
        user,
        account: Verifier::dummy(4096),
        name: name.map(Arc::from),
        lifetime_ms,
        verifier: Verifier::dummy(4096),
        digest: Digest::of("token"),
    }))
}

#[inline]
pub fn command() -> BoxedStrategy<Command> {
    let new = (user(), option::of(Just("phone")), 1..9_000_u64);
    let revocation = (user(), option::of(1..20_u64));
    prop_oneof![
        3 => new.prop_map(|(user, name, lifetime_ms)| issue(user, name, lifetime_ms)),
        1 => revocation.prop_map(|(user, id)| Command::Revoke(Revocation { user, id })),
    ]
    .boxed()
}
