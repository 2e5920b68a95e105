//! Configures the library from the `AWS_*` variables.
//!
//! Its own reader of the environment is not used. That would take an empty variable for a value, and give a meaning to
//! variables such as `AWS_ENDPOINT`, which other programs set.

use std::collections::BTreeMap;
use std::time::Duration;

use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey as Key, Checksum};
use object_store::{BackoffConfig, RetryConfig};
use ureq::http::{HeaderValue, Uri};

const KEY_ID: &str = "AWS_ACCESS_KEY_ID";
const SECRET: &str = "AWS_SECRET_ACCESS_KEY";
const TOKEN_FILE: &str = "AWS_WEB_IDENTITY_TOKEN_FILE";
const ROLE: &str = "AWS_ROLE_ARN";
const TASK_URI: &str = "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI";
const POD_URI: &str = "AWS_CONTAINER_CREDENTIALS_FULL_URI";
const POD_TOKEN_FILE: &str = "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE";
const METADATA: &str = "AWS_EC2_METADATA_SERVICE_ENDPOINT";
const NO_METADATA: &str = "AWS_EC2_METADATA_DISABLED";
const CHECKSUMS: &str = "AWS_REQUEST_CHECKSUM_CALCULATION";
const CA_BUNDLE: &str = "AWS_CA_BUNDLE";
/// In each pair, the first wins.
const ENDPOINT: [&str; 2] = ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"];
const REGION: [&str; 2] = ["AWS_REGION", "AWS_DEFAULT_REGION"];

/// The variables that the library takes as they are.
const CREDENTIALS: [(&str, Key); 10] = [
    (KEY_ID, Key::AccessKeyId),
    (SECRET, Key::SecretAccessKey),
    ("AWS_SESSION_TOKEN", Key::Token),
    (TOKEN_FILE, Key::WebIdentityTokenFile),
    (ROLE, Key::RoleArn),
    ("AWS_ROLE_SESSION_NAME", Key::RoleSessionName),
    ("AWS_ENDPOINT_URL_STS", Key::StsEndpoint),
    (TASK_URI, Key::ContainerCredentialsRelativeUri),
    (POD_URI, Key::ContainerCredentialsFullUri),
    (POD_TOKEN_FILE, Key::ContainerAuthorizationTokenFile),
];

/// The variables of each source of credentials, in the library's order. The instance role comes last, and needs none.
const SOURCES: [&[&str]; 4] = [
    &[KEY_ID, SECRET],
    &[TOKEN_FILE, ROLE],
    &[TASK_URI],
    &[POD_URI, POD_TOKEN_FILE],
];

/// About half a minute of attempts.
const RETRIES: RetryConfig = RetryConfig {
    backoff: BackoffConfig {
        init_backoff: Duration::from_millis(100),
        max_backoff: Duration::from_secs(4),
        base: 3.0,
    },
    max_retries: 12,
    // This counts from the start of a download, which must also be resumed after hours.
    retry_timeout: Duration::MAX,
};

/// The variables that are set and not empty.
pub(super) struct Settings(BTreeMap<&'static str, String>);

impl Settings {
    pub(super) fn new(variable: &dyn Fn(&str) -> Option<String>) -> Self {
        let names = CREDENTIALS.iter().map(|(name, _)| *name);
        let names = names.chain(ENDPOINT).chain(REGION).chain([
            METADATA,
            NO_METADATA,
            CHECKSUMS,
            CA_BUNDLE,
        ]);

        let values = names.filter_map(|name| Some((name, variable(name)?)));
        Self(values.filter(|(_, value)| !value.is_empty()).collect())
    }

    fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    fn is(&self, name: &str, value: &str) -> bool {
        self.get(name)
            .is_some_and(|own| own.eq_ignore_ascii_case(value))
    }

    pub(super) fn endpoint(&self) -> Option<&str> {
        ENDPOINT.iter().find_map(|name| self.get(name))
    }

    pub(super) fn ca_bundle(&self) -> Option<&str> {
        self.get(CA_BUNDLE)
    }

    /// The first source of which a variable is set.
    fn source(&self) -> Option<&'static [&'static str]> {
        let is_chosen = |names: &&[&str]| names.iter().any(|name| self.get(name).is_some());
        SOURCES.into_iter().find(is_chosen)
    }

    pub(super) fn uses_instance_role(&self) -> bool {
        self.source().is_none()
    }

    /// Half a configuration must not fall through to another identity.
    fn check_credentials(&self) -> Result<(), String> {
        let Some(names) = self.source() else {
            return match self.is(NO_METADATA, "true") {
                true => Err(without_role(&format!("{NO_METADATA} is set"))),
                false => Ok(()),
            };
        };

        match names.iter().all(|name| self.get(name).is_some()) {
            true => Ok(()),
            false => Err(format!("set {}", names.join(" and "))),
        }
    }

    pub(super) fn builder(&self, bucket: &str) -> Result<AmazonS3Builder, String> {
        self.check_credentials()?;
        self.check_syntax(bucket)?;

        let mut builder = AmazonS3Builder::new()
            .with_bucket_name(bucket)
            .with_region(self.region())
            // Google Cloud Storage lacks it.
            .with_disable_bulk_delete(true)
            .with_retry(RETRIES);
        for (name, key) in CREDENTIALS {
            if let Some(value) = self.get(name) {
                builder = builder.with_config(key, value);
            }
        }

        if let Some(url) = self.get(METADATA) {
            builder = builder.with_metadata_endpoint(url.trim_end_matches('/'));
        }

        // A bucket with Object Lock requires a checksum, and some providers refuse any. R2 refuses SHA-256 for a part.
        if !self.is(CHECKSUMS, "when_required") {
            builder = builder.with_checksum_algorithm(Checksum::CRC64NVME);
        }

        // Other servers rarely have a host name for each bucket, and Amazon's certificate covers no name with a dot.
        Ok(match self.endpoint() {
            Some(endpoint) => builder.with_endpoint(endpoint),
            None => builder.with_virtual_hosted_style_request(!bucket.contains('.')),
        })
    }

    fn region(&self) -> &str {
        let region = REGION.iter().find_map(|name| self.get(name));
        region.unwrap_or("us-east-1")
    }

    /// The library puts these values into URLs and headers unchecked.
    fn check_syntax(&self, bucket: &str) -> Result<(), String> {
        if bucket.is_empty() {
            return Err("the name of the bucket is missing".to_owned());
        }

        let endpoint = match self.endpoint() {
            Some(endpoint) => endpoint.to_owned(),
            None => format!("https://s3.{}.amazonaws.com", self.region()),
        };
        let url = format!("{endpoint}/{bucket}").parse::<Uri>();
        if !url.is_ok_and(|url| {
            matches!(url.scheme_str(), Some("http" | "https")) && url.query().is_none()
        }) {
            return Err(
                "AWS_ENDPOINT_URL, AWS_REGION or the name of the bucket is invalid".to_owned(),
            );
        }

        let mut values = self.0.iter().filter(|(name, _)| **name != SECRET);
        match values.find(|(_, value)| HeaderValue::try_from(*value).is_err()) {
            Some((name, _)) => Err(format!(
                "{name} contains a line break or another control character"
            )),
            None => Ok(()),
        }
    }
}

pub(super) fn without_role(reason: &str) -> String {
    format!("set {KEY_ID} and {SECRET}; an instance role is not available: {reason}")
}
