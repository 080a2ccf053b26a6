"""An Iceberg REST catalog for tests, on PyIceberg's rules for commits: catalog.py PORT

It needs the token that the client `writer` gets with the secret `secret`. `POST /faults` takes a list
of what happens to the next commits: `unanswered` (it is made, but fails), `refused`, and `overtaken`
(another writer commits first). `POST /alter/TABLE/HOW` changes a table as a person would.

With `glue` after the port, it wants changes signed with AWS Signature Version 4, and stores the names
of columns in lower case. With `polaris`, a token expires after each commit with status 419, and no
location is allowed until `POST /allow`.

It always has the demands of other catalogs: one snapshot per removal (Iceberg before 1.9),
`stage-create` (Nessie), an empty location, and `purgeRequested=false` to keep the files (Lakekeeper).
"""

import base64
import hashlib
import hmac
import json
import os
import re
import sys
import time
import urllib.parse
import uuid
from http.server import BaseHTTPRequestHandler, HTTPServer

from pyiceberg.exceptions import CommitFailedException
from pyiceberg.partitioning import UNPARTITIONED_PARTITION_SPEC
from pyiceberg.schema import Schema
from pyiceberg.table import CommitTableRequest
from pyiceberg.table.metadata import new_table_metadata
from pyiceberg.table.sorting import UNSORTED_SORT_ORDER
from pyiceberg.table.update import update_table_metadata

PREFIX = "/v1/lake/"
namespaces, tables, faults = set(), {}, []
KIND = (sys.argv[2:] or [None])[0]
state = {"token": 0, "is_allowed": KIND != "polaris"}


def loaded(name):
    metadata = json.loads(tables[name].model_dump_json())
    return 200, {"metadata-location": f"{metadata['location']}/metadata/00001-x.metadata.json", "metadata": metadata}


def failure(status, message):
    return status, {"error": {"message": message, "type": "Failure", "code": status}}


def apply(name, request):
    identifier = {"namespace": [name[0]], "name": name[1]}
    request = CommitTableRequest.model_validate({"requirements": [], **request, "identifier": identifier})
    for requirement in request.requirements:
        requirement.validate(tables[name])
    tables[name] = update_table_metadata(tables[name], request.updates)


def point_at(snapshot_id):
    return {"action": "set-snapshot-ref", "ref-name": "main", "type": "branch", "snapshot-id": snapshot_id}


def overtake(name):
    """Commits a snapshot with the same files, as a compaction without work would."""
    table = tables[name]
    if table.current_snapshot() is not None:
        snapshot = json.loads(table.current_snapshot().model_dump_json())
        snapshot["parent-snapshot-id"], snapshot["snapshot-id"] = snapshot["snapshot-id"], uuid.uuid4().int >> 66
        snapshot["sequence-number"], snapshot["timestamp-ms"] = table.last_sequence_number + 1, int(time.time() * 1000)
        apply(name, {"updates": [{"action": "add-snapshot", "snapshot": snapshot}, point_at(snapshot["snapshot-id"])]})


def commit(name, request):
    fault = faults.pop(0) if faults else None
    if fault == "refused":
        return failure(503, "try later")
    if any(len(update.get("snapshot-ids", [])) > 1 for update in request["updates"]):
        return failure(500, "Invalid set of snapshot ids to remove. Expected one value")
    if fault == "overtaken":
        overtake(name)
    for update in request["updates"] if KIND == "glue" else []:
        for field in update.get("schema", {}).get("fields", []):
            field["name"] = field["name"].lower()
    state["token"] += KIND == "polaris"
    try:
        apply(name, request)
    except CommitFailedException as error:
        return failure(409, str(error))
    return failure(500, "unknown state") if fault == "unanswered" else loaded(name)


def alter(name, how):
    if how == "drop":
        del tables[name]
    elif how == "roll-back":
        apply(name, {"updates": [point_at(tables[name].current_snapshot().parent_snapshot_id)]})
    else:
        schema = json.loads(tables[name].schema().model_dump_json())
        schema["fields"][-1]["name"], schema["schema-id"] = "renamed", 1000
        updates = [{"action": "add-schema", "schema": schema}, {"action": "set-current-schema", "schema-id": -1}]
        apply(name, {"updates": updates})
    return 200, {}


def answer(method, path, body):
    match method, path:
        case "POST", ["namespaces"]:
            namespaces.add(body["namespace"][0])
            return 200, body
        case "GET", ["namespaces", space] if space in namespaces:
            return 200, {"namespace": [space]}
        case "POST", ["namespaces", space, "tables"]:
            if (space, body["name"]) in tables:
                return failure(409, "it exists")
            if "stage-create" not in body:
                return failure(400, "stage-create is missing")
            if any(files for _, _, files in os.walk(body["location"].removeprefix("file://"))):
                return failure(400, "the location is not empty")
            if not state["is_allowed"]:
                return failure(403, f"Invalid locations '[{body['location']}]': not in the allowed locations")
            layout = Schema.model_validate(body["schema"]), UNPARTITIONED_PARTITION_SPEC, UNSORTED_SORT_ORDER
            tables[space, body["name"]] = new_table_metadata(*layout, body["location"], body["properties"])
            return loaded((space, body["name"]))
        case "POST", ["tables", "rename"]:
            source, target = ((of["namespace"][0], of["name"]) for of in (body["source"], body["destination"]))
            tables[target] = tables.pop(source)
            return 200, {}
        case _, ["namespaces", space, "tables", name] if (space, name) in tables:
            if method == "DELETE":
                return alter((space, name), "drop")
            return commit((space, name), body) if method == "POST" else loaded((space, name))
    return failure(404, "there is no such thing")


class Handler(BaseHTTPRequestHandler):
    def is_signed(self, body):
        form = r"AWS4-HMAC-SHA256 Credential=[^/]+/(\d+/eu-west-1/glue/aws4_request), ?SignedHeaders=([^,]+), ?Signature=(.+)"
        given = re.fullmatch(form, self.headers.get("Authorization", ""))
        if not given:
            return False
        scope, names, signature = given.groups()
        path, _, query = self.path.partition("?")
        headers = "".join(f"{name}:{self.headers[name]}\n" for name in names.split(";"))
        request = [self.command, urllib.parse.quote(path), query, headers, names, hashlib.sha256(body).hexdigest()]
        text = ["AWS4-HMAC-SHA256", self.headers["x-amz-date"], scope, hashlib.sha256("\n".join(request).encode()).hexdigest()]
        key = f"AWS4{os.environ['AWS_SECRET_ACCESS_KEY']}".encode()
        for part in [*scope.split("/"), "\n".join(text)]:
            key = hmac.digest(key, part.encode(), "sha256")
        return key.hex() == signature and "host" in names

    def route(self, body):
        login = self.headers.get("Authorization")
        match self.path.split("?")[0].split("/")[1:]:
            case ["faults"]:
                faults.extend(json.loads(body))
                return 200, faults
            case ["alter", name, how]:
                return alter(("topics", name), how)
            case ["v1", "oauth", "tokens"] if login == "Basic " + base64.b64encode(b"writer:secret").decode():
                return 200, {"access_token": f"token-{state['token']}", "token_type": "bearer"}
            case ["allow"]:
                state["is_allowed"] = True
                return 200, {}
            case _ if KIND == "glue" and self.command != "GET" and not self.is_signed(body):
                return failure(403, "the signature does not match")
            case _ if KIND != "glue" and self.command != "GET" and login != f"Bearer token-{state['token']}":
                return failure(419 if login else 401, "log in")
            case _ if self.command == "DELETE" and not self.path.endswith("?purgeRequested=false"):
                return failure(400, "this would delete the files")
            case ["v1", "config"]:
                return 200, {"defaults": {}, "overrides": {"prefix": "lake"}}
        return answer(self.command, self.path.removeprefix(PREFIX).split("?")[0].split("/"), json.loads(body or "{}"))

    def serve(self):
        try:
            status, body = self.route(self.rfile.read(int(self.headers.get("Content-Length", 0))))
        except ValueError as error:
            status, body = failure(400, str(error))
        content = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_POST = do_DELETE = serve

    def log_message(self, *_):
        pass


server = HTTPServer(("127.0.0.1", int(sys.argv[1])), Handler)
print("listening", flush=True)
server.serve_forever()
