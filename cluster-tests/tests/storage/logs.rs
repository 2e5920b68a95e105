//! A node's log contains no secrets, and its lines are machine-readable.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Stdio};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cluster_tests::Node;
use cluster_tests::node::{PASSWORD, SECRET, binary, listen_options, serve};

#[test]
fn no_secret_is_in_any_line_at_any_level() {
    let dir = tempfile::tempdir().unwrap();
    let mut command = serve(dir.path());
    command.env("HEARTH_LOG", "trace");
    let node = Node::spawn(command, dir.path());
    let (own, wrong) = ("her-own-password-77", "not-the-password-78");
    let basic = |password: &str| node.anonymous_client().basic("admin", password);
    node.client()
        .body(
            "POST",
            "/users",
            &format!(r#"{{"username":"ann","password":"{own}"}}"#),
        )
        .assert_status(201);
    node.client()
        .body(
            "POST",
            "/users",
            &format!("<user><username>bob</username><password>{own}</password></user>"),
        )
        .assert_status(201);
    node.client()
        .body(
            "PUT",
            "/users/ann",
            &format!(r#"{{"username":"ann","password":"{wrong}-2"}}"#),
        )
        .assert_status(200);
    assert_eq!(basic(PASSWORD).get("/users/ann").status, 200);
    assert_eq!(basic(wrong).get("/users/ann").status, 401);
    assert_eq!(
        node.anonymous_client()
            .header("Authorization", "not-the-secret-79")
            .get("/users/ann")
            .status,
        401
    );
    assert_eq!(
        node.client()
            .body("POST", "/users", &format!("{{\"password\":\"{own}\" oops"))
            .status,
        400
    );
    let log = node.log();
    assert!(log.lines().count() > 50, "trace says a lot");
    let encoded = |password: &str| STANDARD.encode(format!("admin:{password}"));
    for secret in [
        PASSWORD,
        SECRET,
        own,
        wrong,
        "not-the-secret-79",
        &encoded(PASSWORD),
        &encoded(wrong),
    ] {
        let line = log.lines().find(|line| line.contains(secret));
        assert!(line.is_none(), "{secret} is in {line:?}");
    }
    for line in log.lines() {
        let value: serde_json::Value =
            serde_json::from_str(line).unwrap_or_else(|error| panic!("{error}: {line}"));
        assert!(
            value["level"].is_string() && value["timestamp"].is_string(),
            "{line}"
        );
    }
}

/// A command without secrets. Its terminal output goes to a file.
fn serve_without_secrets(data: &Path, shown: &Path) -> Command {
    let mut command = Command::new(binary());
    command
        .args(["serve", "--data-dir"])
        .arg(data)
        .args(listen_options());
    command
        .env_remove("HEARTH_ADMIN_PASSWORD")
        .env_remove("HEARTH_API_SECRET")
        .env_remove("HEARTH_LOG");
    command
        .stdin(Stdio::null())
        .stdout(fs::File::create(shown).unwrap())
        .stderr(Stdio::piped());
    command
}

#[test]
fn generated_secrets_stay_out_of_redirected_output_and_only_the_owner_can_read_them() {
    let dir = tempfile::tempdir().unwrap();
    let (data, shown) = (dir.path().join("data"), dir.path().join("shown"));
    let node = Node::spawn(serve_without_secrets(&data, &shown), &data);
    let output = fs::read_to_string(&shown).unwrap();
    let file = data.join("secrets.toml");
    assert_eq!(
        output,
        format!("Generated secrets; stored in {}\n", file.display())
    );
    let kept = fs::read_to_string(&file).unwrap();
    let value = |key: &str| {
        let value = kept
            .lines()
            .find_map(|line| line.strip_prefix(key))
            .unwrap();
        value.trim_matches([' ', '=', '"']).to_owned()
    };
    let (password, secret) = (value("admin_password"), value("api_secret"));
    assert!(password.len() >= 16 && secret.len() >= 16 && password != secret);
    assert_eq!(
        node.anonymous_client()
            .basic("admin", &password)
            .get("/users/admin")
            .status,
        200
    );
    assert_eq!(
        node.anonymous_client()
            .header("Authorization", &secret)
            .get("/users/admin")
            .status,
        200
    );
    assert_eq!(
        fs::metadata(&file).unwrap().permissions().mode() & 0o777,
        0o600
    );

    for line in node.log().lines() {
        assert!(
            !line.contains(&password) && !line.contains(&secret),
            "{line}"
        );
    }
    node.stop();

    let node = Node::spawn(serve_without_secrets(&data, &shown), &data);
    assert_eq!(
        fs::read_to_string(&shown).unwrap(),
        "",
        "the second start shows nothing"
    );
    assert_eq!(
        node.anonymous_client()
            .basic("admin", &password)
            .get("/users/admin")
            .status,
        200
    );
    assert!(!node.log().contains(&password) && !node.log().contains(&secret));
}

#[test]
fn given_secrets_are_not_kept_in_a_file() {
    let node = Node::start();
    assert!(!node.data().join("secrets.toml").exists());
    for (name, bytes) in super::support::files(node.data()) {
        let has = |secret: &str| {
            bytes
                .windows(secret.len())
                .any(|window| window == secret.as_bytes())
        };
        assert!(!has(PASSWORD), "the password is in {name}");
    }
}
