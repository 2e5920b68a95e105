//! Decides whether a new job is admitted, and which finished jobs are evicted for it.
//!
//! From format 3 on, API keys and delegated administrators cannot use up the capacity of
//! administrators, and a caller who submits many jobs displaces their own results first.

use std::collections::BTreeMap;

use super::{Job, Jobs};
use crate::{Authority, Exceeded, FormatRules, Refusal};

/// The limit on active jobs of one API key or delegated administrator, and of all administrators
/// together. Before format 3, it applied to all callers together.
pub(crate) const ACTIVE_MAX: usize = 4;
/// The limit on active jobs of all API keys and delegated administrators together.
pub(crate) const DELEGATED_ACTIVE_MAX: usize = 16;
/// The limit on stored jobs, active or finished.
const KEPT_MAX: usize = 100;
/// The size of all kept failures above which finished jobs are evicted.
const KEPT_FAILURE_BYTES_MAX: usize = 16 << 20;
/// The limit on the bytes of pending lines in all jobs together.
pub(crate) const PENDING_BYTES_MAX: usize = 512 << 20;
/// The part of [`PENDING_BYTES_MAX`] that only administrators can use.
pub(crate) const PENDING_BYTES_RESERVED: usize = 192 << 20;

impl Jobs {
    /// Makes room for a new job of this caller.
    pub(super) fn admit(
        &mut self,
        rules: FormatRules,
        authority: &Authority,
    ) -> Result<(), Refusal> {
        let active = |counts: &dyn Fn(&Job) -> bool| {
            let active = self.iter().filter(|(_, job)| !job.is_finished());
            active.filter(|(_, job)| counts(job)).count()
        };
        let is_delegated = |job: &Job| !job.issuer.authority.is_administrator();
        let shares_limit = |job: &Job| match authority.is_administrator() {
            true => !is_delegated(job),
            false => job.issuer.authority == *authority,
        };
        let is_full = active(&|job| !rules.limits_jobs_per_caller() || shares_limit(job))
            >= ACTIVE_MAX
            || !authority.is_administrator() && active(&is_delegated) >= DELEGATED_ACTIVE_MAX;
        if is_full {
            return Err(Refusal::TooMany(Exceeded::ActiveJobs));
        }
        if self.by_number.len() >= KEPT_MAX {
            let evicted = match rules.limits_jobs_per_caller() {
                false => self.finished().next().map(|(number, _)| number),
                true => self.eviction_candidate(|_| 1),
            };
            evicted.into_iter().for_each(|number| self.remove(number));
        }
        while rules.limits_job_failure_bytes()
            && self.failures.total_bytes() > KEPT_FAILURE_BYTES_MAX
            && let Some(number) = self.eviction_candidate(|number| self.failures.bytes(number))
        {
            self.remove(number);
        }
        Ok(())
    }

    /// The maximum bytes of pending lines after a write to this job.
    pub(super) fn max_pending_bytes(&self, rules: FormatRules, job: u64) -> usize {
        let is_delegated = self
            .get(job)
            .is_some_and(|job| !job.issuer.authority.is_administrator());
        match rules.limits_jobs_per_caller() && is_delegated {
            true => PENDING_BYTES_MAX - PENDING_BYTES_RESERVED,
            false => PENDING_BYTES_MAX,
        }
    }

    fn finished(&self) -> impl Iterator<Item = (u64, &Job)> {
        let all = self.iter().map(|(number, job)| (number, &**job));
        all.filter(|(_, job)| job.is_finished())
    }

    /// The oldest finished job of the caller whose finished jobs have the highest total weight.
    fn eviction_candidate(&self, weight: impl Fn(u64) -> usize) -> Option<u64> {
        let mut callers: BTreeMap<&str, (usize, u64)> = BTreeMap::new();
        for (number, job) in self.finished().filter(|(number, _)| weight(*number) > 0) {
            callers.entry(&job.issuer.name).or_insert((0, number)).0 += weight(number);
        }
        let heaviest = callers.into_values().max_by_key(|(weight, _)| *weight);
        heaviest.map(|(_, oldest)| oldest)
    }
}
