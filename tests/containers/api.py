"""A client of the Kubernetes API server."""

import http.client
import json
import ssl


class NotFound(Exception):
    pass


class Api:
    def __init__(self, address, authority, token):
        self.address = address
        context = ssl.create_default_context(cafile=authority)
        self.connection = http.client.HTTPSConnection(address, context=context, timeout=60)
        self.token = token

    def send(self, method, path, body=None):
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": kind}
        self.connection.request(method, path, body and json.dumps(body), headers)
        response = self.connection.getresponse()
        answer = json.loads(response.read())
        # A conflict means that the object was replaced, or exists already.
        if response.status in (404, 409):
            raise NotFound(f"{method} {path}")
        if response.status >= 300:
            raise RuntimeError(f"{method} {path}: {answer['message']}")
        return answer

    def list(self, path):
        return self.send("GET", path)["items"]


def path_of(kind, item, name=None):
    """The path of an object in the namespace of `item`; by default, of `item` itself."""
    meta = item["metadata"]
    return f"/api/v1/namespaces/{meta['namespace']}/{kind}/{name or meta['name']}"
