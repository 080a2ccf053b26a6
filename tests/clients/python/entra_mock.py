"""Exchanges a pod's token for one that Azurite accepts, as Microsoft Entra does for a workload identity.

Usage: entra_mock.py PORT CERTIFICATE KEY POD-TOKEN
"""

import base64
import json
import ssl
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl

port, certificate, key, pod_token = sys.argv[1:]
issued = int(time.time()) - 60
claims = {"iss": "https://sts.windows.net/tenant/", "aud": "https://storage.azure.com"}
claims |= {"iat": issued, "nbf": issued, "exp": issued + 86400}
parts = [{"alg": "RS256", "typ": "JWT"}, claims, "Azurite does not check the signature"]
token = ".".join(base64.urlsafe_b64encode(json.dumps(part).encode()).decode().rstrip("=") for part in parts)


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        form = dict(parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        is_valid = self.path == "/tenant/oauth2/v2.0/token" and form.get("client_assertion") == pod_token
        body = json.dumps({"access_token": token, "expires_in": 3600} if is_valid else {"error": "invalid_client"})
        self.send_response(200 if is_valid else 401)
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body.encode())

    def log_message(self, *_):
        pass


context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(certificate, key)
server = ThreadingHTTPServer(("127.0.0.1", int(port)), Handler)
server.socket = context.wrap_socket(server.socket, server_side=True)
print(f"token {token}", flush=True)
server.serve_forever()
