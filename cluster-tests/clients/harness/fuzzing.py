"""Sends requests that Schemathesis generates from the OpenAPI document."""

import os
import pathlib
import subprocess
import sys

from harness.node import SECRET, Node

CHECKS = [
    "not_a_server_error",
    "status_code_conformance",
    "content_type_conformance",
    "response_headers_conformance",
    "response_schema_conformance",
    "unsupported_method",
    "allow_header_conformance",
    "ignored_auth",
]
"""Left out are those that ask for more than a document can say: which well-formed names are legal in a JID
(`positive_data_acceptance`), and that every other spelling be refused (`negative_data_rejection`): scalars are taken as loosely as
clients have always sent them."""


def throw_requests(
    node: Node, folder: pathlib.Path, seed: str, examples: str, phases: str = "examples,coverage,fuzzing"
) -> subprocess.CompletedProcess:
    """Sends generated requests to every endpoint, and returns the finished process."""
    command = [
        pathlib.Path(sys.executable).with_name("schemathesis"), "run", f"{node.url}/plugins/restapi/v1/openapi.yaml",
        "--header", f"Authorization:{SECRET}", "--checks", ",".join(CHECKS), "--seed", seed,
        "--max-examples", examples, "--generation-database", "none", "--no-color", "--warnings", "off",
        "--request-timeout", "20", "--phases", phases, "--continue-on-failure", "--output-sanitize", "false",
    ]  # fmt: skip
    environment = {**os.environ, "PYTHONHASHSEED": "0", "SCHEMATHESIS_HOOKS": ""}
    return subprocess.run(command, cwd=folder, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
