//! The client's side of an undeletion. It plans with the state of a backup, then reads the other records once. All its I/O
//! is blocking.
//!
//! It holds the backup's state and one file in memory. The PubSub payloads that it needs wait in a temporary
//! file, and messages are skipped.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::io;
use std::iter::zip;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use hearth_base::formats::NEWEST;
use hearth_base::jid::{BareJid, Domain, Localpart};
use hearth_raft::backup::{BackupError, Record};
use hearth_state::State;
use hearth_state::encoding::{self, DecodeError};
use hearth_state::files::{File, FileHash, Owner};
use hearth_state::pubsub::Item;
use hearth_state::undeletions::{Link, Name, Undeletion};
use hearth_store::Keyspace;

use super::extract::{BackupState, is_undeletable, undeletable};
use super::protocol::{MESSAGE_BYTES_MAX, Message, Outcome, PROBE, Status, Step, UndeleteResult};
use super::report::{Report, ReportItem};
use super::restrictions::lacks_group;

/// How many names or files one request asks about.
const SURVEY_SIZE: usize = 2000;

/// A request is sent once it has this many undeletions, or this many bytes.
const BATCH_SIZE: usize = 25;
const BATCH_BYTES: usize = 512 << 10;

pub(super) const TOO_LARGE: &str = "it has too much data for one log entry";

type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// Sends the body of a request to a node.
pub type Transport<'t> = &'t dyn Fn(Vec<u8>) -> Result<UndeleteResult, BoxError>;

/// Is told how many more accounts, groups, rooms or files are done.
type OnProgress<'p> = &'p mut dyn FnMut(usize);

#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    #[error(transparent)]
    Backup(#[from] BackupError),
    #[error(transparent)]
    Encoding(#[from] DecodeError),
    #[error("the backup has no {0}")]
    NotInBackup(String),
    #[error("{0}")]
    NotInArchive(String),
    #[error("several chat services have a room {0}; give its JID")]
    Ambiguous(String),
    #[error("cannot use a temporary file: {0}; set TMPDIR to a writable directory")]
    Temporary(#[from] io::Error),
    #[error("{0}")]
    Node(BoxError),
    /// The archive of a continuous backup cannot be read.
    #[error("{0}")]
    Archive(BoxError),
}

/// What to undelete.
#[derive(Clone, Debug)]
pub enum Selection {
    /// All that the cluster lacks.
    Missing,
    /// Users and rooms can be given by name or by JID.
    Named {
        users: Vec<String>,
        groups: Vec<String>,
        rooms: Vec<String>,
    },
    /// Items that a search has found. If they were not named, those that the cluster has are not reported.
    Resolved {
        names: BTreeSet<Name>,
        are_named: bool,
    },
}

impl Selection {
    /// One selection for each item that is named.
    pub fn each(&self) -> Vec<Self> {
        let Self::Named {
            users,
            groups,
            rooms,
        } = self
        else {
            return Vec::new();
        };

        let only = |users: &[String], groups: &[String], rooms: &[String]| Self::Named {
            users: users.to_vec(),
            groups: groups.to_vec(),
            rooms: rooms.to_vec(),
        };
        let users = users.chunks(1).map(|user| only(user, &[], &[]));
        let groups = groups.chunks(1).map(|group| only(&[], group, &[]));
        let rooms = rooms.chunks(1).map(|room| only(&[], &[], room));
        users.chain(groups).chain(rooms).collect()
    }

    /// The selected items of a state.
    ///
    /// # Errors
    /// The state lacks a named item, or has several rooms of that name.
    pub fn names(&self, state: &State, domain: &Domain) -> Result<Vec<Name>, ClientError> {
        let (users, groups, rooms) = match self {
            Self::Missing => return Ok(undeletable(state).collect()),
            Self::Resolved { names, .. } => {
                return Ok(names
                    .iter()
                    .filter(|name| is_undeletable(state, name))
                    .cloned()
                    .collect());
            }
            Self::Named {
                users,
                groups,
                rooms,
            } => (users, groups, rooms),
        };

        let users = users.iter().map(|text| find_user(state, domain, text));
        let groups = groups.iter().map(|text| find_group(state, text));
        let rooms = rooms.iter().map(|text| find_room(state, text));
        users.chain(groups).chain(rooms).collect()
    }

    /// Whether the operator has named the items, and so is also told of those that the cluster has.
    fn is_named(&self) -> bool {
        match self {
            Self::Missing => false,
            Self::Named { .. } => true,
            Self::Resolved { are_named, .. } => *are_named,
        }
    }
}

fn find_user(state: &State, domain: &Domain, text: &str) -> Result<Name, ClientError> {
    let by_jid = || BareJid::parse(text).ok()?.local_user(domain);
    let name = Localpart::parse(text).ok().or_else(by_jid);

    name.filter(|name| state.users.contains(name))
        .map(Name::User)
        .ok_or_else(|| not_in_backup("user", text))
}

fn find_group(state: &State, text: &str) -> Result<Name, ClientError> {
    let found = state.groups.find(text);
    let (name, _) = found.ok_or_else(|| not_in_backup("group", text))?;
    Ok(Name::Group(Arc::clone(name)))
}

fn find_room(state: &State, text: &str) -> Result<Name, ClientError> {
    let short = Localpart::parse(text).ok();
    let jid = BareJid::parse(text).ok();
    let mut found = undeletable(state).filter(|name| match name {
        Name::Room(id) => short.as_ref() == Some(&id.address.room) || jid == Some(id.address.jid()),
        _ => false,
    });

    let room = found
        .next()
        .ok_or_else(|| not_in_backup("persistent room", text))?;
    if found.next().is_some() {
        return Err(ClientError::Ambiguous(text.to_owned()));
    }
    Ok(room)
}

fn not_in_backup(kind: &str, text: &str) -> ClientError {
    ClientError::NotInBackup(format!("{kind} {text}"))
}

/// An undeletion that the cluster has checked.
pub struct Plan<'t> {
    transport: Transport<'t>,
    backup: BackupState,
    outcomes: BTreeMap<Name, Outcome>,
    links: BTreeMap<Name, Vec<Arc<Link>>>,
    /// By their numbers in the backup.
    files: BTreeMap<u64, (Arc<File>, Outcome)>,
    /// The numbers of the PubSub payloads that return.
    payloads: HashSet<u64>,
}

impl<'t> Plan<'t> {
    /// Checks that the cluster accepts undeletions from this caller, before a backup is read.
    ///
    /// # Errors
    /// It does not, or it is unavailable.
    pub fn probe(transport: Transport) -> Result<(), ClientError> {
        transport(PROBE.into()).map(drop).map_err(ClientError::Node)
    }

    /// Asks the cluster what can return from the state of a backup. It changes nothing.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub fn new(
        state: State,
        domain: Domain,
        selection: &Selection,
        transport: Transport<'t>,
    ) -> Result<Self, ClientError> {
        let mut plan = Self {
            transport,
            backup: BackupState::new(state, domain),
            outcomes: BTreeMap::new(),
            links: BTreeMap::new(),
            files: BTreeMap::new(),
            payloads: HashSet::new(),
        };

        plan.survey(selection)?;
        plan.dry_run()?;
        plan.survey_files()?;
        Ok(plan)
    }

    /// The numbers of the PubSub payloads that [`Plan::execute`] needs.
    pub fn needed_payloads(&self) -> impl Iterator<Item = u64> {
        self.payloads.iter().copied()
    }

    /// The uploaded files that [`Plan::execute`] needs.
    pub fn needed_files(&self) -> impl Iterator<Item = FileHash> {
        let planned = self
            .files
            .values()
            .filter(|(_, outcome)| outcome.status == Status::Planned);
        planned.map(|(file, _)| file.hash)
    }

    /// Reads the other records of the backup, and undeletes what was planned. `on_progress` gets the number of
    /// items that are done since its last call.
    ///
    /// # Errors
    /// See [`ClientError`]. What has returned stays, and a new plan has the rest.
    pub fn execute(
        &mut self,
        records: impl Iterator<Item = Result<Record, BackupError>>,
        on_progress: OnProgress,
    ) -> Result<(), ClientError> {
        // A backup has its tables before its files. Stop at the first file, which `send_files` needs.
        let mut records = records.peekable();
        let mut spool = Spool::new()?;
        while let Some(record) = records.next_if(|next| !matches!(next, Ok(Record::File { .. }))) {
            if let Record::Table {
                space: Keyspace::Payloads,
                key,
                value,
            } = record?
                && self.payloads.contains(&key)
            {
                spool.write(key, &value)?;
            }
        }

        self.send_planned(
            Step::Undelete,
            &mut |item| spool.read(item.number),
            on_progress,
        )?;
        self.send_files(records, on_progress)
    }

    /// One report for plans that are carried out together.
    pub fn report(plans: &[Self]) -> Report {
        let statuses = [
            Status::Planned,
            Status::Undeleted,
            Status::Returned,
            Status::Present,
        ];
        let returning = plans.iter().flat_map(|plan| plan.with_status(&statuses));
        let returning: HashSet<String> = returning.map(|name| name.to_string()).collect();

        let outcomes = plans.iter().flat_map(|plan| &plan.outcomes);
        let named = outcomes.map(|(name, outcome)| {
            let (kind, name) = name.kind_and_text();
            let outcome = without_notes_on_returning(outcome.clone(), &returning);
            ReportItem {
                kind,
                name,
                outcome,
            }
        });
        let files = plans
            .iter()
            .flat_map(|plan| &plan.files)
            .map(|(number, (file, outcome))| ReportItem {
                kind: "file",
                name: format!("{number} of {}", file.owner.name()),
                outcome: outcome.clone(),
            });

        Report {
            items: named.chain(files).collect(),
        }
    }

    /// In the order of [`Name`], which is the one in which items must return: groups, accounts, rooms.
    fn with_status(&self, wanted: &[Status]) -> Vec<Name> {
        let found = self
            .outcomes
            .iter()
            .filter(|(_, outcome)| wanted.contains(&outcome.status));
        found.map(|(name, _)| name.clone()).collect()
    }

    fn send(&self, step: Step, content: &[u8]) -> Result<Vec<Outcome>, ClientError> {
        let body = Message {
            anchor: self.backup.anchor,
            step,
        }
        .encode(content)?;
        Ok((self.transport)(body).map_err(ClientError::Node)?.outcomes)
    }

    /// Asks the cluster what has become of each selected item.
    fn survey(&mut self, selection: &Selection) -> Result<(), ClientError> {
        let selected = selection.names(&self.backup.state, &self.backup.domain)?;

        for names in selected.chunks(SURVEY_SIZE) {
            let outcomes = self.send(Step::Survey(names.to_vec()), &[])?;
            let reported = zip(names.iter().cloned(), outcomes)
                .filter(|(_, outcome)| selection.is_named() || outcome.status != Status::Present);
            self.outcomes.extend(reported);
        }
        Ok(())
    }

    /// Has the cluster plan each item that can return, and notes the PubSub payloads that those need.
    fn dry_run(&mut self) -> Result<(), ClientError> {
        let planned = self.with_status(&[Status::Planned]);
        self.links = self.backup.links(planned.into_iter());

        // The payloads come later in the backup than the state, so the plan is made with empty ones.
        let mut payloads = HashSet::new();
        let mut placeholder = |item: &Item| {
            payloads.insert(item.number);
            Ok(Some(Arc::default()))
        };
        self.send_planned(Step::Plan, &mut placeholder, &mut |_| {})?;

        self.payloads = payloads;
        Ok(())
    }

    /// Includes the files of accounts that an interrupted run has brought back.
    fn survey_files(&mut self) -> Result<(), ClientError> {
        let mut all = Vec::new();
        for name in self.with_status(&[Status::Planned, Status::Returned]) {
            if let Name::User(name) = name {
                let owner = Owner::User(name);
                let files = self.backup.state.files.of(&owner);
                all.extend(files.map(|(number, file)| (number, Arc::clone(file))));
            }
        }

        for files in all.chunks(SURVEY_SIZE) {
            let outcomes = self.send(Step::SurveyFiles(files.to_vec()), &[])?;
            for ((number, file), outcome) in zip(files, outcomes) {
                if outcome.status != Status::Present {
                    self.files.insert(*number, (Arc::clone(file), outcome));
                }
            }
        }
        Ok(())
    }

    /// Sends the planned items in batches, and replaces their outcomes with the node's.
    fn send_planned(
        &mut self,
        step: fn(Vec<Undeletion>) -> Step,
        payload: ReadPayload,
        on_progress: OnProgress,
    ) -> Result<(), ClientError> {
        let mut pending = self.with_status(&[Status::Planned]).into_iter();

        while !pending.as_slice().is_empty() {
            let batch = self.next_batch(&mut pending, payload)?;
            let outcomes = self.send(step(batch.undeletions), &[])?;

            for ((name, notes), mut outcome) in zip(batch.notes, outcomes) {
                if matches!(outcome.status, Status::Planned | Status::Undeleted) {
                    outcome.notes.extend(notes);
                }
                self.outcomes.insert(name, outcome);
                on_progress(1);
            }
        }
        Ok(())
    }

    /// Takes the items for one request from `pending`. One that no request can hold is marked as failed.
    fn next_batch(
        &mut self,
        pending: &mut impl Iterator<Item = Name>,
        payload: ReadPayload,
    ) -> Result<Batch, ClientError> {
        let mut batch = Batch::default();
        let mut bytes = 0;

        while batch.undeletions.len() < BATCH_SIZE
            && bytes < BATCH_BYTES
            && let Some(name) = pending.next()
        {
            let (new, notes) = self.extract(&name, payload)?;

            // The request must also have room for the items that are already in the batch.
            let size = encoding::encode(NEWEST, &new)?.len();
            if size > MESSAGE_BYTES_MAX - 2 * BATCH_BYTES {
                self.outcomes
                    .insert(name, Status::Failed.because(TOO_LARGE));
                continue;
            }

            bytes += size;
            batch.undeletions.push(new);
            batch.notes.push((name, notes));
        }
        Ok(batch)
    }

    /// An undeletion, and notes on what it leaves out.
    fn extract(
        &self,
        name: &Name,
        payload: ReadPayload,
    ) -> Result<(Undeletion, Vec<String>), ClientError> {
        let object = self
            .backup
            .object(name)
            .ok_or_else(|| ClientError::NotInBackup(name.to_string()))?;
        let mut notes = Vec::from_iter(self.backup.withheld(name));
        let nodes = self.backup.nodes(&object, &mut notes, payload)?;
        let links = self.links.get(name).into_iter().flatten();
        let links = links.map(|link| Link::clone(link)).collect();
        Ok((
            Undeletion {
                object,
                nodes,
                links,
            },
            notes,
        ))
    }

    /// Undeletes each planned file as soon as its content has been read from the backup.
    fn send_files(
        &mut self,
        mut records: impl Iterator<Item = Result<Record, BackupError>>,
        on_progress: OnProgress,
    ) -> Result<(), ClientError> {
        // Several files can have the same content. Each counts as failed until that is found.
        let mut wanted = HashMap::<FileHash, Vec<(u64, Arc<File>)>>::new();
        for (number, (file, outcome)) in &mut self.files {
            if outcome.status == Status::Planned {
                wanted
                    .entry(file.hash)
                    .or_default()
                    .push((*number, Arc::clone(file)));
                *outcome = Status::Failed.because("the backup lacks its content");
            }
        }

        let mut content = Vec::new();
        while !wanted.is_empty()
            && let Some(record) = records.next()
        {
            let Record::File { hash, chunk } = record? else {
                continue;
            };
            let Some((_, first)) = wanted.get(&hash).and_then(|files| files.first()) else {
                continue;
            };

            content.extend_from_slice(&chunk);
            if (content.len() as u64) < first.size {
                continue;
            }

            for (number, file) in wanted.remove(&hash).unwrap_or_default() {
                let step = Step::UndeleteFile(number, Arc::clone(&file));
                if let Some(outcome) = self.send(step, &content)?.pop() {
                    self.files.insert(number, (file, outcome));
                }
                on_progress(1);
            }
            content.clear();
        }
        Ok(())
    }
}

/// A node plans each item as if no other returned. This removes what it has said about the absence of those that do.
fn without_notes_on_returning(mut outcome: Outcome, returning: &HashSet<String>) -> Outcome {
    // Groups are undeleted before accounts and rooms, so a returning group will not cause a restriction.
    if outcome.status == Status::Planned {
        for other in outcome
            .missing
            .iter()
            .filter(|other| returning.contains(*other))
        {
            outcome
                .notes
                .retain(|note| !note.ends_with(&lacks_group(other)));
        }
    }

    outcome.missing.retain(|other| !returning.contains(other));
    outcome
}

/// The items of one request.
#[derive(Default)]
struct Batch {
    undeletions: Vec<Undeletion>,
    /// The name of each, with the notes on what the client has left out of it.
    notes: Vec<(Name, Vec<String>)>,
}

type ReadPayload<'r> = &'r mut dyn FnMut(&Item) -> io::Result<Option<Arc<str>>>;

/// PubSub payloads in a temporary file that has no name.
struct Spool {
    file: std::fs::File,
    end: u64,
    /// The offset and the length of each payload, by its number.
    extents: HashMap<u64, (u64, usize)>,
}

impl Spool {
    fn new() -> io::Result<Self> {
        Ok(Self {
            file: tempfile::tempfile()?,
            end: 0,
            extents: HashMap::new(),
        })
    }

    fn write(&mut self, number: u64, record: &[u8]) -> io::Result<()> {
        self.file.write_all_at(record, self.end)?;
        self.extents.insert(number, (self.end, record.len()));
        self.end += record.len() as u64;
        Ok(())
    }

    fn read(&self, number: u64) -> io::Result<Option<Arc<str>>> {
        let Some(&(offset, length)) = self.extents.get(&number) else {
            return Ok(None);
        };
        let mut record = vec![0; length];
        self.file.read_exact_at(&mut record, offset)?;
        encoding::decode(&record)
            .map(Some)
            .map_err(io::Error::other)
    }
}
