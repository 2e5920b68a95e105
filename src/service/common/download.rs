//! The result of a backup, an export or a download of search results.

use std::io;

use bytes::Bytes;
use futures_util::stream::BoxStream;

/// A file that is streamed to a client.
pub struct Download {
    /// The suggested file name.
    pub name: String,
    /// The contents. An error ends the stream and makes the file unusable.
    pub chunks: BoxStream<'static, io::Result<Bytes>>,
}
