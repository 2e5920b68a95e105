"""The OpenAPI documents are complete, and real requests and responses match them exactly."""

import functools
import json

import jsonschema_rs
import pytest
import schemathesis

from api import api_tour
from api.api_tour import EVENTS, HEARTH, JSON, LINES, OPENFIRE, TOURS, Message
from harness.paths import RELEASED

RELEASED_NAMES = RELEASED / "2" / "openapi-names.json"
# OpenAPI describes these in other ways, or they belong to HTTP itself.
GENERAL_HEADERS = {"accept", "accept-encoding", "authorization", "cache-control", "connection", "content-length", "content-type"}
GENERAL_HEADERS |= {"date", "host", "transfer-encoding", "user-agent", "x-accel-buffering", "x-content-type-options"}
# The keywords of an OpenAPI 3.0 Schema Object that the documents may use.
KEYWORDS = {"$ref", "type", "format", "description", "example", "enum", "nullable", "writeOnly", "xml", "minimum", "maximum"}
KEYWORDS |= {"minLength", "maxLength", "items", "minItems", "maxItems", "uniqueItems", "properties", "required", "additionalProperties"}
KEYWORDS |= {"allOf", "anyOf", "oneOf"}


@pytest.fixture(params=[OPENFIRE, HEARTH])
def base(request):
    return request.param


@pytest.fixture
def document(base):
    return api_tour.main().documents[base]


def operations(document):
    return [(method, path, operation) for path, item in document["paths"].items() for method, operation in item.items()]


def subschemas(schema):
    """The schema and all that are nested in it."""
    yield schema
    nested = [*schema.get("properties", {}).values(), *(one for key in ("allOf", "anyOf", "oneOf") for one in schema.get(key, []))]
    nested += [schema[key] for key in ("items", "additionalProperties") if not isinstance(schema.get(key, False), bool)]
    for one in nested:
        yield from subschemas(one)


class Contract:
    """Checks messages against a document. Unlike a client, it rejects undeclared fields and headers."""

    def __init__(self, document):
        self.schemas = json.loads(json.dumps(document["components"]["schemas"]))
        for schema in [one for named in self.schemas.values() for one in subschemas(named)]:
            if "properties" in schema:
                schema.setdefault("additionalProperties", False)
            if schema.get("nullable"):
                schema["type"] = [schema["type"], "null"]
        self.validator = functools.cache(self._validator)

    def _validator(self, schema: str):
        return jsonschema_rs.Draft4Validator({"allOf": [json.loads(schema)], "components": {"schemas": self.schemas}}, validate_formats=True)

    def violations(self, message: Message, content: dict, headers) -> list[str]:
        declared = GENERAL_HEADERS | {name.lower() for name in headers}
        found = [f"undeclared header {name}" for name in message.headers if name not in declared and not name.startswith("access-control-")]
        if message.media_type is None:
            return found
        if message.media_type not in content:
            return [*found, f"undeclared media type {message.media_type}"]
        media = content[message.media_type]
        if message.media_type == JSON:
            schema, values = media["schema"], [message.body]
        elif message.media_type in (LINES, EVENTS):
            schema, values = media["x-itemSchema"], message.body
        else:
            return found
        validator = self.validator(json.dumps(schema))
        return found + [f"{error.instance_path}: {error.message}" for value in values for error in validator.iter_errors(value)]


def parameters(operation, place):
    return [parameter["name"] for parameter in operation["parameters"] if parameter["in"] == place]


def test_the_document_is_valid_openapi(document):
    schemathesis.openapi.from_dict(json.loads(json.dumps(document))).validate()


@pytest.mark.smoke
def test_the_tours_call_every_operation(base, document):
    called = {(one.method, one.path) for one in api_tour.main().exchanges if one.base == base and one.status < 300}
    missing = {(method, path) for method, path, _ in operations(document)} - called
    assert missing == ({("post", "/directory/check"), ("post", "/directory/renewal")} if base == HEARTH else set())


@pytest.mark.parametrize("name", [pytest.param(name, marks=api_tour.TOUR_NEEDS.get(name, pytest.mark.smoke)) for name in TOURS])
def test_real_exchanges_match_the_documents(name):
    tour, found = TOURS[name](), set()
    contracts = {base: Contract(document) for base, document in tour.documents.items()}
    for exchange in tour.exchanges:
        contract, operation = contracts[exchange.base], tour.documents[exchange.base]["paths"][exchange.path][exchange.method]
        assert str(exchange.status) in operation["responses"], str(exchange)
        response = operation["responses"][str(exchange.status)]
        problems = contract.violations(exchange.response, response.get("content", {}), response.get("headers", {}))
        if "content" in response and exchange.response.media_type is None:
            problems.append("no body")
        if exchange.status < 400:
            body = operation.get("requestBody", {})
            problems += contract.violations(exchange.request, body.get("content", {}), parameters(operation, "header"))
            problems += [f"undeclared parameter {one}" for one in exchange.query if one not in parameters(operation, "query")]
            if body.get("required") and exchange.request.media_type is None:
                problems.append("the request body is optional")
        found |= {f"{exchange}: {problem}" for problem in problems}
    assert not found, "\n".join(sorted(found))


def test_a_webhook_delivery_matches_its_callback():
    tour = api_tour.main()
    document = tour.documents[HEARTH]
    callback = document["paths"]["/webhooks"]["post"]["callbacks"]["delivery"]["{$request.body#/url}"]["post"]
    (delivery,) = tour.deliveries
    assert set(parameters(callback, "header")) <= set(delivery.headers)
    assert Contract(document).violations(delivery, callback["requestBody"]["content"], parameters(callback, "header")) == []


@pytest.mark.parametrize("body", [{"leader": 1, "more": 1}, {"leader": "1"}, {"leader": None}, {}])
def test_the_check_finds_a_wrong_body(body):
    document = api_tour.main().documents[HEARTH]
    content = document["paths"]["/cluster/transfer"]["post"]["responses"]["200"]["content"]
    assert len(Contract(document).violations(Message({}, JSON, {"name": "chat-1", **body}), content, [])) == 1


def test_every_declared_header_is_used(document):
    exchanges = api_tour.main().exchanges
    used = {name for exchange in exchanges for message in (exchange.request, exchange.response) for name in message.headers}
    for _, _, operation in operations(document):
        declared = parameters(operation, "header") + [name for one in operation["responses"].values() for name in one.get("headers", {})]
        assert {name.lower() for name in declared} <= used


def test_every_body_has_a_complete_schema(document):
    schemas = dict(document["components"]["schemas"])
    for method, path, operation in operations(document):
        for status, part in [("request", operation.get("requestBody", {})), *operation["responses"].items()]:
            for media_type, media in part.get("content", {}).items():
                assert "*" not in media_type, (method, path)
                schemas[method, path, status, media_type] = media["schema"]
    for name, schema in schemas.items():
        for one in subschemas(schema):
            assert set(one) <= KEYWORDS, (name, one)
            assert set(one) & {"type", "$ref", "allOf", "anyOf", "oneOf"}, (name, one)
            assert one.get("type") != "object" or one.get("properties") or one.get("additionalProperties"), (name, one)
            assert one.get("type") != "array" or "items" in one, (name, one)


def test_generated_clients_keep_their_released_names(base, document):
    def type_name(part):
        return part.get("content", {}).get(JSON, {}).get("schema", {}).get("$ref", "").rpartition("/")[2]

    released = json.loads(RELEASED_NAMES.read_text())[base]
    current = {operation["operationId"]: (f"{method.upper()} {path}", operation) for method, path, operation in operations(document)}
    for operation_id, (route, tag, takes, gives) in released["operations"].items():
        current_route, operation = current[operation_id]
        assert (current_route, operation["tags"]) == (route, [tag])
        assert takes in (None, type_name(operation.get("requestBody", {}))), operation_id
        assert gives in (None, type_name(operation["responses"][min(operation["responses"])])), operation_id
    for name, fields in released["schemas"].items():
        assert set(fields) <= set(document["components"]["schemas"][name]["properties"]), name
