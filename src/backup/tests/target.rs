//! A target with faults.

use std::io::{self, Read, Write};
use std::sync::Arc;

use hearth_base::sync::Mutex;

use crate::Target;
use crate::storage::{Listed, Storage, Upload};

#[derive(Default)]
pub(super) struct Faults {
    /// It fails once this many files have been created or deleted, as if its follower had been killed there.
    pub changes_left: Option<u64>,
    /// For each of the next uploads, from the lowest bit on: whether it succeeds without storing anything.
    pub false_successes: u8,
    /// It refuses to delete the files whose keys contain this text.
    pub undeletable: Option<&'static str>,
    pub requests: u64,
    /// The keys of the files, in the order of their creation.
    pub created: Vec<String>,
}

impl Faults {
    fn count_change(&mut self) -> io::Result<()> {
        self.requests += 1;
        if let Some(left) = &mut self.changes_left {
            *left = left.checked_sub(1).ok_or(io::ErrorKind::StorageFull)?;
        }
        Ok(())
    }
}

pub(super) struct Unreliable {
    pub target: Target,
    pub faults: Arc<Mutex<Faults>>,
}

impl Storage for Unreliable {
    fn list(&self, visit: &mut dyn FnMut(Listed)) -> io::Result<()> {
        self.faults.lock().requests += 1;
        self.target.storage.list(visit)
    }

    fn list_after(
        &self,
        folder: &str,
        name: &str,
        visit: &mut dyn FnMut(Listed),
    ) -> io::Result<()> {
        self.faults.lock().requests += 1;
        self.target.storage.list_after(folder, name, visit)
    }

    fn fingerprint(&self) -> io::Result<String> {
        self.target.storage.fingerprint()
    }

    fn open(&self, key: &str) -> io::Result<Box<dyn Read>> {
        self.faults.lock().requests += 1;
        self.target.storage.open(key)
    }

    fn create(&self, key: &str) -> io::Result<Box<dyn Upload + '_>> {
        let mut faults = self.faults.lock();
        faults.count_change()?;

        let is_lost = faults.false_successes & 1 == 1;
        faults.false_successes >>= 1;
        if is_lost {
            return Ok(Box::new(Discarded));
        }

        if self.target.storage.open(key).is_err() {
            faults.created.push(key.to_owned());
        }
        self.target.storage.create(key)
    }

    fn delete(&self, key: &str) -> io::Result<()> {
        let mut faults = self.faults.lock();
        faults.count_change()?;

        match faults.undeletable.is_some_and(|text| key.contains(text)) {
            true => Err(io::ErrorKind::PermissionDenied.into()),
            false => self.target.storage.delete(key),
        }
    }
}

struct Discarded;

impl Write for Discarded {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Upload for Discarded {
    fn finish(self: Box<Self>) -> io::Result<()> {
        Ok(())
    }
}
