"""Federation while hours and days pass."""

import datetime

import pytest

from federation.fixtures import befriend
from harness.faults.clock import Clock
from harness.health import confirm_time
from harness.servers.internet import private_internet
from harness.servers.peers import Hearth
from harness.servers.scripted_peer import chat, scripted_peers
from harness.waiting import eventually
from harness.xmpp.streams import MUC

pytestmark = pytest.mark.needs("dnsmasq", "namespaces")


def test_a_reader_of_a_remote_room_learns_that_it_is_gone_although_the_link_was_idle():
    with private_internet() as internet:
        clock, hearth = Clock(), Hearth(internet)
        hearth.nodes[0].faults.append(clock)
        with hearth, hearth.setting("xmpp.client.idle", "-1"), scripted_peers(hearth) as start_peer:
            peer, ann = start_peer(), hearth.online()
            occupant = f"room@conference.{peer.domain}/ann"
            ann.presence(occupant, content=f"<x xmlns='{MUC}'/>")
            peer.take("presence", to=occupant)
            hearth.link(f"conference.{peer.domain}", state="connected", queued=0)
            for stream in list(peer.incoming):
                while not stream.ended.wait(0.5):
                    clock.advance(datetime.timedelta(minutes=11))
            peer.send(chat(occupant, ann.full, "still there"))
            ann.take("message", body="still there")
            peer.ping_errors[occupant] = "not-acceptable"
            peer.break_links()
            assert ann.take("presence", sender=occupant, type="unavailable").codes >= {110, 333}


def test_the_cancellations_of_a_deleted_account_wait_thirty_days_for_a_peer():
    with private_internet() as internet:
        clock, hearth = Clock(), Hearth(internet)
        hearth.nodes[0].faults.append(clock)
        with hearth, scripted_peers(hearth) as start_peer:
            peer, ann, other = start_peer(), hearth.online(), hearth.online()
            bob = befriend(ann, peer)
            peer.stop()
            assert hearth.node.api("DELETE", f"/users/{ann.name}").ok
            other.say(bob, "expires").settle()
            clock.jump(datetime.timedelta(days=29))
            assert other.take("message", type="error").error == "remote-server-timeout"
            confirm_time(hearth.node)
            hearth.link(peer.domain, queued=2)
            clock.jump(datetime.timedelta(days=2))
            confirm_time(hearth.node)
            eventually(lambda: not any(link["queued"] for link in hearth.links()), "the end of the cancellations")
