//! The REST API of either server, called in the same way: with the shared secret, JSON and cookies.

use cluster_tests::http::request;
use cluster_tests::node::{DOMAIN, Node, SECRET};
use cluster_tests::rest::{BASE, Client};
use measurement::process_tree::ProcessTree;
use measurement::usage::{Usage, of_threads_named};

const JSON: &str = "application/json";
/// HotSpot's `C1 CompilerThread0` and the like, as Linux truncates their names.
const COMPILER_THREADS: &str = "CompilerThre";

/// A request, independent of the server.
pub(super) struct Call {
    pub method: &'static str,
    /// The path below the API's base.
    pub path: String,
    /// JSON, or empty.
    pub body: String,
}

impl Call {
    pub(super) fn get(path: String) -> Self {
        Self {
            method: "GET",
            path,
            body: String::new(),
        }
    }

    pub(super) fn post(path: String, body: String) -> Self {
        Self {
            method: "POST",
            path,
            body,
        }
    }

    pub(super) fn delete(path: String) -> Self {
        Self {
            method: "DELETE",
            ..Self::get(path)
        }
    }
}

/// Openfire, a Hearth node or a Hearth cluster.
pub(super) struct Api {
    /// `host:port` of each node.
    pub addresses: Vec<String>,
    pub secret: String,
    /// The XMPP domain.
    pub domain: String,
    /// The processes whose CPU time counts.
    pub processes: Vec<ProcessTree>,
}

impl Api {
    pub(super) fn of_nodes<'a>(nodes: impl IntoIterator<Item = &'a Node>) -> Self {
        let describe = |node: &Node| {
            let process = ProcessTree::of(node.pid()).expect("a node that runs");
            (node.address.clone(), process)
        };
        let (addresses, processes) = nodes.into_iter().map(describe).unzip();

        Self {
            addresses,
            secret: SECRET.to_owned(),
            domain: DOMAIN.to_owned(),
            processes,
        }
    }

    pub(super) fn usage(&self) -> Usage {
        self.processes.iter().map(|tree| tree.usage()).sum()
    }

    /// The part of the CPU time that a JVM's just-in-time compilers have used, in microseconds.
    pub(super) fn compiler_cpu(&self) -> u64 {
        let of = |tree: &ProcessTree| of_threads_named(tree.root(), COMPILER_THREADS);
        self.processes.iter().map(of).sum()
    }

    /// A client of the first node, without a cookie.
    pub(super) fn client(&self) -> Client {
        Client::new(&self.addresses[0])
            .header("Authorization", &self.secret)
            .json()
    }

    /// Starts a session. Openfire would create one for every request that returns no cookie.
    pub(super) fn caller(&self) -> Caller {
        let response = self.client().get("/system/liveness");
        let cookie = response
            .header("set-cookie")
            .and_then(|cookie| cookie.split(';').next());

        Caller {
            secret: self.secret.clone(),
            cookie: cookie.map(str::to_owned),
        }
    }

    /// Sends each call once, over `threads` concurrent connections. Describes those that failed.
    pub(super) fn send_all(&self, calls: &[Call], threads: usize) -> Vec<String> {
        let send_share = |share: &[Call]| -> Vec<String> {
            let client = match self.caller().cookie {
                Some(cookie) => self.client().header("Cookie", &cookie),
                None => self.client(),
            };
            let failures = share.iter().filter_map(|call| send(&client, call).err());
            failures.collect()
        };

        let shares = calls.chunks(calls.len().div_ceil(threads).max(1));
        std::thread::scope(|scope| {
            let threads: Vec<_> = shares
                .map(|share| scope.spawn(move || send_share(share)))
                .collect();
            threads
                .into_iter()
                .flat_map(|thread| thread.join().expect("no caller panics"))
                .collect()
        })
    }
}

fn send(client: &Client, call: &Call) -> Result<(), String> {
    let target = format!("{BASE}{}", call.path);
    let body = (!call.body.is_empty()).then_some((JSON, call.body.as_bytes()));

    match client.try_absolute(call.method, &target, body) {
        Ok(response) if response.status < 300 => Ok(()),
        Ok(response) => Err(format!("{} {target}: {}", call.method, response.status)),
        Err(error) => Err(format!("{} {target}: {error}", call.method)),
    }
}

/// The credentials of one caller.
pub(super) struct Caller {
    secret: String,
    cookie: Option<String>,
}

impl Caller {
    /// The call as a request on a keep-alive connection.
    pub(super) fn encode(&self, call: &Call) -> Vec<u8> {
        let mut headers = vec![("Authorization", self.secret.as_str()), ("Accept", JSON)];
        if let Some(cookie) = &self.cookie {
            headers.push(("Cookie", cookie));
        }
        if !call.body.is_empty() {
            headers.push(("Content-Type", JSON));
        }

        let target = format!("{BASE}{}", call.path);
        request(call.method, &target, &headers, &call.body)
    }
}
