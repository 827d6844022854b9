// Written by `make generate` from the settings of the command line and setting-types.ts: change those.

/** The settings of docs/configuration.md, except those that apply only to a standalone process. */
export interface MemberSettings {
  /**
   * Name of this member, unique in its cluster. Takes 1 to 253 letters, digits, dots, dashes, underscores; first a
   * letter or digit. Default: n1.
   */
  readonly name?: string | undefined
  /**
   * Directory of the log and snapshots of this member, and of no other. Takes a directory, or a path where one can
   * be created. Default: ./data/<name>.
   */
  readonly dataDir?: string | undefined
  /**
   * URLs to listen on for clients. Takes http://IP:PORT or https://IP:PORT, or a list of them; localhost stands
   * for 127.0.0.1; also unix://PATH, unixs://PATH. Default: http://127.0.0.1:2379.
   */
  readonly clientUrl?: string | readonly string[] | undefined
  /**
   * URLs to listen on for the other members. Takes http://IP:PORT or https://IP:PORT, or a list of them; localhost
   * stands for 127.0.0.1; also unix://PATH, unixs://PATH. Default: http://127.0.0.1:2380.
   */
  readonly peerUrl?: string | readonly string[] | undefined
  /**
   * Client URLs to tell others. Takes http://HOST:PORT or https://HOST:PORT with a name or an IP, or a list of
   * them. Default: clientUrl; needed when that means every address.
   */
  readonly advertiseClientUrl?: string | readonly string[] | undefined
  /**
   * Peer URLs to tell others: this member's entry in initialCluster. Takes http://HOST:PORT or https://HOST:PORT
   * with a name or an IP, or a list of them. Default: peerUrl; needed when that means every address.
   */
  readonly advertisePeerUrl?: string | readonly string[] | undefined
  /**
   * Address of the REST API; with TLS when there is a certFile or autoTls. Takes IP:PORT, or :PORT for every
   * address. Default: 127.0.0.1:8080.
   */
  readonly apiAddr?: number | string | undefined
  /**
   * URLs to serve probes and metrics on, always without TLS; apiAddr serves them as well. Takes http://IP:PORT, or
   * a list of them; localhost stands for 127.0.0.1. Default: none.
   */
  readonly listenMetricsUrls?: string | readonly string[] | undefined
  /**
   * REST API URLs to tell others. Takes http://HOST:PORT or https://HOST:PORT with a name or an IP, or a list of
   * them. Default: apiAddr; the host of the first advertised client URL when that means every address.
   */
  readonly advertiseApiUrl?: string | readonly string[] | undefined
  /**
   * Pages that may use the client URLs in a browser, beside those from the same address. Takes * for all, or
   * origins like https://HOST:PORT, or a list of them. Default: none.
   */
  readonly cors?: string | readonly string[] | undefined
  /**
   * Names under which the client URLs answer HTTP without TLS. Takes * for all, or host names or IP addresses, or
   * a list of them. Default: *.
   */
  readonly hostWhitelist?: string | readonly string[] | undefined
  /**
   * Members of a new cluster. Takes the peer URLs of each member under its name: { n1: 'http://HOST:PORT' }.
   * Default: this member alone.
   */
  readonly initialCluster?: string | Readonly<Record<string, string | readonly string[]>> | undefined
  /** Whether the cluster is being made or joined. Takes new or existing. Default: new. */
  readonly initialClusterState?: 'new' | 'existing' | undefined
  /**
   * Tells clusters apart: no two clusters share one. Takes 1 to 128 printable ASCII characters without spaces.
   * Default: raftbase.
   */
  readonly initialClusterToken?: string | undefined
  /** As etcd: with data, ignore name, the -initial settings and a changed peer URL. Default: false. */
  readonly trustDataDir?: boolean | undefined
  /** Most learners that clients of etcd may add. Takes 0 to 32. Default: 1. */
  readonly maxLearners?: number | string | undefined
  /** Refuse changes of the membership by clients of etcd while too few members are well. Default: true. */
  readonly strictReconfigCheck?: boolean | undefined
  /** Milliseconds between heartbeats of the leader. Takes 10 to 10000 (milliseconds). Default: 100. */
  readonly heartbeatInterval?: number | string | undefined
  /**
   * Milliseconds without a leader before an election; the same on every member. Takes 5 times heartbeatInterval to
   * 50000 (milliseconds). Default: 1000.
   */
  readonly electionTimeout?: number | string | undefined
  /**
   * Bytes of log after which a snapshot is taken; half the state if that is more. Takes 65536 to 68719476736
   * (bytes). Default: 67108864.
   */
  readonly snapshotLogBytes?: number | string | undefined
  /**
   * Most bytes of log that are held for an archiver that is behind; less if the disk is short of space. Takes 0 to
   * 68719476736 (bytes). Default: 268435456.
   */
  readonly archiveHoldBytes?: number | string | undefined
  /**
   * Bytes of state beyond which writes are refused; negative for no quota. Takes 0 (the default), negative (off),
   * or a number of bytes. Default: 2147483648; less under a memory limit.
   */
  readonly quotaBackendBytes?: number | string | undefined
  /**
   * Bytes of memory for the unread answers, queued requests and watchers of all clients. Takes 16777216 to
   * 68719476736 (bytes). Default: 1/16 of the memory limit, from 16 to 256 MiB.
   */
  readonly clientMemoryBytes?: number | string | undefined
  /** What autoCompactionRetention counts: time, or revisions. Takes periodic or revision. Default: periodic. */
  readonly autoCompactionMode?: 'periodic' | 'revision' | undefined
  /**
   * How much history is kept; what is older is removed and cannot be read any more. Takes 0; hours, or a duration
   * from 1s to 87600h (30m, 1h30m); with autoCompactionMode revision 1 to 1000000000000000 (revisions). Default:
   * 0: all of it.
   */
  readonly autoCompactionRetention?: number | string | undefined
  /** Largest request accepted from a client. Takes 1024 to 33554432 (bytes). Default: 1572864. */
  readonly maxRequestBytes?: number | string | undefined
  /**
   * How often watchers of etcd’s API hear how far the store is, if they asked to and nothing else came. Takes a
   * duration from 100ms to 24h. Default: 10m.
   */
  readonly watchProgressNotifyInterval?: string | undefined
  /** Most operations in a transaction. Takes 1 to 65536. Default: 128. */
  readonly maxTxnOps?: number | string | undefined
  /** Most keys that a writing transaction may examine. Takes 1000 to 1000000000000. Default: 1000000. */
  readonly maxTxnKeys?: number | string | undefined
  /** Most calls at once on a connection. Takes 1 to 4294967295. Default: 10000. */
  readonly maxConcurrentStreams?: number | string | undefined
  /**
   * Most connections of clients, on all ports together. Takes 16 to 10000000. Default: what file descriptors and
   * memory allow.
   */
  readonly maxClientConnections?: number | string | undefined
  /** Silence before a client is pinged. Takes 0 (off), or 100ms to 24h. Default: 2h. */
  readonly grpcKeepaliveInterval?: string | undefined
  /** Time to answer a ping. Takes 0 (off), or 100ms to 24h. Default: 20s. */
  readonly grpcKeepaliveTimeout?: string | undefined
  /** Log requests that take longer than this. Takes 0 (off), or a duration up to 24h. Default: 300ms. */
  readonly warningUnaryRequestDuration?: string | undefined
  /** Least time between a client’s pings. Takes 0 (off), or 100ms to 24h. Default: 0. */
  readonly grpcKeepaliveMinTime?: string | undefined
  /**
   * URLs for HTTP, leaving clientUrl only gRPC. Takes http://IP:PORT or https://IP:PORT, or a list of them;
   * localhost stands for 127.0.0.1; also unix://PATH, unixs://PATH. Default: none.
   */
  readonly listenClientHttpUrls?: string | readonly string[] | undefined
  /** Keep NOSPACE until it is disarmed. Default: false. */
  readonly stickyAlarms?: boolean | undefined
  /** How often members compare hashes of their states. Takes 0 (off), or 1s to 8760h. Default: 5m. */
  readonly corruptCheckTime?: string | undefined
  /** Also compare states right after this member has started. Default: false. */
  readonly initialCorruptCheck?: boolean | undefined
  /** Serve JSON under /v3. Default: true. */
  readonly enableGrpcGateway?: boolean | undefined
  /**
   * What speaks HTTP/2 at the client URLs: raftbase itself, or Node.js, which takes more processor time. Takes
   * node or own. Default: own.
   */
  readonly clientHttp2?: 'node' | 'own' | undefined
  /** Least severe lines to log. Takes debug, info, warn, error or fatal. Default: info. */
  readonly logLevel?: 'debug' | 'info' | 'warn' | 'error' | 'fatal' | undefined
  /**
   * Certificate of the client listeners with https and of the REST API. Takes a PEM file with a certificate, and
   * those of its issuers behind it. Default: none.
   */
  readonly certFile?: string | undefined
  /** Key of certFile. Takes a PEM file with the private key of the certificate. Default: none. */
  readonly keyFile?: string | undefined
  /**
   * Authorities of clients: given, each client has to show a certificate of theirs. Takes a PEM file with one
   * certificate or several. Default: none.
   */
  readonly trustedCaFile?: string | undefined
  /**
   * The kind of token that a login gives. Takes simple, or
   * jwt,sign-method=METHOD,priv-key=FILE[,pub-key=FILE][,ttl=5m]. Default: simple.
   */
  readonly authToken?: string | undefined
  /** Seconds that a simple token lasts without being used. Takes 1 to 315360000. Default: 300. */
  readonly authTokenTtl?: number | string | undefined
  /** Cost of new password hashes; each step doubles the time of a login. Takes 4 to 31. Default: 10. */
  readonly bcryptCost?: number | string | undefined
  /** Demand a certificate of each client; needs trustedCaFile, which alone does the same. Default: false. */
  readonly clientCertAuth?: boolean | undefined
  /**
   * Only clients whose certificate has one of these common names. Takes common names, or a list of them. Default:
   * any.
   */
  readonly clientCertAllowedCn?: string | readonly string[] | undefined
  /**
   * Only clients whose certificate is valid for one of these hosts. Takes host names or IP addresses, or a list of
   * them. Default: any.
   */
  readonly clientCertAllowedHostname?: string | readonly string[] | undefined
  /** Revoked certificates of clients. Takes a file with revocation lists, PEM or DER. Default: none. */
  readonly clientCrlFile?: string | undefined
  /**
   * Serve clients and the REST API with a certificate that signs itself, made in dataDir; clients are not checked.
   * Default: false.
   */
  readonly autoTls?: boolean | undefined
  /**
   * Certificate shown to the other members, on peer listeners with https and when connecting to them. Takes a PEM
   * file with a certificate, and those of its issuers behind it. Default: none.
   */
  readonly peerCertFile?: string | undefined
  /** Key of peerCertFile. Takes a PEM file with the private key of the certificate. Default: none. */
  readonly peerKeyFile?: string | undefined
  /**
   * Certificate shown when connecting to the other members, where it is another one. Takes a PEM file with a
   * certificate, and those of its issuers behind it. Default: peerCertFile.
   */
  readonly peerClientCertFile?: string | undefined
  /** Key of peerClientCertFile. Takes a PEM file with the private key of the certificate. Default: peerKeyFile. */
  readonly peerClientKeyFile?: string | undefined
  /**
   * Authorities of the members; needed with peerCertFile. Takes a PEM file with one certificate or several.
   * Default: none.
   */
  readonly peerTrustedCaFile?: string | undefined
  /** Demand a certificate of each member that connects; peerTrustedCaFile alone does the same. Default: false. */
  readonly peerClientCertAuth?: boolean | undefined
  /**
   * Only members whose certificate has one of these common names. Takes common names, or a list of them. Default:
   * any.
   */
  readonly peerCertAllowedCn?: string | readonly string[] | undefined
  /**
   * Only members whose certificate is valid for one of these hosts. Takes host names or IP addresses, or a list of
   * them. Default: any.
   */
  readonly peerCertAllowedHostname?: string | readonly string[] | undefined
  /** Revoked certificates of members. Takes a file with revocation lists, PEM or DER. Default: none. */
  readonly peerCrlFile?: string | undefined
  /** Let a member connect whose certificate is not valid for the host of its peer URL. Default: false. */
  readonly peerSkipClientSanVerification?: boolean | undefined
  /**
   * Encrypt between members with certificates that sign themselves, made in dataDir; who answers is not checked.
   * Default: false.
   */
  readonly peerAutoTls?: boolean | undefined
  /** Years for which autoTls and peerAutoTls make certificates. Takes 1 to 100 (years). Default: 1. */
  readonly selfSignedCertValidity?: number | string | undefined
  /** Oldest version of TLS to speak. Takes TLS1.2 or TLS1.3. Default: TLS1.2. */
  readonly tlsMinVersion?: 'TLS1.2' | 'TLS1.3' | undefined
  /** Newest version of TLS to speak. Takes TLS1.2 or TLS1.3. Default: the newest there is. */
  readonly tlsMaxVersion?: 'TLS1.2' | 'TLS1.3' | undefined
  /**
   * Cipher suites of TLS 1.2. Takes TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
   * TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,
   * TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
   * TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256, or a list of them. Default: those of Node.js.
   */
  readonly cipherSuites?: string | readonly string[] | undefined
}
