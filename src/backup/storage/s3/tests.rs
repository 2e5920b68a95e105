//! The variables and the sources of credentials. Every request goes to a mock on loopback, whatever its URL says.
#![allow(clippy::unwrap_used)]

use std::io::{BufRead, BufReader};
use std::net::{SocketAddr, TcpListener};
use std::thread;

use async_trait::async_trait;
use hearth_base::sync::Mutex;
use object_store::ClientOptions;
use object_store::client::{HttpClient, HttpError, HttpRequest, HttpResponse, HttpService};

use super::*;

const KEY: [(&str, &str); 2] = [
    ("AWS_ACCESS_KEY_ID", "static-key"),
    ("AWS_SECRET_ACCESS_KEY", "static-secret"),
];
const ROLE_JSON: &str = r#"{"AccessKeyId": "role-key", "SecretAccessKey": "s", "Token": "role-token", "Expiration": "2999-01-01T00:00:00Z"}"#;
const ROLE_XML: &str = "<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>\
    <AccessKeyId>role-key</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>role-token</SessionToken>\
    <Expiration>2999-01-01T00:00:00Z</Expiration></Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>";
const DENIAL: &str = "<Error><Code>SignatureDoesNotMatch</Code><Message>Check the key</Message>\
    <CanonicalRequest>x-amz-security-token:role-token</CanonicalRequest></Error>";

type Variables<'v> = &'v [(&'v str, &'v str)];

/// Each request as the library has made it: the method, the URL and the headers.
type Requests = Arc<Mutex<Vec<String>>>;

#[derive(Debug)]
struct Redirect<T> {
    inner: T,
    mock: SocketAddr,
    requests: Requests,
}

impl HttpConnector for Redirect<Connector> {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        // These options select the client that ignores a proxy in the environment.
        let direct = ClientOptions::new().with_allow_http(true);
        Ok(HttpClient::new(Redirect {
            inner: self.inner.connect(&direct)?,
            mock: self.mock,
            requests: Arc::clone(&self.requests),
        }))
    }
}

#[async_trait]
impl HttpService for Redirect<HttpClient> {
    async fn call(&self, mut request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let line = format!(
            "{} {} {:?}",
            request.method(),
            request.uri(),
            request.headers()
        );
        self.requests.lock().push(line);

        let path = request.uri().path_and_query().unwrap();
        *request.uri_mut() = format!("http://{}{path}", self.mock).parse().unwrap();
        self.inner.execute(request).await
    }
}

fn serve(listener: &TcpListener) {
    let mut has_started = false;
    for stream in listener.incoming() {
        let stream = stream.unwrap();
        let lines = BufReader::new(&stream).lines().map(Result::unwrap);
        let head = Vec::from_iter(lines.take_while(|line| !line.is_empty()));

        let (status, body) = match head[0].split(' ').nth(1).unwrap() {
            path if path.contains("AssumeRoleWithWebIdentity") => (200, ROLE_XML),
            "/starting/latest/api/token" if !std::mem::replace(&mut has_started, true) => (404, ""),
            "/starting/latest/meta-data/iam/security-credentials/" => (200, "credentials"),
            "/latest/api/token" | "/starting/latest/api/token" => (200, "metadata-token"),
            "/latest/meta-data/iam/security-credentials/" => (200, "credentials"),
            path if path.ends_with("/credentials") => (200, ROLE_JSON),
            path if path.ends_with("/denied") => (403, DENIAL),
            _ => (200, ""),
        };
        let length = body.len();
        let headers = format!("Content-Length: {length}\r\nETag: \"0\"\r\nConnection: close");
        write!(&stream, "HTTP/1.1 {status} X\r\n{headers}\r\n\r\n{body}").unwrap();
    }
}

fn open(location: &str, variables: &[(&str, &str)]) -> (Result<S3, String>, Requests) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let mock = listener.local_addr().unwrap();
    thread::spawn(move || serve(&listener));

    let settings_of = |variables: Variables| Settings::new(&lookup(variables));
    let plain = settings_of(&[("AWS_ENDPOINT_URL", "http://localhost")]);
    let requests = Requests::default();
    let redirect = Redirect {
        inner: Connector::new(&plain, Proxies::default()).unwrap(),
        mock,
        requests: Arc::clone(&requests),
    };

    (
        S3::new(location, &settings_of(variables), redirect),
        requests,
    )
}

/// The requests that the upload of an empty file causes.
fn upload(location: &str, variables: &[(&str, &str)]) -> Vec<String> {
    let (s3, requests) = open(location, variables);
    s3.unwrap().create("key").unwrap().finish().unwrap();
    requests.lock().clone()
}

#[test]
fn each_source_of_credentials_signs_the_requests() {
    let token = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&token, "file-token").unwrap();
    let token = token.path().to_str().unwrap();

    let sources: [(Variables, &str); 5] = [
        (
            &[
                ("AWS_WEB_IDENTITY_TOKEN_FILE", token),
                ("AWS_ROLE_ARN", "arn"),
            ],
            "POST https://sts.us-east-1.amazonaws.com/?",
        ),
        (
            &[("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "/credentials")],
            "GET http://169.254.170.2/credentials ",
        ),
        (
            &[
                (
                    "AWS_CONTAINER_CREDENTIALS_FULL_URI",
                    "http://pod.test/credentials",
                ),
                ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", token),
            ],
            "GET http://pod.test/credentials ",
        ),
        (
            &[("AWS_EC2_METADATA_SERVICE_ENDPOINT", "http://metadata.test/")],
            "PUT http://metadata.test/latest/api/token ",
        ),
        (
            &[("AWS_ACCESS_KEY_ID", "")],
            "PUT http://169.254.169.254/latest/api/token ",
        ),
    ];
    for (variables, first) in sources {
        let requests = upload("bucket", variables);
        let signed = requests.last().unwrap();

        assert!(requests[0].starts_with(first), "{requests:?}");
        assert!(
            signed.contains("Credential=role-key/") && signed.contains("role-token"),
            "{signed}"
        );
    }
}

#[test]
fn a_failure_of_the_instance_role_fails_one_request_and_not_the_target() {
    let metadata = (
        "AWS_EC2_METADATA_SERVICE_ENDPOINT",
        "http://metadata.test/starting",
    );
    let s3 = open("bucket", &[metadata]).0.unwrap();

    let error = s3.delete("key").unwrap_err().to_string();
    assert!(
        error.contains("an instance role is not available"),
        "{error}"
    );
    s3.delete("key").unwrap();
}

fn lookup(variables: Variables) -> impl Fn(&str) -> Option<String> {
    move |name| {
        let found = variables.iter().find(|(own, _)| *own == name);
        found.map(|(_, value)| (*value).to_owned())
    }
}

#[test]
fn the_scheme_and_the_exceptions_choose_the_proxy() {
    let proxy = |variables: Variables, url: &str| {
        let chosen = Proxies::new(&lookup(variables)).for_url(&url.parse().unwrap());
        chosen.map(|proxy| proxy.map_or(String::new(), |proxy| proxy.host().to_owned()))
    };

    let variables = [
        ("HTTPS_PROXY", ""),
        ("https_proxy", "secure:3128"),
        ("ALL_PROXY", "http://all"),
    ];
    assert_eq!(proxy(&variables, "https://s3.test").unwrap(), "secure");
    assert_eq!(proxy(&variables, "http://s3.test").unwrap(), "all");
    assert_eq!(proxy(&variables[..2], "http://s3.test").unwrap(), "");

    for (exceptions, host, expected) in [
        ("a.test, 10.0.0.0/8", "10.1.2.3:9000", ""),
        ("10.0.0.0/8", "11.1.2.3", "all"),
        ("fd00::/8", "[fd00::1]", ""),
        ("::1", "[::1]:9000", ""),
        ("S3.test", "bucket.s3.test", ""),
        (".s3.test", "bucket.s3.test", ""),
        ("s3.test,", "nos3.test", "all"),
        ("*", "s3.test", ""),
    ] {
        let variables = [variables[2], ("no_proxy", exceptions)];
        assert_eq!(
            proxy(&variables, &format!("https://{host}")).unwrap(),
            expected,
            "{exceptions}"
        );
    }

    let error = proxy(
        &[("ALL_PROXY", "socks5://me:secret@all")],
        "https://s3.test",
    )
    .unwrap_err();
    assert!(
        error.contains("ALL_PROXY") && !error.contains("secret"),
        "{error}"
    );
}

#[test]
fn a_refusal_names_the_proxy_without_its_password() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let mock = listener.local_addr().unwrap();
    thread::spawn(move || serve(&listener));

    let proxy = format!("http://me:password@{mock}");
    let variables = [
        KEY[0],
        KEY[1],
        ("AWS_ENDPOINT_URL", "http://s3.test"),
        ("HTTP_PROXY", &proxy),
    ];
    let variable = lookup(&variables);
    let settings = Settings::new(&variable);
    let connector = Connector::new(&settings, Proxies::new(&variable)).unwrap();

    let s3 = S3::new("bucket", &settings, connector).unwrap();
    let error = s3.open("denied").err().unwrap().to_string();
    assert!(
        error.contains(&format!(
            "(from http://s3.test through the proxy http://{mock})"
        )),
        "{error}"
    );
}

#[test]
fn a_key_wins_over_a_role() {
    let variables = [
        KEY[0],
        KEY[1],
        ("AWS_SESSION_TOKEN", "session"),
        ("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "/credentials"),
    ];
    let [request] = upload("bucket", &variables).try_into().unwrap();

    assert!(
        request.contains("Credential=static-key/") && request.contains("session"),
        "{request}"
    );
}

#[test]
fn an_incomplete_or_invalid_configuration_is_refused_without_a_request() {
    let cases: [(&str, Variables, &str); 7] = [
        ("bucket", &[KEY[0]], "AWS_SECRET_ACCESS_KEY"),
        (
            "bucket",
            &[("AWS_ROLE_ARN", "arn")],
            "AWS_WEB_IDENTITY_TOKEN_FILE",
        ),
        (
            "bucket",
            &[("AWS_EC2_METADATA_DISABLED", "True")],
            "set AWS_ACCESS_KEY_ID",
        ),
        (
            "bucket",
            &[KEY[0], KEY[1], ("AWS_ENDPOINT_URL", "s3.test")],
            "AWS_ENDPOINT_URL",
        ),
        (
            "bucket",
            &[KEY[0], KEY[1], ("AWS_SESSION_TOKEN", "a\n")],
            "AWS_SESSION_TOKEN",
        ),
        ("a bucket", &KEY, "bucket is invalid"),
        ("bucket/..", &KEY, "out of the bucket"),
    ];

    for (location, variables, expected) in cases {
        let (s3, requests) = open(location, variables);
        let error = s3.err().unwrap();
        assert!(
            error.contains(expected) && requests.lock().is_empty(),
            "{error}"
        );
    }
}

#[test]
fn a_key_in_the_url_is_refused_and_not_shown() {
    for url in ["s3://me:secret@bucket/a", "s3://me:secret/1@bucket"] {
        let error = crate::Target::open(url.as_ref()).err().unwrap().to_string();
        assert!(
            error.contains("must not contain a key") && !error.contains("secret"),
            "{error}"
        );
    }
}

#[test]
fn the_same_url_at_another_endpoint_is_another_archive() {
    let id = |endpoint| {
        let (s3, _) = open("bucket", &[KEY[0], KEY[1], ("AWS_ENDPOINT_URL", endpoint)]);
        let target = crate::Target::new("s3://bucket", s3.unwrap());
        crate::marker::Marker::expected(None, &target, "s3://bucket", Uuid::nil())
            .unwrap()
            .id
    };

    assert_ne!(id("http://one.test"), id("http://other.test"));
}

#[test]
fn the_variables_and_the_location_give_the_url() {
    let endpoints = [
        ("AWS_ENDPOINT_URL", "http://all.test"),
        ("AWS_ENDPOINT_URL_S3", "https://s3.test/v1/"),
    ];
    let regions = [
        ("AWS_DEFAULT_REGION", "default"),
        ("AWS_REGION", "eu-central-1"),
    ];
    let cases: [(&str, Variables, &str); 6] = [
        (
            "bucket",
            &[("AWS_ENDPOINT", "http://other.test")],
            "https://bucket.s3.us-east-1.amazonaws.com/key",
        ),
        (
            "my.bucket/",
            &regions,
            "https://s3.eu-central-1.amazonaws.com/my.bucket/key",
        ),
        (
            "bucket/a",
            &regions[..1],
            "https://bucket.s3.default.amazonaws.com/a/key",
        ),
        (
            "bucket/./a//b/../c/",
            &endpoints[..1],
            "http://all.test/bucket/a/c/key",
        ),
        (
            "bucket/a b/100%/[ü]",
            &endpoints[..1],
            "http://all.test/bucket/a%20b/100%25/%5B%C3%BC%5D/key",
        ),
        ("bucket", &endpoints, "https://s3.test/v1/bucket/key"),
    ];

    for (location, variables, url) in cases {
        let requests = upload(location, &[&KEY, variables].concat());
        assert_eq!(requests[0].split(' ').nth(1), Some(url));
    }
}

#[test]
fn an_upload_has_a_checksum_unless_that_is_turned_off() {
    let off = [
        KEY[0],
        KEY[1],
        ("AWS_REQUEST_CHECKSUM_CALCULATION", "WHEN_REQUIRED"),
    ];

    assert!(upload("bucket", &KEY)[0].contains("x-amz-checksum-crc64nvme"));
    assert!(!upload("bucket", &off)[0].contains("x-amz-checksum"));
}

#[test]
fn an_error_has_the_servers_reason_and_no_token() {
    let (s3, _) = open("bucket", &[]);
    let error = s3.unwrap().open("denied").err().unwrap().to_string();

    assert!(
        error.contains(
            "403 Forbidden: SignatureDoesNotMatch: Check the key (from http://127.0.0.1:"
        ) && !error.contains("role-token"),
        "{error}"
    );
}

#[test]
fn parts_leave_room_for_twice_the_largest_object() {
    let s3 = open("bucket", &KEY).0.unwrap();
    assert_eq!(s3.part_bytes(), 8 << 20);

    s3.largest.store(1 << 40, Ordering::Relaxed);
    assert!(s3.part_bytes() as u64 * PARTS_MAX >= 2 << 40);
}
