"""Checks that openapi-front-end.json describes each request of the example. Your own site needs none of this."""
import json
import re
from pathlib import Path

from ..strongroom import JSON, send_request

SPECIFICATION = json.loads((Path(__file__).parents[4] / "openapi-front-end.json").read_bytes())


def send_specified_request(method: str, path: str, body: JSON | None, headers: dict[str, str]) -> tuple[int, JSON]:
    """Is send_request, but fails the test at an operation or a field that the specification lacks."""
    operation = find_operation(method, path)
    if body:
        check_fields(body, operation["requestBody"]["content"]["application/json"]["schema"])
    return send_request(method, path, body, headers)


def find_operation(method: str, path: str) -> JSON:
    for template, operations in SPECIFICATION["paths"].items():
        if re.fullmatch(re.sub(r"{\w+}", "[^/]+", template), path) and method.lower() in operations:
            return dict(operations[method.lower()])
    raise AssertionError(f"openapi-front-end.json lacks {method} {path}")


def check_fields(body: JSON, reference: JSON) -> None:
    name = reference["$ref"].removeprefix("#/components/schemas/")
    known = SPECIFICATION["components"]["schemas"][name]["properties"]
    for field, value in body.items():
        if (name, field) == ("Authenticator", "type"):  # only these tests ask for HOTP
            continue
        assert field in known, f"openapi-front-end.json lacks {name}.{field}"
        if isinstance(value, dict):
            check_fields(value, known[field])
