//! An archive in an S3 bucket, configured by the usual `AWS_*` variables.

use std::io::{self, Read, Write};
use std::path::PathBuf;
use std::thread;
use std::time::Duration;

use hearth_http::trust;
use rusty_s3::actions::{CreateMultipartUpload, ListObjectsV2};
use rusty_s3::{Bucket, Credentials, S3Action, UrlStyle};
use ureq::http::{Request, Response, header};
use ureq::{Agent, Body};

use super::{Listed, Storage, Upload};

const SIGNATURE_LIFETIME: Duration = Duration::from_secs(900);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);
const SEND_TIMEOUT: Duration = Duration::from_secs(600);
/// S3 expects its clients to repeat a request that fails with a server error.
const RETRY_DELAYS: [Duration; 2] = [Duration::from_millis(200), Duration::from_secs(1)];

/// The size of the first parts of an upload, which are held in memory.
const PART_BYTES: usize = 8 << 20;
/// An upload has at most 10,000 parts, so they grow by `PART_BYTES` after this many. That allows for 800 GiB.
const PARTS_PER_SIZE: usize = 500;

pub(super) struct S3 {
    agent: Agent,
    bucket: Bucket,
    credentials: Credentials,
    /// Empty, or ends with a slash.
    prefix: String,
}

fn variable(names: &[&str]) -> Option<String> {
    let mut values = names.iter().filter_map(|name| std::env::var(name).ok());
    values.find(|value| !value.is_empty())
}

impl S3 {
    /// `location` is `bucket` or `bucket/prefix`.
    pub(super) fn from_environment(location: &str) -> Result<Self, String> {
        let (name, prefix) = location.split_once('/').unwrap_or((location, ""));
        if name.is_empty() {
            return Err("the name of the bucket is missing".to_owned());
        }
        let folders = prefix.split('/').filter(|folder| !folder.is_empty());

        Ok(Self {
            bucket: bucket(name)?,
            credentials: credentials().ok_or("set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")?,
            agent: agent()?,
            prefix: folders.flat_map(|folder| [folder, "/"]).collect(),
        })
    }

    /// Signs and sends a request. A response other than 2xx is an error.
    fn send<'a, A: S3Action<'a>>(&self, action: &A, body: &[u8]) -> io::Result<Response<Body>> {
        let mut delays = RETRY_DELAYS.iter();
        loop {
            let url = action.sign(SIGNATURE_LIFETIME);
            let request = Request::builder()
                .method(A::METHOD.to_str())
                .uri(url.as_str());
            let sent = match A::METHOD {
                rusty_s3::Method::Put | rusty_s3::Method::Post => self
                    .agent
                    .run(request.body(body).map_err(io::Error::other)?),
                _ => self.agent.run(request.body(()).map_err(io::Error::other)?),
            };

            let is_transient = sent
                .as_ref()
                .map_or(true, |response| response.status().is_server_error());
            match delays.next() {
                Some(delay) if is_transient => thread::sleep(*delay),
                _ => return check(sent.map_err(io::Error::other)?),
            }
        }
    }

    fn send_for_text<'a>(&self, action: &impl S3Action<'a>, body: &[u8]) -> io::Result<String> {
        let text = self.send(action, body)?.body_mut().read_to_string();
        text.map_err(io::Error::other)
    }
}

fn bucket(name: &str) -> Result<Bucket, String> {
    let region =
        variable(&["AWS_REGION", "AWS_DEFAULT_REGION"]).unwrap_or_else(|| "us-east-1".to_owned());
    let custom = variable(&["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"]);

    // Other servers rarely have a host name for each bucket, and Amazon's certificate covers no name with a dot.
    let style = match custom.is_some() || name.contains('.') {
        true => UrlStyle::Path,
        false => UrlStyle::VirtualHost,
    };

    let endpoint = custom.unwrap_or_else(|| format!("https://s3.{region}.amazonaws.com"));
    let invalid = |error: &dyn std::fmt::Display| {
        format!("AWS_ENDPOINT_URL or the name of the bucket is invalid: {error}")
    };
    let endpoint = endpoint.parse().map_err(|error| invalid(&error))?;
    Bucket::new(endpoint, style, name.to_owned(), region).map_err(|error| invalid(&error))
}

fn credentials() -> Option<Credentials> {
    let key = variable(&["AWS_ACCESS_KEY_ID"])?;
    let secret = variable(&["AWS_SECRET_ACCESS_KEY"])?;

    Some(match variable(&["AWS_SESSION_TOKEN"]) {
        Some(token) => Credentials::new_with_token(key, secret, token),
        None => Credentials::new(key, secret),
    })
}

fn agent() -> Result<Agent, String> {
    let ca = variable(&["AWS_CA_BUNDLE"]).map(PathBuf::from);
    let mut config = Agent::config_builder()
        .http_status_as_error(false)
        .max_redirects(0)
        .timeout_connect(Some(CONNECT_TIMEOUT))
        .timeout_send_body(Some(SEND_TIMEOUT))
        .timeout_recv_response(Some(RESPONSE_TIMEOUT))
        .timeout_per_read(Some(RESPONSE_TIMEOUT))
        .user_agent(hearth_base::version::user_agent());

    // A machine without root certificates can still use plain HTTP.
    let endpoint = variable(&["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"]);
    if !endpoint.is_some_and(|url| url.starts_with("http://")) {
        config = config.tls_config(trust::certificates(ca.as_deref())?);
    }
    Ok(config.build().into())
}

fn check(mut response: Response<Body>) -> io::Result<Response<Body>> {
    let status = response.status();
    if status.is_success() {
        return Ok(response);
    }

    let text = response.body_mut().read_to_string().unwrap_or_default();
    let code = error_code(&text).unwrap_or_default();
    let kind = match status == 404 && code != "NoSuchBucket" {
        true => io::ErrorKind::NotFound,
        false => io::ErrorKind::Other,
    };
    Err(io::Error::new(
        kind,
        format!("the S3 server returned {} {code}", status.as_u16()),
    ))
}

/// The code of an error document. Its other fields can repeat the signed request.
fn error_code(text: &str) -> Option<String> {
    let document = roxmltree::Document::parse(text).ok()?;
    let root = Some(document.root_element()).filter(|root| root.has_tag_name("Error"))?;
    let code = root.children().find(|child| child.has_tag_name("Code"));

    let code = code.and_then(|code| code.text()).unwrap_or_default();
    Some(
        code.chars()
            .filter(char::is_ascii_alphanumeric)
            .take(64)
            .collect(),
    )
}

impl Storage for S3 {
    fn list(&self, visit: &mut dyn FnMut(Listed)) -> io::Result<()> {
        let mut action = self.bucket.list_objects_v2(Some(&self.credentials));
        action.with_prefix(self.prefix.as_str());

        loop {
            let page = ListObjectsV2::parse_response(&self.send_for_text(&action, &[])?);
            let page = page.map_err(io::Error::other)?;
            for object in page.contents {
                if let Some(key) = object.key.strip_prefix(&self.prefix) {
                    let size = object.size.unwrap_or(0);
                    visit(Listed {
                        key: key.to_owned(),
                        size,
                    });
                }
            }

            match page.next_continuation_token {
                Some(token) => action.with_continuation_token(token),
                None => return Ok(()),
            }
        }
    }

    fn open(&self, key: &str) -> io::Result<Box<dyn Read>> {
        let object = [&self.prefix, key].concat();
        let response = self.send(
            &self.bucket.get_object(Some(&self.credentials), &object),
            &[],
        )?;
        Ok(Box::new(response.into_body().into_reader()))
    }

    fn create(&self, key: &str) -> io::Result<Box<dyn Upload + '_>> {
        Ok(Box::new(NewObject {
            s3: self,
            object: [&self.prefix, key].concat(),
            buffer: Vec::new(),
            upload_id: None,
            etags: Vec::new(),
        }))
    }

    fn delete(&self, key: &str) -> io::Result<()> {
        let object = [&self.prefix, key].concat();
        match self.send(
            &self.bucket.delete_object(Some(&self.credentials), &object),
            &[],
        ) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        }
    }
}

/// Becomes a multipart upload once it exceeds one part.
struct NewObject<'s> {
    s3: &'s S3,
    object: String,
    buffer: Vec<u8>,
    upload_id: Option<String>,
    etags: Vec<String>,
}

impl NewObject<'_> {
    fn send_part(&mut self) -> io::Result<()> {
        let S3 {
            bucket,
            credentials,
            ..
        } = self.s3;
        let upload_id = match &self.upload_id {
            Some(id) => id,
            None => {
                let create = bucket.create_multipart_upload(Some(credentials), &self.object);
                let created =
                    CreateMultipartUpload::parse_response(&self.s3.send_for_text(&create, &[])?);
                self.upload_id
                    .insert(created.map_err(io::Error::other)?.upload_id().to_owned())
            }
        };

        let number = u16::try_from(self.etags.len() + 1).map_err(io::Error::other)?;
        let upload = bucket.upload_part(Some(credentials), &self.object, number, upload_id);
        let response = self.s3.send(&upload, &self.buffer)?;

        let etag = response
            .headers()
            .get(header::ETAG)
            .and_then(|etag| etag.to_str().ok());
        let etag = etag.ok_or_else(|| io::Error::other("the S3 server returned no ETag"))?;
        self.etags.push(etag.to_owned());
        self.buffer.clear();
        Ok(())
    }
}

impl Write for NewObject<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let part_bytes = PART_BYTES * (1 + self.etags.len() / PARTS_PER_SIZE);
        if self.buffer.len() >= part_bytes {
            self.send_part()?;
        }

        // Some servers require parts of exactly the same size.
        let length = bytes.len().min(part_bytes - self.buffer.len());
        self.buffer.extend_from_slice(&bytes[..length]);
        Ok(length)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Upload for NewObject<'_> {
    fn finish(mut self: Box<Self>) -> io::Result<()> {
        let S3 {
            bucket,
            credentials,
            ..
        } = self.s3;
        let Some(upload_id) = self.upload_id.clone() else {
            let put = bucket.put_object(Some(credentials), &self.object);
            return self.s3.send(&put, &self.buffer).map(drop);
        };

        self.send_part()?;
        let etags = self.etags.iter().map(String::as_str);
        let complete =
            bucket.complete_multipart_upload(Some(credentials), &self.object, &upload_id, etags);
        let body = complete.clone().body().map_err(io::Error::other)?;

        // This request can fail after its status of 200 has been sent.
        if let Some(code) = error_code(&self.s3.send_for_text(&complete, body.as_bytes())?) {
            return Err(io::Error::other(format!("the S3 server returned {code}")));
        }
        self.upload_id = None;
        Ok(())
    }
}

impl Drop for NewObject<'_> {
    fn drop(&mut self) {
        if let Some(upload_id) = &self.upload_id {
            let S3 {
                bucket,
                credentials,
                ..
            } = self.s3;
            let abort = bucket.abort_multipart_upload(Some(credentials), &self.object, upload_id);
            let _ = self.s3.send(&abort, &[]); // a lifecycle rule of the bucket removes what remains
        }
    }
}
