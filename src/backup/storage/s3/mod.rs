//! An archive in an S3 bucket, through the library `object_store`, which signs, retries and resumes the requests.
//!
//! ```text
//! settings   reads the `AWS_*` variables
//! proxy      chooses the proxy of a request, from `HTTPS_PROXY` and the like
//! http       sends the library's requests with Hearth's HTTP client
//! ```

mod http;
mod proxy;
mod settings;
#[cfg(test)]
mod tests;

use std::error::Error;
use std::io::{self, Read, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use bytes::{Buf, Bytes};
use futures_util::TryStreamExt;
use futures_util::stream::BoxStream;
use object_store::aws::AmazonS3;
use object_store::client::HttpConnector;
use object_store::path::Path;
use object_store::{MultipartUpload, ObjectMeta, ObjectStore, ObjectStoreExt};
use tokio::runtime::{Builder, Runtime};
use uuid::Uuid;

use self::http::Connector;
use self::proxy::Proxies;
use self::settings::Settings;
use super::{Listed, Storage, Upload};

/// One part of an upload is held in memory.
const PART_BYTES_MIN: u64 = 8 << 20;
/// The limit of S3.
const PARTS_MAX: u64 = 10_000;

pub(super) struct S3 {
    store: AmazonS3,
    /// Provides the library's timers. Each request runs on the thread that makes it.
    runtime: Arc<Runtime>,
    /// Empty, or ends with a slash.
    prefix: String,
    /// The endpoint, the bucket and the prefix.
    address: String,
    /// The size of the largest object that was listed or sent.
    largest: AtomicU64,
    /// Whether the credentials have to come from an instance role, which has not supplied any yet.
    awaits_role: AtomicBool,
}

impl S3 {
    /// `location` is `bucket` or `bucket/prefix`.
    pub(super) fn from_environment(location: &str) -> Result<Self, String> {
        let variable = |name: &str| std::env::var(name).ok();
        let settings = Settings::new(&variable);
        let connector = Connector::new(&settings, Proxies::new(&variable))?;
        Self::new(location, &settings, connector)
    }

    fn new(
        location: &str,
        settings: &Settings,
        connector: impl HttpConnector,
    ) -> Result<Self, String> {
        let (bucket, prefix) = location.split_once('/').unwrap_or((location, ""));
        let prefix = normalize(prefix)?;

        let builder = settings.builder(bucket)?.with_http_connector(connector);
        let store = builder.build().map_err(|error| describe(&error))?;
        let runtime = Builder::new_multi_thread()
            .worker_threads(1)
            .enable_time()
            .build()
            .map_err(|error| error.to_string())?;

        Ok(Self {
            store,
            runtime: Arc::new(runtime),
            address: format!("{} {bucket}/{prefix}", settings.endpoint().unwrap_or("")),
            prefix,
            largest: AtomicU64::new(0),
            awaits_role: AtomicBool::new(settings.uses_instance_role()),
        })
    }

    fn path(&self, key: &str) -> io::Result<Path> {
        Path::parse([&self.prefix, key].concat()).map_err(io::Error::other)
    }

    fn run<T>(&self, request: impl Future<Output = object_store::Result<T>>) -> io::Result<T> {
        self.check_role()?;
        self.runtime.block_on(request).map_err(to_io_error)
    }

    /// The instance role is the last resort, so its failure may mean that the operator has forgotten the key. It may also
    /// pass, so it fails a request, which a follower repeats, and not the opening of the target.
    fn check_role(&self) -> io::Result<()> {
        if self.awaits_role.load(Ordering::Relaxed) {
            let credential = self
                .runtime
                .block_on(self.store.credentials().get_credential());
            credential
                .map_err(|error| io::Error::other(settings::without_role(&describe(&error))))?;
            self.awaits_role.store(false, Ordering::Relaxed);
        }
        Ok(())
    }

    fn visit(&self, object: &ObjectMeta, visit: &mut dyn FnMut(Listed)) {
        if let Some(key) = object.location.as_ref().strip_prefix(&self.prefix) {
            self.largest.fetch_max(object.size, Ordering::Relaxed);
            visit(Listed {
                key: key.to_owned(),
                size: object.size,
            });
        }
    }

    fn visit_all(
        &self,
        mut objects: BoxStream<object_store::Result<ObjectMeta>>,
        visit: &mut dyn FnMut(Listed),
    ) -> io::Result<()> {
        while let Some(object) = self.run(objects.try_next())? {
            self.visit(&object, visit);
        }
        Ok(())
    }

    /// Some providers require equal parts, and the size of a base is unknown until its end. So the parts leave room for
    /// twice the largest object so far. An upload that outgrows them fails, and its next attempt has larger ones.
    fn part_bytes(&self) -> usize {
        let expected = self.largest.load(Ordering::Relaxed).saturating_mul(2);
        let bytes = expected.div_ceil(PARTS_MAX).max(PART_BYTES_MIN);
        usize::try_from(bytes).unwrap_or(usize::MAX)
    }
}

/// Resolves `.` and `..`, as in any URL.
fn normalize(prefix: &str) -> Result<String, String> {
    let mut folders = Vec::new();
    for folder in prefix.split('/') {
        match folder {
            "" | "." => {}
            ".." => drop(folders.pop().ok_or("the prefix leads out of the bucket")?),
            folder => folders.push(folder),
        }
    }

    let prefix = String::from_iter(folders.into_iter().flat_map(|folder| [folder, "/"]));
    Path::parse(&prefix).map_err(|error| error.to_string())?;
    Ok(prefix)
}

/// The innermost cause. The others add the URL and the elapsed time, so that a lasting error would never look the same.
fn describe(error: &object_store::Error) -> String {
    let causes = std::iter::successors(Some(error as &dyn Error), |error| (*error).source());
    causes.last().unwrap_or(error).to_string()
}

fn to_io_error(error: object_store::Error) -> io::Error {
    let text = describe(&error);
    let is_missing =
        matches!(error, object_store::Error::NotFound { .. }) && !text.contains("NoSuchBucket");

    match is_missing {
        true => io::Error::new(io::ErrorKind::NotFound, text),
        false => io::Error::other(text),
    }
}

impl Storage for S3 {
    fn list(&self, visit: &mut dyn FnMut(Listed)) -> io::Result<()> {
        // Other folders may be huge, or have keys that the library refuses.
        let top = self.run(self.store.list_with_delimiter(Some(&self.path("")?)))?;
        for object in &top.objects {
            self.visit(object, visit);
        }

        let is_cluster = |folder: &&Path| {
            folder
                .filename()
                .is_some_and(|name| Uuid::try_parse(name).is_ok())
        };
        let mut clusters = top.common_prefixes.iter().filter(is_cluster);
        clusters.try_for_each(|folder| self.visit_all(self.store.list(Some(folder)), visit))
    }

    fn list_after(
        &self,
        folder: &str,
        name: &str,
        visit: &mut dyn FnMut(Listed),
    ) -> io::Result<()> {
        let offset = self.path(&format!("{folder}/{name}"))?;
        let objects = self
            .store
            .list_with_offset(Some(&self.path(folder)?), &offset);
        self.visit_all(objects, visit)
    }

    fn open(&self, key: &str) -> io::Result<Box<dyn Read>> {
        let object = self.run(self.store.get(&self.path(key)?))?;
        Ok(Box::new(Download {
            runtime: Arc::clone(&self.runtime),
            chunks: object.into_stream(),
            chunk: Bytes::new(),
        }))
    }

    fn create(&self, key: &str) -> io::Result<Box<dyn Upload + '_>> {
        Ok(Box::new(NewObject {
            s3: self,
            path: self.path(key)?,
            part_bytes: self.part_bytes(),
            buffer: Vec::new(),
            multipart: None,
            parts: 0,
        }))
    }

    fn delete(&self, key: &str) -> io::Result<()> {
        match self.run(self.store.delete(&self.path(key)?)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            deleted => deleted,
        }
    }

    fn fingerprint(&self) -> io::Result<String> {
        Ok(self.address.clone())
    }
}

struct Download {
    runtime: Arc<Runtime>,
    chunks: BoxStream<'static, object_store::Result<Bytes>>,
    chunk: Bytes,
}

impl Read for Download {
    fn read(&mut self, buf: &mut [u8]) -> io::Result<usize> {
        while self.chunk.is_empty() {
            match self.runtime.block_on(self.chunks.try_next()) {
                Ok(Some(chunk)) => self.chunk = chunk,
                Ok(None) => return Ok(0),
                Err(error) => return Err(to_io_error(error)),
            }
        }

        (&mut self.chunk).reader().read(buf)
    }
}

/// Becomes a multipart upload once it exceeds one part.
struct NewObject<'s> {
    s3: &'s S3,
    path: Path,
    part_bytes: usize,
    buffer: Vec<u8>,
    multipart: Option<Box<dyn MultipartUpload>>,
    parts: u64,
}

impl NewObject<'_> {
    fn send_part(&mut self) -> io::Result<&mut Box<dyn MultipartUpload>> {
        let s3 = self.s3;
        self.parts += 1;
        s3.largest
            .fetch_max(self.parts * self.part_bytes as u64, Ordering::Relaxed);
        if self.parts > PARTS_MAX {
            return Err(io::Error::other("the file needs larger parts"));
        }

        let multipart = match self.multipart.take() {
            Some(multipart) => multipart,
            None => s3.run(s3.store.put_multipart(&self.path))?,
        };
        let multipart = self.multipart.insert(multipart);

        s3.run(multipart.put_part(std::mem::take(&mut self.buffer).into()))?;
        Ok(multipart)
    }
}

impl Write for NewObject<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.buffer.len() == self.part_bytes {
            self.send_part()?;
        }

        let length = bytes.len().min(self.part_bytes - self.buffer.len());
        self.buffer.extend_from_slice(&bytes[..length]);
        Ok(length)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Upload for NewObject<'_> {
    fn finish(mut self: Box<Self>) -> io::Result<()> {
        let s3 = self.s3;
        if self.multipart.is_none() {
            let content = std::mem::take(&mut self.buffer).into();
            return s3.run(s3.store.put(&self.path, content)).map(drop);
        }

        s3.run(self.send_part()?.complete())?;
        self.multipart = None;
        Ok(())
    }
}

impl Drop for NewObject<'_> {
    fn drop(&mut self) {
        if let Some(multipart) = &mut self.multipart {
            let _ = self.s3.run(multipart.abort()); // a lifecycle rule of the bucket removes what remains
        }
    }
}
