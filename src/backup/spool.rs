//! Table records and file contents in a temporary file, so that memory does not grow with the log.

use std::fs::File;
use std::io::{self, BufReader, BufWriter, Read, Seek, SeekFrom, Write};
use std::path::Path;

use hearth_raft::backup::Record;
use hearth_raft::table_space;
use hearth_state::files::FileHash;
use serde::{Deserialize, Serialize};

/// Precedes the bytes of each record.
#[derive(Serialize, Deserialize)]
enum Head {
    State(u8),
    Table(u8, u64),
    File(FileHash),
}

/// The file has no name, so nothing remains of it after a crash.
pub(crate) struct Spool {
    file: BufWriter<File>,
    count: u64,
}

#[derive(Clone, Copy)]
pub(crate) struct Position {
    offset: u64,
    count: u64,
}

impl Spool {
    pub(crate) fn new(dir: &Path) -> io::Result<Self> {
        Ok(Self {
            file: BufWriter::new(tempfile::tempfile_in(dir)?),
            count: 0,
        })
    }

    pub(crate) fn push(&mut self, record: &Record) -> io::Result<()> {
        let (head, bytes): (_, &[u8]) = match record {
            Record::State { collection, bytes } => (Head::State(*collection), bytes),
            Record::Table { space, key, value } => (Head::Table(*space as u8, *key), value),
            Record::File { hash, chunk } => (Head::File(*hash), chunk),
        };

        for part in [
            &postcard::to_stdvec(&head).map_err(io::Error::other)?,
            bytes,
        ] {
            self.file.write_all(&(part.len() as u64).to_be_bytes())?;
            self.file.write_all(part)?;
        }
        self.count += 1;
        Ok(())
    }

    pub(crate) fn position(&mut self) -> io::Result<Position> {
        Ok(Position {
            offset: self.file.stream_position()?,
            count: self.count,
        })
    }

    /// Forgets the records that were added since.
    pub(crate) fn truncate(&mut self, position: Position) -> io::Result<()> {
        self.count = position.count;
        self.file.seek(SeekFrom::Start(position.offset)).map(drop)
    }

    /// All records, in the order in which they were added. Add none afterwards.
    pub(crate) fn read(&mut self) -> io::Result<impl Iterator<Item = io::Result<Record>> + use<>> {
        self.file.rewind()?;
        let mut input = BufReader::new(self.file.get_ref().try_clone()?);
        Ok((0..self.count).map(move |_| read_record(&mut input)))
    }
}

fn read_record(input: &mut impl Read) -> io::Result<Record> {
    let head = postcard::from_bytes(&read_part(input)?).map_err(io::Error::other)?;
    let bytes = read_part(input)?;

    Ok(match head {
        Head::State(collection) => Record::State { collection, bytes },
        Head::Table(space, key) => Record::Table {
            space: table_space(space)?,
            key,
            value: bytes.into(),
        },
        Head::File(hash) => Record::File {
            hash,
            chunk: bytes.into(),
        },
    })
}

fn read_part(input: &mut impl Read) -> io::Result<Vec<u8>> {
    let mut length = [0; 8];
    input.read_exact(&mut length)?;

    let mut bytes = vec![0; usize::try_from(u64::from_be_bytes(length)).map_err(io::Error::other)?];
    input.read_exact(&mut bytes).map(|()| bytes)
}
