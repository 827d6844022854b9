"""What a program in Python does with the package etcd3, against the client URL that is given. Ends with 1 at the first surprise.

CERTIFICATES names a folder with ca.crt, client.crt and client.key.
"""

import os
import sys
import threading

import etcd3

host, port = sys.argv[1].rsplit(":", 1)
folder = os.environ.get("CERTIFICATES")
files = {"ca_cert": "ca.crt", "cert_cert": "client.crt", "cert_key": "client.key"}
tls = {name: os.path.join(folder, file) for name, file in files.items()} if folder else {}
client = etcd3.client(host=host, port=int(port), timeout=10, **tls)

large = b"x" * 1_400_000
client.put("large", large)
assert client.get("large")[0] == large, "a large value has changed"

client.put("py/a", "1")
client.put("py/b", "2")
assert client.get("py/a")[0] == b"1"
assert [value for value, _ in client.get_prefix("py/")] == [b"1", b"2"]

assert client.replace("py/a", "1", "3"), "the value was as expected, and was not replaced"
assert not client.replace("py/a", "1", "4"), "the value was another one, and was replaced"
succeeded, _ = client.transaction(
    compare=[client.transactions.version("py/new") == 0],
    success=[client.transactions.put("py/new", "x")],
    failure=[],
)
assert succeeded, "a key that did not exist was not created"

heard = []
told = threading.Event()


def on_events(response):
    for event in response.events:
        heard.append((type(event).__name__, event.key))
        if len(heard) == 2:
            told.set()


watch = client.add_watch_prefix_callback("py/watched", on_events)
client.put("py/watched", "x")
client.delete("py/watched")
assert told.wait(10), f"a watch heard only of {heard}"
assert heard == [("PutEvent", b"py/watched"), ("DeleteEvent", b"py/watched")], heard
client.cancel_watch(watch)

lease = client.lease(60)
client.put("py/leased", "x", lease)
assert lease.granted_ttl == 60 and lease.keys == [b"py/leased"]
lease.revoke()
assert client.get("py/leased")[0] is None

with client.lock("py", ttl=20) as lock:
    assert lock.is_acquired()
    assert not client.lock("py", ttl=20).acquire(timeout=1), "two have one lock"

client.delete_prefix("py/")
assert not list(client.get_prefix("py/"))
client.close()
print("ok")
