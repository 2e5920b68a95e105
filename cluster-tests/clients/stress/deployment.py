"""The nodes under test, each with its own disk and a supervisor, and the network between them."""

import asyncio
import contextlib
import datetime
import pathlib
import signal
import subprocess
from collections.abc import AsyncIterator

from harness.faults import GIB, Clock, Disk, MemoryCap
from harness.faults.power import power_supply
from harness.node import DOMAIN, Node
from harness.servers.internet import RANGE, STARTTLS_PORT, Internet
from harness.servers.peers import Hearth
from harness.servers.webhooks import Receiver, allowing
from stress.history import History

# Several times what the workloads and a flood need, and few enough to fill cheaply.
API_CONNECTIONS = 600
CLUSTER_PORT = 5275
DISK_MIB = 3000
PORTS = {"rest": 9090, "starttls": 5200, "tls": 5300, "files": 5400, "components": 5500, "http": 7070}
PEER = "partner.example"


def zone_of(index: int) -> str:
    return "abc"[index % 3]


class OwnInternet(Internet):
    """The process has namespaces of its own. A mount namespace for each node would keep the others' disks mounted."""

    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__(folder)
        subprocess.run(["mount", "--bind", folder / "resolv.conf", "/etc/resolv.conf"], check=True)
        # The rules of a partition must come before the local routes.
        subprocess.run(["ip", "-batch", "-"], input=b"link set lo up\nrule add pref 100 lookup local\nrule del pref 0\n", check=True)

    def command(self, *arguments):
        return list(arguments)


class Member(Node):
    """A node with fixed ports. Its supervisor restarts it after a second, as the systemd unit does."""

    def __init__(self, site: "Deployment", index: int, binary: str) -> None:
        self.index, self.address, self.disk, self.history = index, site.addresses[index], Disk(), site.history
        self.clock = Clock()
        ports = {name: first + index for name, first in PORTS.items()}
        config = "".join(f'[{name}]\nlisten = "127.0.0.1:{ports[name]}"\n' for name in ("files", "components"))
        config += f'[web]\nlisten = "127.0.0.1:{ports["http"]}"\nallow_plain = true\n'
        config += f'[federation]\nlisten = "{self.address}:{STARTTLS_PORT}"\nallow = ["{RANGE}"]\nca = "{site.internet.ca}"\n'
        config += f'[notifications]\nwebhook_url = "{site.pager.url}"\nwebhook_ca = "{site.pager.certificate}"\ndelay_s = 3\n'
        config += f"[limits]\nconnections = {API_CONNECTIONS}\n"
        config += f"[xmpp]\n{site.certificate.config()}{allowing(site.receiver)}"
        self.zone = zone_of(index)
        if len(site.addresses) > 1:
            config += f'[cluster]\nzone = "{self.zone}"\n'
        seeds = [f"{address}:{CLUSTER_PORT}" for address in site.addresses]
        cluster = ["--cluster-listen", seeds[index], "--cluster-seeds", ",".join(seeds), "--cluster-bootstrap-expect", str(len(seeds))]
        super().__init__(config, cluster if len(seeds) > 1 else [], start=False, binary=binary, faults=[MemoryCap(GIB), self.clock, self.disk])
        for option, name in (("rest", "rest"), ("xmpp", "starttls"), ("xmpps", "tls")):
            self.command[self.command.index(f"--{option}-listen") + 1] = f"127.0.0.1:{ports[name]}"
        self.ports, self.certificate, self.log_file = ports, site.internet.ca, site.folder / f"node{index}.log"
        self.url = f"http://127.0.0.1:{ports['rest']}"
        self.cut_power = site.cleanup.enter_context(power_supply(self.data, DISK_MIB))
        self.may_start = asyncio.Lock()

    def __getstate__(self) -> dict:
        """What a client in another process needs."""
        return {"url": self.url, "ports": self.ports}

    def _start(self) -> None:
        url = self.url
        super()._start()
        self.url = url

    def _follow(self) -> None:
        with self.log_file.open("a", buffering=1) as file:
            for line in self._log_lines():
                file.write(line)
                self.log = [line]

    async def supervise(self) -> None:
        try:
            while True:
                async with self.may_start:
                    self._start()
                process = self.process
                await asyncio.to_thread(self.follower.join)
                if process.wait() != getattr(process, "expected_status", None):
                    self.history.record("exit", node=self.index, status=process.returncode, last_line="".join(self.log).strip())
                await asyncio.sleep(1)
        finally:
            self.process.kill()

    @contextlib.asynccontextmanager
    async def stopped(self, gracefully: bool = False) -> AsyncIterator[None]:
        """Ends the process, and keeps the supervisor from starting another."""
        async with self.may_start:
            self.process.expected_status = 0 if gracefully else -signal.SIGKILL
            self.process.send_signal(signal.SIGTERM if gracefully else signal.SIGKILL)
            await asyncio.to_thread(self.process.wait)
            yield


class Deployment:
    """The company's nodes, its partner's server and its webhook receivers. Logs go to `folder`."""

    def __init__(self, history: History, folder: pathlib.Path, scratch: pathlib.Path, binary: str, cleanup: contextlib.ExitStack) -> None:
        self.history, self.folder, self.cleanup = history, folder, cleanup
        self.internet, self.clock, self.receiver = OwnInternet(scratch), Clock(), Receiver(scratch)
        (scratch / "pager").mkdir()
        self.pager = Receiver(scratch / "pager")
        self.addresses = [self.internet.address() for _ in range(history.nodes)]
        self.certificate = self.internet.authority.certify(DOMAIN)
        self.internet.publish(DOMAIN, self.addresses)
        self.nodes = [Member(self, index, binary) for index in range(history.nodes)]
        self.peer = cleanup.enter_context(Hearth(self.internet, PEER))
        self.peer.allow(DOMAIN)

    def let_pass(self, span: datetime.timedelta) -> None:
        """Advances `clock`, which has the right time, and the clock of each node, which may be stepped."""
        for clock in (self.clock, *(node.clock for node in self.nodes)):
            clock.advance(span)
