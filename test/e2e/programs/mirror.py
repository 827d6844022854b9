"""A program written for etcd. It connects once, repeats no write, and caches its keys with a watch."""

import threading
import time

from serving import serve

from urllib.parse import urlsplit
import etcd3

url = urlsplit(open("/etcd/endpoints").read().split(",")[0])
client = etcd3.client(
    host=url.hostname, port=url.port, timeout=10,
    ca_cert="/etcd/ca.crt", cert_cert="/etcd/tls.crt", cert_key="/etcd/tls.key")

PREFIX = "/python/"
cache = set()


def follow():
    """Resumes an interrupted watch, and lists again only when its revision has been compacted."""
    global cache
    revision = None
    while True:
        try:
            if revision is None:
                listed = client.get_prefix_response(PREFIX)
                cache, revision = {pair.key for pair in listed.kvs}, listed.header.revision
            events, _ = client.watch_prefix(PREFIX, start_revision=revision + 1)
            for event in events:
                cache.add(event.key)
                revision = event.mod_revision
        except etcd3.exceptions.RevisionCompactedError:
            print("the revision is compacted", flush=True)
            revision = None
        except Exception as error:
            print("the watch ended:", repr(error), flush=True)
        time.sleep(0.5)


threading.Thread(target=follow, daemon=True).start()
serve(
    write=lambda name: client.put(PREFIX + name, "").header.revision,
    cached=lambda: [key.decode().removeprefix(PREFIX) for key in list(cache)],
)
