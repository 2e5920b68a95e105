//! Metadata and ownership of uploaded files (XEP-0363).
//!
//! The contents are stored on the nodes' disks under their hash, so the Raft log and memory hold
//! only metadata.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use data_encoding::HEXLOWER;
use hearth_base::clock::{DAY, Timestamp};
use hearth_base::formats::Since;
use hearth_base::jid::{BareJid, Domain, Localpart};
use imbl::OrdMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use crate::encoding::{self, DecodeError};
use crate::undeletions::{Change, Digest, FILE_NUMBER_LABEL, Object};
use crate::util::multimap::MultiMap;
use crate::{Collection, Context, Effect, Output, Records, Refusal, Reply, State};

/// The random part of a file's URL. Anyone who knows it can read the file, so it is never logged.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct FileId(pub [u8; 16]);

impl fmt::Debug for FileId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("FileId(***)")
    }
}

/// SHA-256 of the bytes of a file. It is their name on disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct FileHash(pub [u8; 32]);

/// Implements `Display` and `FromStr` in hexadecimal.
macro_rules! hexadecimal {
    ($($Type:ident),*) => {$(
        impl fmt::Display for $Type {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&HEXLOWER.encode(&self.0))
            }
        }

        impl FromStr for $Type {
            type Err = ();

            fn from_str(text: &str) -> Result<Self, ()> {
                let bytes = HEXLOWER.decode(text.as_bytes()).map_err(drop)?;
                bytes.try_into().map(Self).map_err(drop)
            }
        }
    )*};
}

hexadecimal!(FileId, FileHash);

/// The uploader of a file. It is stored as the username, or as `@` and the domain.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Owner {
    User(Localpart),
    /// The server itself, or a component.
    Domain(Domain),
}

impl Owner {
    pub fn user(&self) -> Option<&Localpart> {
        match self {
            Self::User(name) => Some(name),
            Self::Domain(_) => None,
        }
    }

    /// The username or the domain.
    pub fn name(&self) -> &str {
        match self {
            Self::User(name) => name,
            Self::Domain(domain) => domain,
        }
    }
}

impl Serialize for Owner {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::User(name) => name.serialize(serializer),
            Self::Domain(domain) => Since::<4>::variant(&format!("@{domain}"), serializer),
        }
    }
}

impl<'de> Deserialize<'de> for Owner {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        // A stored name is not validated again.
        let name = Localpart::deserialize(deserializer)?;
        match name.strip_prefix('@') {
            Some(domain) => Domain::parse(domain)
                .map(Self::Domain)
                .map_err(de::Error::custom),
            None => Ok(Self::User(name)),
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct File {
    pub id: FileId,
    pub owner: Owner,
    pub name: Box<str>,
    /// Its media type, such as `image/jpeg`.
    pub media_type: Box<str>,
    /// In bytes.
    pub size: u64,
    pub hash: FileHash,
    pub uploaded: Timestamp,
}

/// Upload quotas in bytes. They come from system properties and travel in the command, so that all
/// nodes apply the same values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Limits {
    /// For all files together.
    pub total: u64,
    /// For the files that one owner uploads within a day.
    pub day: u64,
}

/// Why an upload is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum FileRefusal {
    #[error("another file has this address")]
    AlreadyExists,
    #[error("the file storage is full")]
    Full,
    /// The daily quota has room again at this time.
    #[error("the daily upload quota is exceeded")]
    DailyQuotaExceeded(Timestamp),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Registers a file that is stored on a quorum of nodes.
    #[serde(serialize_with = "Since::<2>::variant")]
    Add(Upload),
    /// Removes files by their numbers. Replies with how many existed.
    #[serde(serialize_with = "Since::<2>::variant")]
    Remove(Vec<u64>),
    /// Like `Remove`, for a file that somebody has chosen. No undeletion brings it back.
    #[serde(serialize_with = "Since::<6>::variant")]
    Delete(u64),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Upload {
    pub file: File,
    pub limits: Limits,
}

/// A deleted account. The time of its creation tells it from other holders of its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct FormerOwner {
    name: Digest,
    created: Timestamp,
}

impl FormerOwner {
    fn new(cx: &Context, name: &Localpart, created: Timestamp) -> Self {
        let name = Digest::user(&BareJid::new(Some(name), &cx.domain));
        Self { name, created }
    }
}

/// A file in a snapshot.
#[derive(Serialize, Deserialize)]
struct Record {
    number: u64,
    file: Arc<File>,
    #[serde(with = "Since::<8>")]
    former_owner: Option<FormerOwner>,
}

/// All uploaded files. A file's number comes from [`Context::new_id`], so newer files have greater
/// numbers.
#[derive(Clone, Debug, Default)]
pub struct Files {
    by_number: OrdMap<u64, Arc<File>>,
    by_id: OrdMap<FileId, u64>,
    by_owner: MultiMap<Owner, u64>,
    /// Who has left a file to the server. It returns with that account, so that an erasure finds it.
    former_owners: OrdMap<u64, FormerOwner>,
    by_former_owner: MultiMap<FormerOwner, u64>,
    bytes: u64,
}

impl Files {
    pub fn with_id(&self, id: &FileId) -> Option<&Arc<File>> {
        self.by_number.get(self.by_id.get(id)?)
    }

    pub fn get(&self, number: u64) -> Option<&Arc<File>> {
        self.by_number.get(&number)
    }

    /// All files with their numbers, the oldest first.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (u64, &Arc<File>)> {
        self.by_number.iter().map(|(number, file)| (*number, file))
    }

    /// One owner's files with their numbers, except those that the server keeps for a deleted account.
    pub fn of<'s>(&'s self, owner: &'s Owner) -> impl Iterator<Item = (u64, &'s Arc<File>)> {
        let numbers = self.by_owner.get(owner);
        numbers.filter_map(|number| Some((*number, self.get(*number)?)))
    }

    pub fn len(&self) -> usize {
        self.by_number.len()
    }

    pub fn is_empty(&self) -> bool {
        self.by_number.is_empty()
    }

    /// The distinct content hashes.
    pub fn hashes(&self) -> BTreeSet<FileHash> {
        self.by_number.values().map(|file| file.hash).collect()
    }

    /// The size of all files.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Checks that a file of this size fits the quotas.
    ///
    /// # Errors
    /// See [`FileRefusal`].
    pub fn admit(
        &self,
        owner: &Owner,
        size: u64,
        limits: &Limits,
        at: Timestamp,
    ) -> Result<(), FileRefusal> {
        let recent = || {
            let own = self.of(owner).map(|(_, file)| file);
            own.filter(move |file| file.uploaded.later(DAY) > at)
        };
        let today = recent().fold(size, |sum, file| sum.saturating_add(file.size));
        if let Some(mut excess) = today.checked_sub(limits.day).filter(|excess| *excess > 0) {
            let enough = recent().find(|file| {
                excess = excess.saturating_sub(file.size);
                excess == 0
            });
            let since = enough.map_or(at, |file| file.uploaded);
            return Err(FileRefusal::DailyQuotaExceeded(since.later(DAY)));
        }
        match self.bytes.saturating_add(size) > limits.total {
            true => Err(FileRefusal::Full),
            false => Ok(()),
        }
    }

    fn add(&mut self, cx: &Context, Upload { file, limits }: Upload) -> Result<(), Refusal> {
        if let Some(known) = self.with_id(&file.id) {
            // A client that did not receive the response retries the upload.
            let is_same = (&known.owner, &known.hash) == (&file.owner, &file.hash);
            return if is_same {
                Ok(())
            } else {
                Err(FileRefusal::AlreadyExists.into())
            };
        }
        self.admit(&file.owner, file.size, &limits, cx.at)?;
        self.insert(cx.new_id(), file.into());
        Ok(())
    }

    fn insert(&mut self, number: u64, file: Arc<File>) {
        self.bytes = self.bytes.saturating_add(file.size);
        self.by_id.insert(file.id, number);
        self.by_owner.insert(file.owner.clone(), number);
        self.by_number.insert(number, file);
    }

    fn remove(&mut self, number: u64) -> Option<Arc<File>> {
        let file = self.by_number.remove(&number)?;
        self.bytes = self.bytes.saturating_sub(file.size);
        self.by_id.remove(&file.id);
        self.by_owner.remove(&file.owner, &number);
        if let Some(former_owner) = self.former_owners.remove(&number) {
            self.by_former_owner.remove(&former_owner, &number);
        }
        Some(file)
    }

    /// The server has not uploaded such a file, so it leaves the index from which the daily quota is computed.
    fn set_former_owner(&mut self, number: u64, former_owner: FormerOwner) {
        if let Some(file) = self.by_number.get(&number) {
            self.by_owner.remove(&file.owner, &number);
        }
        self.former_owners.insert(number, former_owner);
        self.by_former_owner.insert(former_owner, number);
    }

    /// Passes the files of a deleted account to the server, because others have links to them.
    fn keep(&mut self, cx: &Context, user: Localpart, created: Timestamp) {
        let former_owner = FormerOwner::new(cx, &user, created);
        let files = self.take(user);
        let numbers = Vec::from_iter(files.iter().map(|(number, _)| *number));

        self.give(files, &Owner::Domain(cx.domain.clone()));
        for number in numbers {
            self.set_former_owner(number, former_owner);
        }
    }

    /// Reverses [`Self::keep`].
    fn give_back(&mut self, cx: &Context, user: &Localpart, created: Timestamp) {
        let former_owner = FormerOwner::new(cx, user, created);
        let numbers = self.by_former_owner.get(&former_owner).copied().collect();
        let files = self.take_numbers(numbers);
        self.give(files, &Owner::User(user.clone()));
    }

    fn give(&mut self, files: Vec<(u64, Arc<File>)>, owner: &Owner) {
        for (number, mut file) in files {
            Arc::make_mut(&mut file).owner = owner.clone();
            self.insert(number, file);
        }
    }

    /// The number of this file of a user, if it has passed to the server before format 8, and so does not return with
    /// the account.
    pub fn orphan(&self, file: &File) -> Option<u64> {
        let number = *self.by_id.get(&file.id)?;
        let has_passed = file.owner.user().is_some() && self.get(number)?.owner.user().is_none();
        (has_passed && !self.former_owners.contains_key(&number)).then_some(number)
    }

    /// Removes and returns all files of a user.
    fn take(&mut self, user: Localpart) -> Vec<(u64, Arc<File>)> {
        let numbers: Vec<u64> = self.by_owner.get(&Owner::User(user)).copied().collect();
        self.take_numbers(numbers)
    }

    fn take_numbers(&mut self, numbers: Vec<u64>) -> Vec<(u64, Arc<File>)> {
        let taken = numbers.into_iter();
        let taken = taken.filter_map(|number| Some((number, self.remove(number)?)));
        taken.collect()
    }
}

impl Collection for Files {
    type Command = Command;

    fn execute(
        &mut self,
        cx: &Context,
        command: Command,
        state: &State,
    ) -> Result<Output, Refusal> {
        match command {
            Command::Add(upload) => match upload.file.owner.user() {
                Some(name) if !state.users.contains(name) => {
                    Err(Refusal::UserNotFound(name.to_string()))
                }
                Some(name) if state.lockouts.contains(name) => {
                    Err(Refusal::UserLocked(name.to_string()))
                }
                _ => self.add(cx, upload).map(|()| Output::default()),
            },
            Command::Delete(number) => {
                let removed = self
                    .remove(number)
                    .map(|file| Change::FileRemoved(Digest::file(&file.id)));
                Ok(Output {
                    reply: Some(Reply::Count(removed.is_some().into())),
                    effects: Vec::from_iter(removed.and_then(|change| change.into_effect(cx))),
                    ..Output::default()
                })
            }
            Command::Remove(numbers) => {
                let removed = numbers.into_iter().filter_map(|number| self.remove(number));
                Ok(Output {
                    reply: Some(Reply::Count(removed.count() as u64)),
                    ..Output::default()
                })
            }
        }
    }

    fn on_effect(&mut self, cx: &Context, effect: Effect) -> Output {
        match effect {
            Effect::Undeleted(new) => {
                if let Some(account) = new.account() {
                    self.give_back(cx, &account.name, account.user.created);
                }
                if let Object::File(file) = &new.object
                    && let Some(number) = self.orphan(file)
                {
                    self.remove(number);
                    self.insert(number, Arc::clone(file));
                }
                if let Object::File(file) = &new.object
                    && self.with_id(&file.id).is_none()
                {
                    self.insert(cx.new_id(), Arc::clone(file));
                    return Output {
                        note: Some(format!("{FILE_NUMBER_LABEL}{}", cx.new_id())),
                        ..Output::default()
                    };
                }
            }
            Effect::UserDeleted(name) if !cx.rules().has_recording() => drop(self.take(name)),
            Effect::FilesKept { user, created } => self.keep(cx, user, created),
            Effect::FilesOrphaned { user, recorded_end } => {
                let mut files = self.take(user);
                files.retain(|(number, _)| *number < recorded_end);
                self.give(files, &Owner::Domain(cx.domain.clone()));
            }
            Effect::UserRenamed { from, to } => {
                let files = self.take(from);
                self.give(files, &Owner::User(to));
            }
            _ => {}
        }
        Output::default()
    }

    fn records(&self) -> Records<'_> {
        Box::new(self.iter().map(|(number, file)| {
            encoding::record(&Record {
                number,
                file: Arc::clone(file),
                former_owner: self.former_owners.get(&number).copied(),
            })
        }))
    }

    fn restore(&mut self, record: &[u8]) -> Result<(), DecodeError> {
        let record: Record = encoding::decode(record)?;
        self.insert(record.number, record.file);
        if let Some(former_owner) = record.former_owner {
            self.set_former_owner(record.number, former_owner);
        }
        Ok(())
    }
}

#[cfg(any(test, feature = "testing"))]
pub mod arbitrary {
    use proptest::prelude::*;

    use super::*;
    use crate::testing::name;

    #[inline]
    pub fn file() -> impl Strategy<Value = File> {
        let owner = prop::sample::select(vec!["ann", "bob", "cid"]).prop_map(name);
        (0..9_u8, owner, 0..50_u64).prop_map(|(id, owner, size)| File {
            id: FileId([id; 16]),
            owner: Owner::User(owner),
            name: "a.txt".into(),
            media_type: "text/plain".into(),
            size,
            hash: FileHash([u8::try_from(size).unwrap_or_default(); 32]),
            uploaded: Timestamp(1_700_000_000_000),
        })
    }

    #[inline]
    pub fn command() -> BoxedStrategy<Command> {
        let limits = Limits {
            total: 150,
            day: 100,
        };
        prop_oneof![
            3 => file().prop_map(move |file| Command::Add(Upload { file, limits })),
            1 => prop::collection::vec(0..30_u64, 0..3).prop_map(Command::Remove),
            1 => (0..30_u64).prop_map(Command::Delete),
        ]
        .boxed()
    }
}
