//! Plans undeletions from an archive, each from the state just before the deletion.

use std::collections::{BTreeSet, HashSet};
use std::env;

use hearth_base::clock::Timestamp;
use hearth_base::jid::Domain;
use hearth_raft::backup::{BackupError, Record};
use hearth_service::undelete::{ClientError, Plan, Report, Selection, Transport, is_undeletable};
use hearth_state::rooms::RoomEvent;
use hearth_state::undeletions::{Name, RoomId};
use hearth_state::{Command, Event, State, Table};
use hearth_store::Keyspace;
use uuid::Uuid;

use crate::replay::{Replay, descends_from, table_record};
use crate::spool::Spool;
use crate::timeline::Chain;
use crate::{Archive, ArchiveError, Choice, Goal};

/// A state, and what was deleted right after it.
struct Moment {
    state: State,
    deleted: BTreeSet<Name>,
    /// The state after the first of these deletions.
    after: State,
}

impl Moment {
    /// Whether the journal of a later state has the deletion too.
    fn is_recorded_in(&self, later: &State) -> bool {
        let own = self.after.audit.journal().entries_from(0).last();
        own.is_some_and(|own| later.audit.journal().entries_from(own.0).next() == Some(own))
    }
}

/// One chain that was searched, and the plans that come from it.
struct Source {
    chain: Chain,
    replay: Replay,
    /// The PubSub payloads that its entries have written.
    payloads: Spool,
    plan_count: usize,
}

/// The plans for all moments. The latest deletion comes first, so that each item finds those that it was linked to.
pub struct Undeletions<'a> {
    archive: &'a Archive,
    sources: Vec<Source>,
    plans: Vec<Plan<'a>>,
}

fn failed(error: ArchiveError) -> ClientError {
    ClientError::Archive(error.into())
}

impl<'a> Undeletions<'a> {
    /// Searches the chains from the newest back, for deletions at or after `since`. It changes nothing.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub fn plan(
        archive: &'a Archive,
        selection: &Selection,
        (cluster, since): (Option<Uuid>, Option<Timestamp>),
        transport: Transport<'a>,
    ) -> Result<Self, ClientError> {
        let choice = Choice {
            cluster,
            history: None,
        };
        let newest = archive.catalog.newest_timeline(choice).map_err(failed)?;
        let mut search = Search::new(selection, since);
        let mut found = Self {
            archive,
            sources: Vec::new(),
            plans: Vec::new(),
        };

        // The clusters that it was restored or recovered from have the earlier deletions.
        let timelines = archive.catalog.timelines_by_age().into_iter();
        for timeline in timelines.skip_while(|timeline| timeline.history != newest.history) {
            let mut next_base = u64::MAX;
            for base in timeline.bases.iter().rev() {
                if !search.is_done() {
                    found.search_chain(&mut search, timeline.chain(base), next_base, transport)?;
                    search.has_reached_start =
                        since.is_some_and(|since| timeline.time_of(base) <= since);
                }
                next_base = base.point.index;
            }
        }

        match search.first_not_found() {
            Some(item) => Err(ClientError::NotInArchive(not_found(
                &item,
                since,
                newest.end_time,
            ))),
            None => Ok(found),
        }
    }

    /// Adds the plans from one chain, which ends at the index of the next base.
    fn search_chain(
        &mut self,
        search: &mut Search,
        chain: Chain,
        next_base: u64,
        transport: Transport<'a>,
    ) -> Result<(), ClientError> {
        let ends_period = chain.end().index < next_base;
        let goal = if ends_period {
            Goal::Latest
        } else {
            Goal::Index(next_base)
        };
        let last = self.archive.catalog.last_of(chain.history.cluster);
        let is_rolled_back = last.is_some_and(|last| last.history != chain.history);
        let (mut moments, mut source) =
            scan(self.archive, chain, goal, search.since).map_err(failed)?;
        let Replay {
            state: end,
            domain,
            point,
            ..
        } = &source.replay;
        let is_newest = search.newest.is_none();
        let newest = search.newest.get_or_insert_with(|| end.clone());

        // Nothing says where the cluster's disks went back to, and it lacks the deletions after that.
        moments.retain(|moment| !is_rolled_back || moment.is_recorded_in(newest));

        let mut chosen = Vec::new();
        for Moment { state, deleted, .. } in moments.into_iter().rev() {
            chosen.push((search.take(&state, domain, Some(&deleted))?, state));
        }

        // What still exists at the end may have been deleted in a gap, or after the end of the archive.
        if is_newest
            || ends_period
                && !is_rolled_back
                && search.since.is_none_or(|since| since <= point.time)
        {
            chosen.insert(0, (search.take(end, domain, None)?, end.clone()));
        }

        for (names, state) in chosen.into_iter().filter(|(names, _)| !names.is_empty()) {
            let are_named = search.is_named;
            self.plans.push(Plan::new(
                state,
                domain.clone(),
                &Selection::Resolved { names, are_named },
                transport,
            )?);
            source.plan_count += 1;
        }
        if source.plan_count > 0 {
            self.sources.push(source);
        }
        Ok(())
    }

    pub fn report(&self) -> Report {
        Plan::report(&self.plans)
    }

    /// See [`Plan::execute`].
    ///
    /// # Errors
    /// See [`ClientError`].
    pub fn execute(&mut self, on_progress: &mut dyn FnMut(usize)) -> Result<(), ClientError> {
        let mut remaining = &mut self.plans[..];
        for source in &mut self.sources {
            let plans = remaining
                .split_off_mut(..source.plan_count)
                .unwrap_or_default();
            let mut contents = collect_contents(self.archive, source, plans).map_err(failed)?;

            for plan in plans {
                let records = contents
                    .read()?
                    .map(|record| record.map_err(BackupError::from));
                plan.execute(records, on_progress)?;
            }
        }
        Ok(())
    }
}

/// What remains to be found.
struct Search {
    is_named: bool,
    /// One selection for each item that was named and is not found yet.
    pending: Vec<Selection>,
    /// The items that a later moment has.
    taken: BTreeSet<Name>,
    since: Option<Timestamp>,
    has_reached_start: bool,
    /// The state at the end of the archive.
    newest: Option<State>,
}

impl Search {
    fn new(selection: &Selection, since: Option<Timestamp>) -> Self {
        Self {
            is_named: !matches!(selection, Selection::Missing),
            pending: selection.each(),
            taken: BTreeSet::new(),
            since,
            has_reached_start: false,
            newest: None,
        }
    }

    /// The wanted items of a state, or of those among them that were `deleted`.
    fn take(
        &mut self,
        state: &State,
        domain: &Domain,
        deleted: Option<&BTreeSet<Name>>,
    ) -> Result<BTreeSet<Name>, ClientError> {
        // What happened in a history that a rewind has lost does not concern the cluster.
        let mut names = BTreeSet::new();
        if self
            .newest
            .as_ref()
            .is_some_and(|newest| !descends_from(newest, state))
        {
            return Ok(names);
        }

        if !self.is_named {
            names = match deleted {
                Some(deleted) => deleted.clone(),
                None => Selection::Missing
                    .names(state, domain)?
                    .into_iter()
                    .collect(),
            };
        }

        for selection in std::mem::take(&mut self.pending) {
            match selection.names(state, domain) {
                Ok(found)
                    if deleted
                        .is_none_or(|deleted| found.iter().all(|name| deleted.contains(name))) =>
                {
                    names.extend(found)
                }
                Ok(_) | Err(ClientError::NotInBackup(_)) => self.pending.push(selection),
                Err(error) => return Err(error),
            }
        }

        names.retain(|name| self.taken.insert(name.clone()));
        Ok(names)
    }

    fn is_done(&self) -> bool {
        self.has_reached_start || self.is_named && self.pending.is_empty()
    }

    /// Such as `user ann`.
    fn first_not_found(&self) -> Option<String> {
        match self
            .pending
            .first()?
            .names(&State::default(), &Domain::localhost())
        {
            Err(ClientError::NotInBackup(item)) => Some(item),
            _ => None,
        }
    }
}

/// Says what was searched.
fn not_found(item: &str, since: Option<Timestamp>, end: Timestamp) -> String {
    let end = end.to_stamp();
    match since {
        Some(since) => format!(
            "the archive has no deletion of a {item} between {} and its end at {end}; try an earlier --since",
            since.to_stamp()
        ),
        None => format!("the archive has no {item}; it ends at {end}"),
    }
}

/// Replays a chain, and returns the moments before its deletions, the oldest first.
fn scan(
    archive: &Archive,
    chain: Chain,
    goal: Goal,
    since: Option<Timestamp>,
) -> Result<(Vec<Moment>, Source), ArchiveError> {
    let mut payloads = Spool::new(&env::temp_dir()).map_err(ArchiveError::Temporary)?;
    let mut moments: Vec<Moment> = Vec::new();
    let mut is_in_series = false;

    let replay = Replay::run(archive, &chain, goal, |state, index, entry| {
        let is_wanted = since.is_none_or(|since| since <= entry.proposal.at);
        let is_traffic = matches!(
            entry.proposal.command,
            Command::Sessions(_) | Command::Messages(_) | Command::Nodes(_)
        );
        let is_cleanup = matches!(entry.proposal.command, Command::Cleanups(_));
        let before = (is_wanted && !is_traffic).then(|| state.clone());

        let applied = state.apply(index, entry);
        for put in applied
            .table
            .into_iter()
            .filter(|put| put.table == Table::Payloads)
        {
            payloads.push(&table_record(put))?;
        }

        let Some(before) = before else {
            return Ok(());
        };
        let deleted = deleted_items(&before, state, &applied.events);
        if deleted.is_empty() {
            is_in_series &= is_cleanup;
            return Ok(());
        }

        // Deletions in a row share one moment, as a plan for each of thousands would be slow.
        let series = moments.last_mut().filter(|_| is_in_series);
        match series.filter(|first| {
            deleted
                .iter()
                .all(|name| is_undeletable(&first.state, name))
        }) {
            Some(first) => first.deleted.extend(deleted),
            None => moments.push(Moment {
                state: before,
                deleted,
                after: state.clone(),
            }),
        }
        is_in_series = true;
        Ok(())
    })?;

    let source = Source {
        chain,
        replay,
        payloads,
        plan_count: 0,
    };
    Ok((moments, source))
}

fn deleted_items(before: &State, after: &State, events: &[Event]) -> BTreeSet<Name> {
    let mut names = BTreeSet::new();
    for event in events {
        match event {
            Event::UserDeleted(name) => names.insert(Name::User(name.clone())),
            Event::Room {
                address,
                room,
                event: RoomEvent::Destroyed(_),
                ..
            } => names.insert(Name::Room(RoomId {
                address: address.clone(),
                since: room.since,
            })),
            _ => false,
        };
    }

    // The deletion of a group has no event of its own.
    let gone = before.groups.removed_in(&after.groups);
    names.extend(gone.map(|name| Name::Group(name.clone())));

    names.retain(|name| is_undeletable(before, name));
    names
}

/// Reads the PubSub payloads and then the files that these plans need, in one pass over the base.
fn collect_contents(
    archive: &Archive,
    source: &mut Source,
    plans: &[Plan],
) -> Result<Spool, ArchiveError> {
    let Chain { history, base, .. } = source.chain;
    let payloads: HashSet<u64> = plans.iter().flat_map(Plan::needed_payloads).collect();
    let mut files: BTreeSet<_> = plans.iter().flat_map(Plan::needed_files).collect();

    let mut contents = Spool::new(&env::temp_dir()).map_err(ArchiveError::Temporary)?;
    if payloads.is_empty() && files.is_empty() {
        return Ok(contents);
    }

    // The files come last, and only the base has those that were not uploaded after it.
    let mut uploaded = Spool::new(&env::temp_dir()).map_err(ArchiveError::Temporary)?;
    source
        .replay
        .spool_uploads(archive, &mut files, &mut uploaded, |_, damage| Err(damage))?;

    let mut add_if_needed = |record: Record| {
        let is_needed = match &record {
            Record::Table {
                space: Keyspace::Payloads,
                key,
                ..
            } => payloads.contains(key),
            Record::File { hash, .. } => files.contains(hash),
            _ => false,
        };
        match is_needed {
            true => contents.push(&record).map_err(ArchiveError::Temporary),
            false => Ok(()),
        }
    };

    for record in source.payloads.read().map_err(ArchiveError::Temporary)? {
        add_if_needed(record.map_err(ArchiveError::Temporary)?)?;
    }
    for record in archive.open_base(history, &base)? {
        add_if_needed(record.map_err(|error| archive.read_error(&base.key(history), error))?)?;
    }
    for record in uploaded.read().map_err(ArchiveError::Temporary)? {
        let pushed = record.and_then(|record| contents.push(&record));
        pushed.map_err(ArchiveError::Temporary)?;
    }
    Ok(contents)
}
