//! Reads a streamed upload line by line.

use std::time::Duration;

use actix_web::web::Payload;
use bytes::{Bytes, BytesMut};
use futures_util::StreamExt;
use hearth_http::reading::BodyError;
use tokio::time::timeout;

use super::transcoder::{InvalidUtf16, Transcoder};
use crate::error::ApiError;
use crate::error::ErrorKind::IllegalArgument;
use crate::request::{Call, Deadline, Extract};
use crate::routes::{Input, RequestKind};

/// The maximum size of an upload, in bytes.
const UPLOAD_MAX: usize = 256 << 20;

#[derive(Debug)]
pub(crate) enum UploadError {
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

pub(crate) struct Upload {
    payload: Payload,
    transcoder: Transcoder,
    buffer: BytesMut,
    /// How many bytes of the buffer are known to contain no line break.
    scanned: usize,
    read: usize,
    at_eof: bool,
    /// How long the client may send nothing.
    idle_timeout: Duration,
    /// Extended whenever data arrives.
    deadline: Deadline,
    max_line_bytes: usize,
}

impl Extract for Upload {
    const INPUTS: &[Input] = &[Input::Body(RequestKind::Upload)];

    fn extract(call: &Call) -> Result<Self, ApiError> {
        let (payload, limits) = (call.upload.take(), &call.service.config().limits);
        Ok(Self {
            payload: payload.ok_or_else(|| IllegalArgument.about(&call.path))?,
            transcoder: Transcoder::Detecting(Vec::new()),
            buffer: BytesMut::new(),
            scanned: 0,
            read: 0,
            at_eof: false,
            idle_timeout: limits.request_timeout(),
            deadline: call.deadline.clone(),
            max_line_bytes: limits.body_bytes,
        })
    }
}

impl Upload {
    /// The next line, without its line feed. UTF-16 is converted to UTF-8.
    ///
    /// # Errors
    /// The upload is too large, stalls, breaks off, or is invalid UTF-16.
    pub(crate) async fn line(&mut self) -> Result<Option<Bytes>, UploadError> {
        loop {
            let unscanned = self.buffer.get(self.scanned..).unwrap_or_default();
            if let Some(end) = unscanned.iter().position(|byte| *byte == b'\n') {
                let line = self.buffer.split_to(self.scanned + end + 1).freeze();
                self.scanned = 0;
                return Ok(Some(line.slice(..line.len() - 1)));
            }
            self.scanned = self.buffer.len();
            if self.scanned > self.max_line_bytes {
                return Err(BodyError::TooLarge.into());
            }
            if self.at_eof {
                let rest = std::mem::take(&mut self.buffer).freeze();
                self.scanned = 0;
                return Ok(Some(rest).filter(|rest| !rest.is_empty()));
            }
            let chunk = self.chunk().await?;
            self.transcoder
                .push(&chunk, self.at_eof, &mut self.buffer)?;
        }
    }

    /// The next chunk; empty at the end of the upload.
    async fn chunk(&mut self) -> Result<Bytes, BodyError> {
        let received = timeout(self.idle_timeout, self.payload.next()).await;
        self.deadline.extend();
        let Some(received) = received.map_err(|_| BodyError::TimedOut)? else {
            self.at_eof = true;
            return Ok(Bytes::new());
        };
        let received = received.map_err(|_| BodyError::Broken)?;
        self.read += received.len();
        match self.read > UPLOAD_MAX {
            true => Err(BodyError::TooLarge),
            false => Ok(received),
        }
    }

    /// Reads the whole upload without transcoding it.
    ///
    /// # Errors
    /// The upload exceeds `max_bytes`, stalls or breaks off.
    pub(crate) async fn read_to_end(mut self, max_bytes: usize) -> Result<Bytes, BodyError> {
        while !self.at_eof {
            let chunk = self.chunk().await?;
            self.buffer.extend_from_slice(&chunk);
            if self.buffer.len() > max_bytes {
                return Err(BodyError::TooLarge);
            }
        }
        Ok(self.buffer.freeze())
    }
}
