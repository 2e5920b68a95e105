//! Sets how the Linux kernel schedules the threads of this process.
#![cfg(target_os = "linux")]

use hearth_base::telemetry::metrics::niceness;
use thread_priority::{
    NormalThreadSchedulePolicy as Normal, ThreadPriority, ThreadPriorityValue,
    ThreadSchedulePolicy as Policy,
};
use thread_priority::{set_thread_priority_and_policy, thread_native_id, thread_schedule_policy};

/// Uses `SCHED_BATCH` (see sched(7)) for threads that start from now on, so that a woken thread
/// does not preempt the one that woke it. A write passes through five threads, each of which
/// batches requests. Preempting one after its first request would send that request on in a batch
/// of one.
///
/// A policy other than the default is the operator's choice and is kept. If the kernel refuses,
/// everything still works, only slower under load.
pub(crate) fn use_batch_policy() {
    let policy = Policy::Normal(Normal::Batch);
    if thread_schedule_policy() != Ok(Policy::Normal(Normal::Other)) {
        return;
    }
    // The library also sets the niceness, on its own scale, so find the value that keeps the
    // current one.
    let same = |value: &ThreadPriority| value.to_posix(policy).ok() == niceness();
    let scale = (0..=99)
        .filter_map(|value| ThreadPriorityValue::try_from(value).ok())
        .map(ThreadPriority::Crossplatform);
    let Some(priority) = scale.into_iter().find(same) else {
        return;
    };
    let _ = set_thread_priority_and_policy(thread_native_id(), priority, policy);
}
