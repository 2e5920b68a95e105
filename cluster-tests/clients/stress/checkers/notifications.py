"""Every lasting outage is announced, no all-clear is early, and no alarm is left open."""

import math
from collections.abc import Iterator

from stress.history import Event, History, aftermath_end

# The time for two rounds of health checks with their timeouts, and for the delivery.
DETECTION = 30
# An all-clear that was found before a fault began may arrive this much later.
DELIVERY = 20
# The check that reports each kind of outage.
CHECKS = {"kill": "members", "freeze": "members", "partition": "members", "stalled_sync": "disk_stall"}
# A node may be the only one that knows of an alarm, and lose that record in these faults.
FORGETFUL = ("replacement", "power_cut", "io_error", "upgrade")


def alarms(history: History) -> Iterator[tuple[Event, float]]:
    """Each alarm, and the time of its all-clear."""
    received = history.of("notification")
    for position, alarm in enumerate(received):
        if alarm.status == "firing":
            yield alarm, next((one.at for one in received[position:] if one.status == "resolved" and one.id == alarm.id), math.inf)


def left_open(history: History, failing_checks: list[str]) -> list[Event]:
    def may_be_forgotten(alarm: Event) -> bool:
        faults = history.faults(alarm.at, alarm.at + 2 * DETECTION)
        return any(fault.name in FORGETFUL and alarm.sender in (None, *fault.nodes) for fault in faults)

    return [alarm for alarm, end in alarms(history) if end == math.inf and alarm.check not in failing_checks and not may_be_forgotten(alarm)]


def outage_violations(history: History, fault: Event) -> Iterator[str]:
    (began, ended), check = fault.active, CHECKS[fault.name]
    others = [one for one in history.of("fault") if one is not fault and one.at <= ended and began <= getattr(one, "until", math.inf)]
    # Another fault can end this one early, for example by restarting a frozen process.
    disturbed = {node for one in others for node in one.nodes}
    victims = set(fault.nodes) - disturbed
    witnesses = set(range(history.nodes)) - disturbed - (victims if check == "members" else set())
    firing = [alarm for alarm, end in alarms(history) if alarm.at <= aftermath_end(fault) and began < end]
    for node in victims:
        outage = f"{fault.name} of node {node} from {began} to {ended}"
        is_announced = any(alarm.check in ("quorum", "progress") or alarm.check == check and alarm.node in (node, None) for alarm in firing)
        if witnesses and ended - began >= DETECTION and not is_announced:
            yield f"the {outage} was not announced"
        for one in history.of("notification"):
            if (one.status, one.check, one.node) == ("resolved", check, node) and began + DELIVERY < one.at < ended:
                yield f"during the {outage}, an all-clear arrived at {one.at}: {one.message}"


def violations(history: History) -> Iterator[str]:
    for fault in history.of("fault"):
        is_one_way = fault.name == "partition" and len(fault.nodes) > 1
        if fault.name in CHECKS and hasattr(fault, "active") and not is_one_way:
            yield from outage_violations(history, fault)
    for final in history.of("final findings"):
        for alarm in left_open(history, final.checks):
            if alarm.at <= final.at:
                yield f"the alarm at {alarm.at} has no end: [{alarm.check}] {alarm.message}"
