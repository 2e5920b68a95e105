//! Random commands. They use few names, devices and numbers, so that they affect the same tokens.

use proptest::option;
use proptest::prelude::*;

use super::*;

#[inline]
fn user() -> impl Strategy<Value = Localpart> {
    prop::sample::select(vec!["ann", "bob"])
        .prop_filter_map("a name", |name| Localpart::parse(name).ok())
}

#[inline]
fn id() -> impl Strategy<Value = Uuid> {
    (1..6_u128).prop_map(Uuid::from_u128)
}

#[inline]
fn token() -> impl Strategy<Value = Token> {
    let signed = vec![
        TokenBinding::Exporter,
        TokenBinding::ServerEndPoint,
        TokenBinding::Nothing,
    ];
    let parts = (1..5_u64, prop::sample::select(signed), 0..9_i64);
    parts.prop_map(|(number, signed, expires)| Token {
        number,
        binding: signed,
        expires_at: Timestamp(expires),
        count: None,
        key: None,
    })
}

#[inline]
fn presented() -> impl Strategy<Value = PresentedToken> {
    let parts = (1..5_u64, option::of(0..4_u32), any::<bool>());
    parts.prop_map(|(number, count, is_last)| PresentedToken {
        number,
        count,
        invalidate: is_last,
    })
}

#[inline]
pub fn login() -> impl Strategy<Value = DeviceLogin> {
    let text = || option::of("[a-z]{0,3}".prop_map(Into::into));
    let presented = option::weighted(0.3, presented());
    let parts = (id(), text(), text(), presented, option::of(token()));
    parts.prop_map(|(id, software, name, presented, issued)| DeviceLogin {
        id,
        software,
        name,
        presented,
        issued,
    })
}

#[inline]
pub fn command() -> BoxedStrategy<Command> {
    prop_oneof![
        4 => (user(), login(), option::of(1..9_u64)).prop_map(|(user, login, session)| {
            Command::LogIn(SessionlessLogin { user, login, session })
        }),
        1 => (user(), option::of(id())).prop_map(|(user, device)| Command::End(DeviceRevocation { user, device })),
        1 => user().prop_map(Command::SignOut),
    ]
    .boxed()
}
