//! Large objects (LOBs): a row has only the LOB's id, and the content is in blocks of the `.lobs`
//! file.

use std::collections::HashMap;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;

use super::line::Value;
use crate::problem::{DumpError, Result};

/// The maximum size of a LOB, in bytes.
const LOB_BYTES_MAX: u64 = 256 << 20;

/// Consecutive blocks of a LOB. Extents sort by their place in it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Extent {
    /// The offset within the LOB.
    offset: u64,
    /// The number of the first block in the file.
    address: u64,
    /// The number of blocks.
    count: u64,
}

pub(crate) struct Lobs {
    path: PathBuf,
    /// The block size in bytes.
    block_size: u64,
    extents: HashMap<String, Vec<Extent>>,
    /// The length of each LOB in UTF-16 code units.
    lengths: HashMap<String, u64>,
}

impl Lobs {
    pub(crate) fn new(path: PathBuf) -> Self {
        Self {
            path,
            block_size: 32 << 10,
            extents: HashMap::new(),
            lengths: HashMap::new(),
        }
    }

    pub(crate) fn scale(&mut self, kibibytes: u64) {
        self.block_size = kibibytes.clamp(1, 1024) << 10;
    }

    /// Records a row of one of the two system tables that locate LOBs.
    pub(crate) fn record(&mut self, table: &str, values: &[Value]) {
        let number = |at: usize| match values.get(at) {
            Some(Value::Number(number)) => number.parse::<u64>().ok(),
            _ => None,
        };
        let name = |number: u64| number.to_string();
        if table == "lob_ids" {
            if let (Some(lob), Some(length)) = (number(0), number(1)) {
                self.lengths.insert(name(lob), length);
            }
        } else if let [Some(address), Some(count), Some(offset), Some(lob)] =
            [number(0), number(1), number(2), number(3)]
        {
            let extents = self.extents.entry(name(lob)).or_default();
            extents.push(Extent {
                offset,
                address,
                count,
            });
        }
    }

    pub(crate) fn text(&self, lob: &str) -> Result<String> {
        let missing = || {
            DumpError::new(format!(
                "the large object {lob} of the embedded database is missing"
            ))
        };
        let length = *self.lengths.get(lob).ok_or_else(missing)?;
        let bytes = length.saturating_mul(2);
        if bytes > LOB_BYTES_MAX {
            return Err(DumpError::new(
                "the embedded database has a text of more than 256 MiB",
            ));
        }

        let mut extents = self.extents.get(lob).cloned().unwrap_or_default();
        extents.sort_unstable();
        let mut text = Vec::new();
        let file = File::open(&self.path).map_err(|error| self.read_error(&error))?;
        for Extent { address, count, .. } in extents {
            let left = bytes.saturating_sub(text.len() as u64);
            let size = count.saturating_mul(self.block_size).min(left);
            let from = text.len();
            text.resize(from + usize::try_from(size).unwrap_or_default(), 0);
            let position = address.saturating_mul(self.block_size);
            let read = file.read_exact_at(&mut text[from..], position);
            read.map_err(|error| self.read_error(&error))?;
        }
        if (text.len() as u64) < bytes {
            return Err(missing());
        }

        let units = text
            .chunks_exact(2)
            .map(|pair| u16::from_be_bytes([pair[0], pair[1]]));
        Ok(String::from_utf16_lossy(&units.collect::<Vec<_>>()))
    }

    fn read_error(&self, error: &io::Error) -> DumpError {
        DumpError::new(format!(
            "{}: {error}; avatars and bookmarks are in this file, so copy the whole folder",
            self.path.display()
        ))
    }
}
