"""The network between the nodes of a cluster, which can be cut without closing a connection, as when a cable is pulled."""

import collections
import contextlib
import queue
import socket
import threading
import time
from collections.abc import Callable, Iterator

from harness.ports import free_port


def _open() -> threading.Event:
    event = threading.Event()
    event.set()
    return event


def _received(source: socket.socket) -> Iterator[bytes]:
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            yield data


def _delayed(chunks: Iterator[bytes], seconds: float) -> Iterator[bytes]:
    """Reads ahead in a thread, so that the delays of consecutive chunks do not add up."""
    in_flight = queue.SimpleQueue()

    def read():
        for data in chunks:
            in_flight.put((time.monotonic() + seconds, data))
        in_flight.put(None)

    threading.Thread(target=read, daemon=True).start()
    for due, data in iter(in_flight.get, None):
        time.sleep(max(0, due - time.monotonic()))
        yield data


class Network:
    """A proxy before each node. It knows who calls by the source address, since every node has one of its own."""

    def __init__(self, delay: Callable[[int, int], float] = lambda caller, callee: 0):
        """`delay` gives the one-way latency between two nodes, in seconds."""
        self.delay = delay
        self.indexes: dict[str, int] = {}
        self.passes: dict[str, threading.Event] = {}
        self.links: dict[tuple[str, str], threading.Event] = collections.defaultdict(_open)

    def add(self, at: int, port: int) -> tuple[str, str]:
        """Puts a proxy before a node. Gives the address where the node has to listen, and that of the proxy."""
        host = f"127.0.0.{10 + at}"
        self.indexes[host] = at
        self.passes[host] = threading.Event()
        self.passes[host].set()
        proxy = socket.create_server(("127.0.0.1", free_port()))
        threading.Thread(target=self._accept, args=(proxy, host, port), daemon=True).start()
        return f"{host}:{port}", f"127.0.0.1:{proxy.getsockname()[1]}"

    def cut(self, at: int):
        """Holds all that a node sends, and all that is for it."""
        self.passes[f"127.0.0.{10 + at}"].clear()

    def heal(self, at: int):
        self.passes[f"127.0.0.{10 + at}"].set()

    def link(self, caller: int, callee: int) -> threading.Event:
        """While this is cleared, the connections that one node opens to another hold their data."""
        return self.links[f"127.0.0.{10 + caller}", f"127.0.0.{10 + callee}"]

    def _accept(self, proxy: socket.socket, host: str, port: int):
        while True:
            caller, (source, _) = proxy.accept()
            try:
                callee = socket.create_connection((host, port), 5)
            except OSError:
                caller.close()
                continue
            callee.settimeout(None)
            for one in (caller, callee):
                one.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            ends = [self.passes[one] for one in (source, host) if one in self.passes] + [self.links[source, host]]
            delay = self.delay(self.indexes[source], self.indexes[host]) if source in self.indexes else 0
            for pair in ((caller, callee), (callee, caller)):
                threading.Thread(target=self._pass_on, args=(*pair, ends, delay), daemon=True).start()

    @staticmethod
    def _pass_on(source: socket.socket, target: socket.socket, ends: list[threading.Event], delay: float):
        try:
            for data in _delayed(_received(source), delay) if delay else _received(source):
                for end in ends:
                    end.wait()
                target.sendall(data)
        except OSError:
            pass
        finally:
            for one in (source, target):
                # A thread that reads from it has to notice.
                try:
                    one.shutdown(socket.SHUT_RDWR)
                except OSError:
                    pass
                one.close()
