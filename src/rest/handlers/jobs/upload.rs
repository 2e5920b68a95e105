//! Reads a streamed upload line by line.

use std::time::Duration;

use actix_web::web::Payload;
use bytes::{Bytes, BytesMut};
use futures_util::StreamExt;
use hearth_http::reading::BodyError;
use tokio::time::timeout;

use super::transcoder::{InvalidUtf16, Transcoder};
use crate::request::Deadline;

/// The maximum size of an upload, in bytes.
const UPLOAD_MAX: usize = 256 << 20;

#[derive(Debug)]
pub enum UploadError {
    Body(BodyError),
    InvalidUtf16,
}

impl From<BodyError> for UploadError {
    fn from(error: BodyError) -> Self {
        Self::Body(error)
    }
}

impl From<InvalidUtf16> for UploadError {
    fn from(_: InvalidUtf16) -> Self {
        Self::InvalidUtf16
    }
}

pub struct Upload {
    payload: Payload,
    transcoder: Transcoder,
    buffer: BytesMut,
    /// How many bytes of the buffer are known to contain no line break.
    seen: usize,
    read: usize,
    is_over: bool,
    /// How long the client may send nothing.
    patience: Duration,
    /// Extended whenever data arrives.
    deadline: Deadline,
    longest: usize,
}

impl Upload {
    /// No line may be longer than `max_line_bytes`.
    pub fn new(payload: Payload, patience: Duration, deadline: Deadline, longest: usize) -> Self {
        Self {
            payload,
            transcoder: Transcoder::Detecting(Vec::new()),
            buffer: BytesMut::new(),
            seen: 0,
            read: 0,
            is_over: false,
            patience,
            deadline,
            longest,
        }
    }

    /// The next line, without its line feed. UTF-16 is converted to UTF-8.
    ///
    /// # Errors
    /// The upload is too large, stalls, breaks off, or is invalid UTF-16.
    pub async fn line(&mut self) -> Result<Option<Bytes>, UploadError> {
        loop {
            let behind = self.buffer.get(self.seen..).unwrap_or_default();
            if let Some(end) = behind.iter().position(|byte| *byte == b'\n') {
                let line = self.buffer.split_to(self.seen + end + 1).freeze();
                self.seen = 0;
                return Ok(Some(line.slice(..line.len() - 1)));
            }
            self.seen = self.buffer.len();
            if self.seen > self.longest {
                return Err(BodyError::TooLarge.into());
            }
            if self.is_over {
                let rest = std::mem::take(&mut self.buffer).freeze();
                self.seen = 0;
                return Ok(Some(rest).filter(|rest| !rest.is_empty()));
            }
            let chunk = self.chunk().await?;
            self.transcoder
                .push(&chunk, self.is_over, &mut self.buffer)?;
        }
    }

    /// The next chunk; empty at the end of the upload.
    async fn chunk(&mut self) -> Result<Bytes, BodyError> {
        let piece = timeout(self.patience, self.payload.next()).await;
        self.deadline.put_off();
        let Some(piece) = piece.map_err(|_| BodyError::TooLate)? else {
            self.is_over = true;
            return Ok(Bytes::new());
        };
        let piece = piece.map_err(|_| BodyError::Broken)?;
        self.read += piece.len();
        match self.read > UPLOAD_MAX {
            true => Err(BodyError::TooLarge),
            false => Ok(piece),
        }
    }

    /// Reads the whole upload without transcoding it.
    ///
    /// # Errors
    /// The upload exceeds `max_bytes`, stalls or breaks off.
    pub async fn whole(mut self, most: usize) -> Result<Bytes, BodyError> {
        while !self.is_over {
            let chunk = self.chunk().await?;
            self.buffer.extend_from_slice(&chunk);
            if self.buffer.len() > most {
                return Err(BodyError::TooLarge);
            }
        }
        Ok(self.buffer.freeze())
    }
}
