//! Random commands for the property tests.

use proptest::prelude::*;

use super::*;
use crate::testing::name;

#[inline]
pub fn command() -> BoxedStrategy<Command> {
    let principal = prop::sample::select(vec![
        Principal::SharedSecret,
        Principal::Account(name("ann")),
        Principal::Account(name("bob")),
        Principal::Component(crate::components::arbitrary::domain()),
    ]);
    let network = (1..4_u8).prop_map(|last| IpAddr::from([192, 0, 2, last]));
    let logins = prop::collection::vec((principal, network), 1..4);
    let generation = prop::sample::select(vec![0, u64::MAX, u64::MAX]);

    (generation, logins)
        .prop_map(|(generation, logins)| Command::Record(LoginBatch { generation, logins }))
        .boxed()
}
