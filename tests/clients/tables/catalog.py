"""An Iceberg REST catalog for tests, on PyIceberg's rules for commits: catalog.py PORT

It needs the token that the client `writer` gets with the secret `secret`. `POST /faults` takes a list
of what happens to the next commits: `unanswered` (it is made, but fails), `refused`, and `overtaken`
(another writer commits first). `POST /alter/TABLE/HOW` changes a table as a person would.
"""

import base64
import json
import sys
import time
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
    if fault == "overtaken":
        overtake(name)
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
    def route(self, body):
        login = self.headers.get("Authorization")
        match self.path.split("?")[0].split("/")[1:]:
            case ["faults"]:
                faults.extend(json.loads(body))
                return 200, faults
            case ["alter", name, how]:
                return alter(("topics", name), how)
            case ["v1", "oauth", "tokens"] if login == "Basic " + base64.b64encode(b"writer:secret").decode():
                return 200, {"access_token": "token", "token_type": "bearer"}
            case _ if login != "Bearer token" and self.command != "GET":
                return failure(401, "log in")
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
