//! The commands that call a running node, as an operator or a script uses them.

use std::fs::{self, Permissions};
use std::io::Write;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};

use cluster_tests::node::{SECRET, binary};
use cluster_tests::{Node, skip};

/// A command's exit status and output.
struct CommandOutput {
    status: i32,
    out: String,
    err: String,
}

/// A command with an empty environment except for `HOME`.
fn command(home: &Path, line: &str) -> Command {
    let mut command = Command::new(binary());
    command
        .args(line.split(' ').map(|word| word.replace('_', " ")))
        .env_clear()
        .env("HOME", home)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    command
}

fn run(mut command: Command, input: &str) -> CommandOutput {
    let mut process = command.spawn().unwrap();
    let mut stdin = process.stdin.take().unwrap();
    let _ = stdin.write_all(input.as_bytes()); // some commands do not read it
    drop(stdin);
    let output = process.wait_with_output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    CommandOutput {
        status: output.status.code().unwrap(),
        out: text(output.stdout),
        err: text(output.stderr),
    }
}

/// Runs a command on the machine of the node. `_` stands for a space in a word.
fn hearth(node: &Node, line: &str, input: &str) -> CommandOutput {
    let mut command = command(node.data(), line);
    command.env("HEARTH_DATA_DIR", node.data());
    run(command, input)
}

/// Each entry: the command, its standard input, and its expected output.
const TOUR: &[(&str, &str, &str)] = &[
    (
        "user create mira --name Mira_Holt --property shift=night --password-file -",
        "pass-1\n",
        "",
    ),
    (
        "user create tobias --email t@mail.example --password-file -",
        "pass-2\n",
        "",
    ),
    (
        "user list",
        "",
        "USER\tNAME\tEMAIL\tLOCKED\nadmin\tAdministrator\t\tno\nmira\tMira Holt\t\tno\ntobias\t\tt@mail.example\tno\n",
    ),
    ("user list --search TOB --quiet", "", "tobias\n"),
    ("user list --search holt --quiet", "", "mira\n"),
    ("user list --search mail.ex --quiet", "", "tobias\n"),
    ("user list --property-key shift -q", "", "mira\n"),
    ("user list --without-sha256 -q", "", ""),
    (
        "user edit mira --email m@mail.example --property floor=2",
        "",
        "",
    ),
    (
        "user show mira",
        "",
        "username\tmira\nname\tMira Holt\nemail\tm@mail.example\nproperties\tfloor=2, shift=night\nlocked\tno\nonline\tno\n",
    ),
    ("user password mira --password-file -", "pass-3\n", ""),
    ("user rename mira mia", "", ""),
    (
        "user show mia --json=username,properties",
        "",
        "{\n  \"username\": \"mia\",\n  \"properties\": [\n    {\n      \"key\": \"floor\",\n      \"value\": \"2\"\n    },\n    {\n      \"key\": \"shift\",\n      \"value\": \"night\"\n    }\n  ]\n}\n",
    ),
    ("user lock mia tobias", "", ""),
    (
        "user show mia --json=locked",
        "",
        "{\n  \"locked\": true\n}\n",
    ),
    ("user unlock mia tobias", "", ""),
    ("group create Drivers", "", ""),
    ("group create Night_Shift", "", ""),
    ("user join mia Drivers Night_Shift", "", ""),
    ("user leave mia Drivers", "", ""),
    ("user groups mia", "", "GROUP\nNight Shift\n"),
    (
        "group create Crew --description All_of_us --shared --member tobias",
        "",
        "",
    ),
    ("group add Crew mia", "", ""),
    ("group remove Crew tobias", "", ""),
    ("group edit Crew --description We", "", ""),
    (
        "group show Crew",
        "",
        "name\tCrew\ndescription\tWe\nadmins\t\nmembers\tmia@example.org\nshared\tyes\ndisplayName\tCrew\nsharedWithEverybody\tno\nsharedWithGroups\t\n",
    ),
    (
        "group edit Crew --display-name On_board --shared-with-group Drivers",
        "",
        "",
    ),
    (
        "group show Crew --json=displayName,sharedWithGroups",
        "",
        "{\n  \"displayName\": \"On board\",\n  \"sharedWithGroups\": [\n    \"Drivers\"\n  ]\n}\n",
    ),
    ("group list -q", "", "Crew\nDrivers\nNight Shift\n"),
    ("group delete Drivers --yes", "", ""),
    (
        "roster add tobias ann@elsewhere.example --nickname Ann --subscription both --group Friends",
        "",
        "",
    ),
    (
        "roster edit tobias ann@elsewhere.example --nickname Anna",
        "",
        "",
    ),
    (
        "roster list tobias",
        "",
        "JID\tNICKNAME\tSUBSCRIPTION\tGROUPS\nann@elsewhere.example\tAnna\tboth\tFriends\n",
    ),
    ("roster remove tobias ann@elsewhere.example --yes", "", ""),
    (
        "vcard set mia --file -",
        "<vCard xmlns='vcard-temp'><FN>Mia</FN></vCard>",
        "",
    ),
    (
        "vcard show mia",
        "",
        "<vCard xmlns='vcard-temp'><FN>Mia</FN></vCard>\n",
    ),
    (
        "vcard set mia --file -",
        "<vCard xmlns='vcard-temp'><PHOTO><BINVAL>R0lGODlhAQABAAAAACwAAAAAAQABAAACAkQBADs=</BINVAL></PHOTO></vCard>",
        "",
    ),
    (
        "pubsub list mia -q",
        "",
        "urn:xmpp:avatar:data\nurn:xmpp:avatar:metadata\n",
    ),
    (
        "pubsub items mia urn:xmpp:avatar:data -q",
        "",
        "9308b707723d229540d5dc17671124407fa2ca82\n",
    ),
    (
        "pubsub show mia urn:xmpp:avatar:data 9308b707723d229540d5dc17671124407fa2ca82 --json=publisher",
        "",
        "{\n  \"publisher\": \"mia@example.org\"\n}\n",
    ),
    ("user remove-avatar mia --yes", "", ""),
    (
        "pubsub remove mia urn:xmpp:avatar:metadata none --yes",
        "",
        "",
    ),
    (
        "pubsub delete mia urn:xmpp:avatar:data urn:xmpp:avatar:metadata --yes",
        "",
        "",
    ),
    ("pubsub list mia -q", "", ""),
    ("vcard delete mia --yes", "", ""),
    ("service create games --description Play", "", ""),
    ("service list -q", "", "conference\ngames\n"),
    (
        "room create tea --natural-name Tea_Room --owner mia@example.org",
        "",
        "",
    ),
    ("room edit tea --moderated --subject Leaves", "", ""),
    (
        "room show tea --json=naturalName,subject,moderated,persistent,publicRoom",
        "",
        "{\n  \"naturalName\": \"Tea Room\",\n  \"subject\": \"Leaves\",\n  \"moderated\": true,\n  \"persistent\": true,\n  \"publicRoom\": true\n}\n",
    ),
    (
        "room create-many --file -",
        "{\"chatRooms\":[{\"roomName\":\"a\"},{\"roomName\":\"b\"}]}",
        "ROOM\tRESULT\tMESSAGE\na\tSuccess\tRoom was successfully created\nb\tSuccess\tRoom was successfully created\n",
    ),
    ("room list --type all -q", "", "a\nb\ntea\n"),
    (
        "room affiliation add tea members tobias@example.org ann@elsewhere.example",
        "",
        "",
    ),
    (
        "room affiliation remove tea members ann@elsewhere.example",
        "",
        "",
    ),
    (
        "room affiliation list tea members",
        "",
        "JID\ntobias@example.org\n",
    ),
    (
        "room affiliation set tea outcasts bob@elsewhere.example",
        "",
        "",
    ),
    (
        "room affiliation list tea outcasts -q",
        "",
        "bob@elsewhere.example\n",
    ),
    ("room invite tea tobias --reason Tea_is_served", "", ""),
    (
        "room occupants tea",
        "",
        "NICKNAME\tUSER\tROLE\tAFFILIATION\n",
    ),
    ("room participants tea -q", "", ""),
    ("room history tea --json", "", "{\n  \"message\": []\n}\n"),
    ("room delete a b --confirm a --confirm b", "", ""),
    (
        "session list",
        "",
        "SESSION\tPRESENCE\tADDRESS\tNODE\tCONNECTED\n",
    ),
    ("session show mia --json=sessionId", "", "[]\n"),
    (
        "session count",
        "",
        "localSessions\t0\nclusterSessions\t0\n",
    ),
    ("session close mia mia@example.org/phone", "", ""),
    ("message announce Tea_at_five --yes", "", ""),
    (
        "message unread tobias@example.org",
        "",
        "jid\ttobias@example.org\ncount\t0\n",
    ),
    ("property set lamp.color amber", "", ""),
    ("property set lamp.secret -", "hidden\n", ""),
    ("property get lamp.color", "", "amber\n"),
    ("property delete lamp.color --yes", "", ""),
    ("cluster transfer --node 1", "", "HOST is the leader\n"),
    (
        "api get /users/mia/groups",
        "",
        "{\"groupnames\":[\"Crew\",\"Night Shift\"]}\n",
    ),
    (
        "user grant mia --scope users:write,rooms:read --expires never",
        "",
        "",
    ),
    ("user grant tobias --administrator", "", ""),
    (
        "user permissions",
        "",
        "USER\tADMINISTRATOR\tSCOPES\tEXPIRES\tADDRESSES\nadmin\tyes\t\t\t\ntobias\tyes\t\t\t\nmia\tno\tusers:write, rooms:read\t\t\n",
    ),
    ("user revoke mia tobias", "", ""),
    ("user permissions -q", "", "admin\n"),
    (
        "user import - --yes --quiet",
        "Login;Passwort\nmaren;pass-9\n",
        "maren\n",
    ),
    ("user delete mia --dry-run", "", ""),
    ("user delete mia --confirm mia", "", ""),
    ("user list -q", "", "admin\nmaren\ntobias\n"),
    ("cluster undrain", "", "HOST is undrained\n"),
    ("cluster compact", "", "all nodes are compacted\n"),
    (
        "audit verify --json=intact",
        "",
        "{\n  \"intact\": true\n}\n",
    ),
];

#[test]
fn every_command_works_on_the_machine_of_a_node() {
    let node = Node::start();
    let host = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap();
    for (line, input, wanted) in TOUR {
        let CommandOutput { status, out, err } = hearth(&node, line, input);
        let wanted = wanted.replace("HOST is", &format!("{} is", host.trim()));
        assert_eq!(
            (status, out.as_str(), err.as_str()),
            (0, wanted.as_str(), ""),
            "hearth {line}"
        );
    }
    let user = hearth(
        &node,
        "audit list --limit 1000 --json=username,summary,details",
        "",
    );
    let entries: serde_json::Value = serde_json::from_str(&user.out).unwrap();
    let deleted = entries.as_array().unwrap().iter();
    let deleted = deleted
        .clone()
        .find(|entry| entry["summary"] == "deleted user mia")
        .unwrap();
    assert!(
        deleted["details"]
            .as_str()
            .unwrap()
            .ends_with("via hearth.sock from 127.0.0.1")
    );
    let name = Command::new("id").arg("-un").output().unwrap().stdout;
    assert_eq!(deleted["username"], String::from_utf8(name).unwrap().trim());
}

#[test]
fn the_exit_status_says_what_happened() {
    let node = Node::start();
    for (line, status, cause) in [
        ("user show nobody", 3, "Could not get user (nobody)"),
        ("vcard show admin", 3, "no vCard"),
        ("group create Crew", 0, ""),
        ("group create Crew", 6, "409"),
        ("room create tea", 0, ""),
        ("room create tea", 6, "exists"),
        ("user delete admin", 2, "--confirm=admin"),
        ("user delete admin --confirm other", 2, "--confirm=admin"),
        ("group delete Crew", 2, "--yes"),
        ("user create mira", 1, "--password-file"),
        ("user create mira --password pass", 2, "--password"),
        ("user grant admin", 2, "--administrator"),
        ("roster add admin no@@jid", 1, "400"),
        ("cluster next", 5, "causes downtime"),
        ("cluster next --started-before 2020-01-01", 3, "since"),
        ("user list --url http://127.0.0.1:1", 5, "refused"),
        ("user list --context missing", 3, "missing"),
    ] {
        let result = hearth(&node, line, "");
        assert_eq!(result.status, status, "hearth {line}: {}", result.err);
        assert!(
            result.out.is_empty() && result.err.contains(cause),
            "hearth {line}: {}",
            result.err
        );
    }
    let url = format!("http://{}", node.address);
    let mut stranger = command(node.data(), "user list --url");
    stranger.arg(&url).env("HEARTH_API_SECRET", "wrong");
    assert_eq!(run(stranger, "").status, 4);
}

#[test]
fn a_context_skips_a_dead_node() {
    let (node, dead) = (Node::start(), Node::start());
    let home = tempfile::tempdir().unwrap();
    let hearth = |line: &str, input: &str| {
        let result = run(command(home.path(), line), input);
        assert_eq!(
            (result.status, result.err.as_str()),
            (0, ""),
            "hearth {line}"
        );
        result.out
    };
    let urls = format!("http://{} http://{}", dead.address, node.address);
    hearth(&format!("context add home {urls} --secret-file -"), SECRET);
    hearth("context use home", "");
    dead.kill();
    hearth("property set lamp.color amber", "");
    assert_eq!(hearth("property get lamp.color", ""), "amber\n");
    assert!(hearth("context test home", "").contains("refused"));
    assert!(!hearth("context show home --json", "").contains(SECRET));
    let file = home.path().join(".config/hearth/contexts/home.toml");
    assert_eq!(file.metadata().unwrap().mode() & 0o777, 0o600);
    assert!(fs::read_to_string(file).unwrap().contains(SECRET));
}

#[test]
fn the_socket_works_when_the_api_is_locked_down() {
    let node = Node::start();
    for line in [
        "property set plugin.restapi.allowedIPs 192.0.2.1",
        "property set plugin.restapi.enabled false",
    ] {
        assert_eq!(hearth(&node, line, "").status, 0, "{line}");
    }
    assert_eq!(node.client().get("/users").status, 403);
    for line in [
        "property set plugin.restapi.enabled true",
        "property delete plugin.restapi.allowedIPs --yes",
    ] {
        let result = hearth(&node, line, "");
        assert_eq!(result.status, 0, "hearth {line}: {}", result.err);
    }
    assert_eq!(node.client().get("/users").status, 200);
}

#[test]
fn a_killed_node_leaves_a_socket_that_the_next_start_replaces() {
    let dir = tempfile::tempdir().unwrap();
    Node::start_on(dir.path()).kill();
    let socket = dir.path().join("hearth.sock");
    assert!(socket.exists());
    let line = format!("user list --data-dir {}", dir.path().display());
    let result = run(command(dir.path(), &line), "");
    assert_eq!(result.status, 5, "{}", result.err);
    let node = Node::start_on(dir.path());
    assert_eq!(run(command(dir.path(), &line), "").status, 0);
    assert!(node.stop().success() && !socket.exists());
}

/// The owner of the process and root alone may use the socket, whatever the mode of the file.
#[test]
#[ignore = "needs root"]
fn the_socket_is_closed_to_other_users() {
    if fs::metadata("/proc/self").unwrap().uid() != 0 {
        return skip("only root can become another user");
    }
    let node = Node::start();
    let socket = node.data().join("hearth.sock");
    assert_eq!(socket.metadata().unwrap().mode() & 0o777, 0o600);
    let home = tempfile::tempdir().unwrap();
    // Another user cannot read the folder that the binary is in.
    let binary = home.path().join("hearth");
    fs::hard_link(binary_path(), &binary)
        .or_else(|_| fs::copy(binary_path(), &binary).map(drop))
        .unwrap();
    fs::set_permissions(home.path(), Permissions::from_mode(0o755)).unwrap();
    let as_nobody = || {
        let mut command = Command::new(&binary);
        command
            .args(["user", "list", "--data-dir"])
            .arg(node.data());
        command.env_clear().uid(65534).gid(65534).current_dir("/");
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        run(command, "")
    };
    let result = as_nobody();
    assert_eq!(
        (result.status, result.out.as_str()),
        (4, ""),
        "{}",
        result.err
    );
    fs::set_permissions(node.data(), Permissions::from_mode(0o755)).unwrap();
    fs::set_permissions(&socket, Permissions::from_mode(0o666)).unwrap();
    let result = as_nobody();
    assert_eq!(
        (result.status, result.out.as_str()),
        (4, ""),
        "{}",
        result.err
    );
}

fn binary_path() -> std::path::PathBuf {
    binary()
}

#[test]
fn generated_passwords_are_written_to_a_file_that_only_the_caller_can_read() {
    let (node, folder) = (Node::start(), tempfile::tempdir().unwrap());
    let list = "user;name\r\nmaren;Maren Vogt\r\n";
    fs::write(folder.path().join("people.csv"), list).unwrap();
    let mut import = command(node.data(), "user import people.csv --yes");
    import
        .env("HEARTH_DATA_DIR", node.data())
        .current_dir(folder.path());
    let result = run(import, "");
    assert_eq!(result.status, 0, "{}", result.err);
    let mut files = fs::read_dir(folder.path())
        .unwrap()
        .map(|file| file.unwrap().path());
    let file = files.find(|path| path.to_string_lossy().contains("passwords-"));
    let file = file.unwrap();
    assert_eq!(fs::metadata(&file).unwrap().mode() & 0o777, 0o600);
    let text = fs::read_to_string(file).unwrap();
    let password = text.lines().nth(1).unwrap().strip_prefix("maren,");
    assert_eq!(password.unwrap().len(), 16);
}
