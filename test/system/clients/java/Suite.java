// Tests jetcd, the Java client, against the given client URL. CERTIFICATES names a folder with ca.crt,
// client.crt and client.key. It exits with 1 at the first unexpected result.

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.SECONDS;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.Watch;
import io.etcd.jetcd.op.Cmp;
import io.etcd.jetcd.op.CmpTarget;
import io.etcd.jetcd.op.Op;
import io.etcd.jetcd.options.GetOption;
import io.etcd.jetcd.options.PutOption;
import io.etcd.jetcd.options.WatchOption;
import java.io.File;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.stream.IntStream;

public class Suite {
  static final int WRITES = 500;

  public static void main(String[] args) {
    try (Client client = connect(args[0], System.getenv("CERTIFICATES"))) {
      run(client);
    } catch (Exception failure) {
      failure.printStackTrace();
      System.exit(1);
    }
    System.out.println("ok");
    System.exit(0);
  }

  static Client connect(String url, String folder) throws Exception {
    var builder = Client.builder().endpoints(url);
    if (folder != null) {
      builder.authority("localhost").sslContext(tls -> tls
          .trustManager(new File(folder, "ca.crt"))
          .keyManager(new File(folder, "client.crt"), new File(folder, "client.key")));
    }
    return builder.build();
  }

  static void run(Client client) throws Exception {
    var kv = client.getKVClient();
    var large = bytes("x".repeat(1_400_000));
    long first = kv.put(bytes("java/large"), large).get(60, SECONDS).getHeader().getRevision();
    var read = kv.get(bytes("java/large")).get(60, SECONDS).getKvs().get(0).getValue();
    check(read.equals(large), "a large value has changed");

    var heard = new CountDownLatch(WRITES);
    client.getWatchClient().watch(
        bytes("java/many/"),
        WatchOption.builder().isPrefix(true).withRevision(first).build(),
        Watch.listener(response -> response.getEvents().forEach(event -> heard.countDown())));
    var writes = IntStream.range(0, WRITES).mapToObj(i -> kv.put(bytes("java/many/" + i), bytes("v")));
    CompletableFuture.allOf(writes.toArray(CompletableFuture[]::new)).get(60, SECONDS);
    check(heard.await(60, SECONDS), "the watch has missed writes");
    var listed = kv.get(bytes("java/many/"), GetOption.builder().isPrefix(true).build());
    check(listed.get(60, SECONDS).getKvs().size() == WRITES, "the list has missed writes");

    var leases = client.getLeaseClient();
    long lease = leases.grant(60).get(60, SECONDS).getID();
    var key = bytes("java/leased");
    var created = kv.txn()
        .If(new Cmp(key, Cmp.Op.EQUAL, CmpTarget.version(0)))
        .Then(Op.put(key, bytes("v"), PutOption.builder().withLeaseId(lease).build()))
        .commit();
    check(created.get(60, SECONDS).isSucceeded(), "a new key was not created");
    check(leases.keepAliveOnce(lease).get(60, SECONDS).getTTL() == 60, "the lease was not renewed");
    leases.revoke(lease).get(60, SECONDS);
    check(kv.get(key).get(60, SECONDS).getCount() == 0, "a key has outlived its lease");
  }

  static ByteSequence bytes(String text) {
    return ByteSequence.from(text, UTF_8);
  }

  static void check(boolean isSo, String surprise) {
    if (!isSo) throw new IllegalStateException(surprise);
  }
}
