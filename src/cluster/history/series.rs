//! The series of the history, and the summary of one series over a period.

use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    Count,
    PerSecond,
    Seconds,
    Bytes,
    /// CPU seconds per second.
    Cores,
}

impl Unit {
    /// Its name in the API.
    pub fn name(self) -> &'static str {
        match self {
            Self::Count => "count",
            Self::PerSecond => "per_second",
            Self::Seconds => "seconds",
            Self::Bytes => "bytes",
            Self::Cores => "cores",
        }
    }
}

macro_rules! series {
    ($($variant:ident $name:literal $unit:ident $title:literal,)*) => {
        /// A recorded quantity. The history file identifies it by position, so add new ones last.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Series {
            $($variant,)*
        }

        impl Series {
            pub const ALL: &[Self] = &[$(Self::$variant,)*];

            /// Its name in the API and between nodes.
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)*
                }
            }

            pub fn unit(self) -> Unit {
                match self {
                    $(Self::$variant => Unit::$unit,)*
                }
            }

            /// Its name for people.
            pub fn title(self) -> &'static str {
                match self {
                    $(Self::$variant => $title,)*
                }
            }
        }
    };
}

series! {
    Sessions "sessions" Count "Sessions",
    OnlineUsers "online_users" Count "Users online in the cluster",
    OccupiedRooms "occupied_rooms" Count "Occupied rooms in the cluster",
    Messages "messages" PerSecond "Messages archived",
    Stanzas "stanzas" PerSecond "Stanzas received",
    Writes "writes" PerSecond "Log entries applied",
    Requests "requests" PerSecond "API requests",
    Errors "errors" PerSecond "API errors (5xx)",
    RequestLatency "request_latency" Seconds "API request latency",
    FsyncTime "fsync_time" Seconds "Log fsync time",
    ReplicationLag "replication_lag" Count "Replication lag in entries",
    Cpu "cpu" Cores "CPU",
    Memory "memory" Bytes "Memory",
    DiskFree "disk_free" Bytes "Free disk space",
    RequestLatencyP99 "request_latency_p99" Seconds "API request latency, 99th percentile",
    FsyncTimeP99 "fsync_time_p99" Seconds "Log fsync time, 99th percentile",
    LeaderChanges "leader_changes" Count "Leader changes since the node started",
    RoundTrip "round_trip" Seconds "Round trip to the farthest node",
}

impl Series {
    pub fn named(name: &str) -> Option<Self> {
        let mut all = Self::ALL.iter().copied();
        all.find(|series| series.name() == name)
    }
}

/// The weighted mean and the maximum of some samples. Without samples, the weight is 0.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Summary {
    mean: f32,
    max: f32,
    weight: f32,
}

impl Summary {
    /// One sample. A rate is weighted by its duration, and a latency by its number of operations.
    pub(crate) fn of(value: f64, weight: f64) -> Self {
        let (value, weight) = (value as f32, weight as f32);
        match value.is_finite() && weight > 0.0 {
            true => Self {
                mean: value,
                max: value,
                weight,
            },
            false => Self::default(),
        }
    }

    pub(crate) fn merge(&mut self, other: Self) {
        if other.weight > 0.0 {
            self.weight += other.weight;
            self.mean += (other.mean - self.mean) * (other.weight / self.weight);
            self.max = self.max.max(other.max);
        }
    }

    pub(crate) fn mean(self) -> Option<f32> {
        (self.weight > 0.0).then_some(self.mean.min(self.max))
    }

    pub(crate) fn max(self) -> Option<f32> {
        (self.weight > 0.0).then_some(self.max)
    }
}
