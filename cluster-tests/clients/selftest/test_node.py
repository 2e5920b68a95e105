"""The harness keeps the processes of one node apart."""

import time

from harness.node import Node


class SlowlyReadNode(Node):
    """Notices the end of its log late, as on a busy machine."""

    def _follow(self):
        def lines(log):
            with log:
                yield from log
            time.sleep(0.05)

        self.process.stderr = lines(self.process.stderr)
        super()._follow()


def test_a_node_resumes_before_the_log_of_its_killed_process_is_read(cleanup):
    node = SlowlyReadNode().serving()
    cleanup.callback(node.kill)
    node.process.kill()
    node.process.wait()
    node.resume()
    assert node.api("GET", "/users").ok
