# A file as an administrator keeps it: every key is there, and most are empty.
name: 'from-file'
data-dir: state
wal-dir:
snapshot-count: 10000
heartbeat-interval: 100
election-timeout: 1000
quota-backend-bytes: 8589934592
watch-progress-notify-interval: 5000000000
listen-peer-urls: http://127.0.0.1:2380
listen-client-urls: http://127.0.0.1:2379
initial-advertise-peer-urls: http://127.0.0.1:2380
advertise-client-urls: http://127.0.0.1:2379
cors:
discovery:
discovery-fallback: 'proxy'
initial-cluster:
initial-cluster-token: 'orders'
initial-cluster-state: 'new'
strict-reconfig-check: false
enable-pprof: true
proxy: 'off'
client-transport-security:
  cert-file:
  key-file:
  client-cert-auth: false
  auto-tls: false
peer-transport-security:
  client-cert-auth: false
  allowed-cn:
log-level: info
logger: zap
log-outputs: [stdout]
force-new-cluster: false
auto-compaction-mode: periodic
auto-compaction-retention: "1"
cipher-suites:
  - TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256
  - TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384
tls-min-version: 'TLS1.2'
enable-v2: true
