"""The HTTP interface through which driver.ts makes a Python program write, and reads its cache."""

import json
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


def serve(write, cached):
    class Handler(BaseHTTPRequestHandler):
        def do_PUT(self):
            self.respond(lambda: write(self.path[1:]))

        def do_GET(self):
            self.respond(cached)

        def respond(self, call):
            try:
                status, body = 200, json.dumps(call())
            except Exception as error:
                status, body = 502, repr(error)
            self.send_response(status)
            self.end_headers()
            self.wfile.write(body.encode())

        def log_request(self, *_):
            pass

    ThreadingHTTPServer(("", 8000), Handler).serve_forever()
