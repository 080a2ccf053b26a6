"""A proxy for S3 that answers two of three reads of each object with NoSuchKey, and prints their paths.

S3 documents such intermittent answers for 15 minutes after versioning is first enabled (PutBucketVersioning).

    s3_false_404s.py PORT http://HOST:PORT
"""

import collections
import http.client
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import urlsplit

reads = collections.Counter()


class Proxy(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def log_message(self, *_):
        pass

    def forward(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        store = http.client.HTTPConnection(urlsplit(sys.argv[2]).netloc)
        store.request(self.command, self.path, body, dict(self.headers))
        response = store.getresponse()
        status, headers, body = response.status, dict(response.getheaders()), response.read()
        store.close()
        path, _, query = self.path.partition("?")
        is_object = (not query or query.startswith("versionId=")) and "/" in path.strip("/")
        if self.command in ("GET", "HEAD") and is_object and status in (200, 206):
            reads[self.path] += 1
            if reads[self.path] % 3:
                sys.stdout.write(self.path + "\n")
                status, headers, body = 404, {}, b"<Error><Code>NoSuchKey</Code></Error>"
        if headers.pop("Transfer-Encoding", None) or "Content-Length" not in headers:
            headers["Content-Length"] = len(body)
        self.send_response_only(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = forward


server = ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Proxy)
print("ready")
server.serve_forever()
