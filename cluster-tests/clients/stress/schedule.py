"""Draws the faults of a run from its seed. The faults of a round overlap, and the cluster must recover before the next."""

import asyncio
import dataclasses
import random

from stress.company import Company, Options
from stress.deployment import zone_of
from stress.discovery import modules
from stress.faults import Fault

FAULTS: dict[str, Fault] = {name: module.inject for name, module in modules("faults").items()}
# A round takes longer than this, so that a run never needs more rounds than were drawn.
MIN_ROUND = min(fault.min_duration for fault in FAULTS.values())
MAX_DELAY = 15


@dataclasses.dataclass(frozen=True)
class Step:
    name: str
    nodes: list[int]
    delay: int
    duration: int
    seed: int

    async def inject(self, company: Company) -> None:
        await asyncio.sleep(self.delay)
        fault = FAULTS[self.name]
        event = company.history.record("fault", name=self.name, nodes=self.nodes, ends_process=fault.ends_process, is_harmless=fault.is_harmless)
        async with fault.inject(company, [company.nodes[at] for at in self.nodes], random.Random(self.seed)) as event.detail:
            company.history.announce(f"{self.name} {self.nodes} for {self.duration} s: {event.detail}")
            began = company.history.now()
            await asyncio.sleep(self.duration)
            event.active = began, company.history.now()


@dataclasses.dataclass(frozen=True)
class Schedule:
    rounds: list[list[Step]]
    # So many of the first rounds each upgrade a node from the last release.
    upgrades: int

    def __str__(self) -> str:
        return "".join(f"round {number}: {step}\n" for number, steps in enumerate(self.rounds) for step in steps)


def draw(options: Options) -> Schedule:
    rng, everybody = random.Random(options.seed), range(options.nodes)
    # Only this node ever loses data, so that the others always have a complete copy.
    expendable = rng.choice(everybody)

    def step(name: str, nodes: list[int] | None = None) -> Step:
        fault = FAULTS[name]
        count = min(rng.choice(fault.node_counts), options.nodes)
        nodes = nodes or ([expendable] if fault.destroys_data else rng.sample(everybody, count))
        if fault.hits_zones:
            nodes = [node for node in everybody if zone_of(node) in map(zone_of, nodes)]
        return Step(name, nodes, rng.randrange(MAX_DELAY), rng.randint(fault.min_duration, fault.max_duration), rng.getrandbits(32))

    possible = [name for name, fault in FAULTS.items() if name != "upgrade" and (options.nodes > 1 or not (fault.needs_peers or fault.destroys_data))]
    rounds = []
    if rng.random() < 1 / 3 and options.old:
        mild = [name for name in possible if FAULTS[name].suits_last_release]
        rounds = [[step("upgrade", [node]), step(rng.choice(mild))] for node in rng.sample(everybody, options.nodes)]
    upgrades, deck = len(rounds), []
    while len(rounds) * MIN_ROUND < options.minutes * 60:
        # Dealt from a shuffled deck, so that a short run has most kinds.
        deck = deck or rng.sample(cards := [name for name in possible for _ in range(FAULTS[name].weight)], len(cards))
        count = rng.choice([1, 2, 2, 3])
        names, deck = dict.fromkeys(deck[:count]), deck[count:]
        rounds.append([step(name) for name in names])
    return Schedule(rounds, upgrades)
