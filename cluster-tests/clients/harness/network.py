"""The network between the nodes of a cluster, which can be cut without closing a connection, as when a cable is pulled."""

import collections
import socket
import threading

from harness.ports import free_port


def _open() -> threading.Event:
    event = threading.Event()
    event.set()
    return event


class Network:
    """A proxy before each node. It knows who calls by the source address, since every node has one of its own."""

    def __init__(self):
        self.passes: dict[str, threading.Event] = {}
        self.links: dict[tuple[str, str], threading.Event] = collections.defaultdict(_open)

    def add(self, at: int, port: int) -> tuple[str, str]:
        """Puts a proxy before a node. Gives the address where the node has to listen, and that of the proxy."""
        host = f"127.0.0.{10 + at}"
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
            ends = [self.passes[one] for one in (source, host) if one in self.passes] + [self.links[source, host]]
            for pair in ((caller, callee), (callee, caller)):
                threading.Thread(target=self._pass_on, args=(*pair, ends), daemon=True).start()

    @staticmethod
    def _pass_on(source: socket.socket, target: socket.socket, ends: list[threading.Event]):
        try:
            while data := source.recv(65536):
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
