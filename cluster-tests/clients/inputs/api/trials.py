"""Tries each input of an operation in each form of its request."""

from collections.abc import Iterator

from inputs.api.client import Client
from inputs.api.document import Input
from inputs.api.lists import list_samples
from inputs.api.samples import samples
from inputs.experiment import OMITTED, SAMPLE, Call, MissingFixture, Result, changed, label_of, never_accepted, try_inputs
from inputs.observation import Observation

ADVICE = "Give it a valid sample in inputs/api/samples.py, or a form in which it applies in inputs/api/fixtures.py."


class Trials:
    def __init__(self, client: Client):
        self.client, self.operation, self.fixture = client, client.operation, client.fixture
        self.own_samples = self.fixture.samples
        self.base = self._form(self._required(""), self.fixture.base)

    def results(self) -> list[Result]:
        results = [result for changes in ({}, *self.fixture.forms) for result in self._try_form(changes)]
        return [*results, *never_accepted(results, ADVICE)]

    def _try_form(self, changes: Call) -> Iterator[Result]:
        """Tries the form itself, and then with each optional object that it lacks and accepts."""
        form = self._form(self.base, changes)
        if self.operation.method == "GET" and "?limit" in self.operation.inputs:
            self.own_samples = list_samples(lambda more: self.client.send(changed(form, more | {"Accept": OMITTED}))) | self.fixture.samples

        label = label_of({name: value for name, value in changes.items() if name != "BODY"})
        objects = [one for one in self.operation.inputs.values() if one.has_fields and one.name not in form]
        for added in (None, *objects):
            call = form | self._with_required_fields(added) if added else form
            before = self.client.observe(call)
            if before.error is None:
                yield from self._try_inputs(call, before, f"{label} {added.name}".strip() if added else label)
            elif added is None:
                raise MissingFixture(f"{before.call} -> {before.error}\n      Make this succeed with an entry of FIXTURES in inputs/api/fixtures.py.")

    def _try_inputs(self, call: Call, before: Observation, label: str) -> Iterator[Result]:
        values = {}
        for one in self.operation.inputs.values():
            if one.parent and one.parent not in call or one.has_fields and one.name in call:
                continue

            candidates = [self._whole(one)] if one.has_fields else [value for value in self._samples(one) if value != call.get(one.name)]
            if not candidates and one.is_required:
                raise MissingFixture(f"add a second value for `{one.name}` of {self.operation} to SAMPLES in inputs/api/samples.py")
            values[one.name] = [OMITTED] if not candidates or call.get(one.name) is True else candidates

        for name, verdict, detail in try_inputs(self.client.observe, call, before, values):
            yield Result(str(self.operation), name, label, verdict, detail)

    def _samples(self, one: Input) -> list:
        return samples(self.operation, one, self.own_samples)

    def _form(self, base: Call, changes: Call) -> Call:
        return changed(base, {name: self._samples(self.operation.inputs[name])[0] if value is SAMPLE else value for name, value in changes.items()})

    def _required(self, parent: str) -> Call:
        required = (one for one in self.operation.children(parent) if one.is_required)
        return {name: value for one in required for name, value in self._with_required_fields(one).items()}

    def _with_required_fields(self, one: Input) -> Call:
        return {one.name: self._samples(one)[0]} | self._required(one.name)

    def _whole(self, one: Input) -> object:
        """An object with its required fields, as a single value."""
        required = (child for child in self.operation.children(one.name) if child.is_required)
        fields = {child.name.rpartition(".")[2]: self._whole(child) if child.has_fields else self._samples(child)[0] for child in required}
        return [fields] if "items" in one.schema else fields
