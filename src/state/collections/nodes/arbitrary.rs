//! Random commands for the property tests.

use proptest::prelude::*;

use super::*;

/// Two nodes that start and end a few times.
#[inline]
pub fn command() -> BoxedStrategy<Command> {
    let node = || (0..2u128).prop_map(Uuid::from_u128);
    let retention = || {
        (0..2u32).prop_map(|days| Retention {
            limits: ArchiveLimits { days, messages: 9 },
            cluster: Uuid::from_u128(1),
            is_chosen: None,
        })
    };
    prop_oneof![
        node().prop_map(|node| Command::Up {
            node,
            host: "host".into(),
            address: None
        }),
        (node(), 1..12u64).prop_map(|(node, incarnation)| Command::Down { node, incarnation }),
        (node(), any::<bool>()).prop_map(|(node, exclusive)| {
            Command::BeginMaintenance(maintenance::Begin {
                node,
                cluster: Uuid::from_u128(1),
                seconds: 60,
                exclusive,
            })
        }),
        (node(), 1..12u64).prop_map(|(node, index)| {
            Command::EndMaintenance(maintenance::End { node, index })
        }),
        (proptest::option::of("[ab]"), proptest::option::of(node())).prop_map(|(check, node)| {
            Command::AddSilence(NewSilence {
                matcher: crate::silences::Matcher { check, node },
                comment: Some("new disks".into()),
                seconds: 60,
            })
        }),
        (1..12u64).prop_map(Command::EndSilence),
        Just(Command::PinState),
        (node(), proptest::option::of("[ab]"))
            .prop_map(|(node, zone)| Command::SetZone(NodeZone { node, zone })),
        proptest::option::of(1..12u64).prop_map(Command::PinLeader),
        Just(Command::RecordBackup),
        (0..3i64, proptest::option::of(0..3i64), 0..3u64).prop_map(|(at, previous, elapsed)| {
            // Two days apart, so that each step is a jump.
            let time = |step: i64| Timestamp(step * 2 * hearth_base::clock::DAY_MS);
            Command::RecordTime(TimeReport {
                time: time(at),
                previous: previous.map(time),
                elapsed_ms: elapsed * 100_000_000,
            })
        }),
        Just(Command::ConfirmTime),
        (
            "[ab]",
            proptest::option::of(1..12u64),
            proptest::option::of("full|denied")
        )
            .prop_map(|(id, archived, error)| {
                let target = "s3://bucket".into();
                Command::RecordFollower(FollowerReport {
                    id,
                    target,
                    archived,
                    error,
                })
            }),
        "[ab]".prop_map(Command::RetireFollower),
        (prop::sample::select(Table::ALL.to_vec()), 1..9u64).prop_map(|(table, key)| {
            Command::AcceptLoss(Loss {
                table,
                keys: key..key + 2,
            })
        }),
        (proptest::option::of(retention()), retention())
            .prop_map(|(old, new)| Command::SetRetention(RetentionChange { old, new })),
        (1..3u8).prop_map(Command::RaiseFormat),
        (0..9u64).prop_map(Command::RecordSync),
        (any::<bool>(), 0..3u8).prop_map(|(any_zone, failures)| {
            Command::ExpectTolerance(ExpectedTolerance {
                cluster: Uuid::from_u128(1),
                tolerance: Tolerance { any_zone, failures },
            })
        }),
        (1..3u128).prop_map(|cluster| Command::RecordRewind(Uuid::from_u128(cluster))),
    ]
    .boxed()
}
