# Three members on this machine, from the sources beside this file:
#
#   docker compose up --wait                       builds the image; returns once all three are ready
#   curl -s localhost:8080/cluster/nodes | jq      one "leader", two "follower"; the same at :8081 and :8082
#   docker compose kill -s KILL n1                 a failover, if n1 leads; `docker compose start n1` brings it back
#   docker compose down -v                         stops them and deletes their data
#
# Ports are published on loopback only, because authentication is off. There is no restart policy on purpose: a killed
# member stays down until you start it again, so that you can watch the failover. To change the host ports, set
# RAFTBASE_API_PORT_1 … 3 and RAFTBASE_CLIENT_PORT_1 … 3.

name: raftbase

x-member: &member
  # Compose tries to pull an image that has a name. Without one, it builds the image and asks no registry.
  image: ${RAFTBASE_MEMBER_IMAGE:-}
  build:
    context: .
    dockerfile: member/Dockerfile
  # PID 1 ignores SIGTERM until it has installed a handler, which takes a member a few hundred milliseconds.
  init: true
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  stop_grace_period: 20s
  healthcheck:
    interval: 1s
    timeout: 3s
    start_period: 30s
    retries: 5

x-environment: &environment
  RAFTBASE_CLIENT_URL: http://0.0.0.0:2379
  RAFTBASE_PEER_URL: http://0.0.0.0:2380
  RAFTBASE_API_ADDR: ":8080"
  RAFTBASE_INITIAL_CLUSTER: n1=http://n1:2380,n2=http://n2:2380,n3=http://n3:2380
  RAFTBASE_INITIAL_CLUSTER_TOKEN: raftbase-compose

services:
  n1:
    <<: *member
    hostname: n1
    environment: *environment
    command:
      - -name=n1
      - -advertise-client-url=http://n1:2379
      - -advertise-peer-url=http://n1:2380
    ports:
      - "127.0.0.1:${RAFTBASE_API_PORT_1:-8080}:8080"
      - "127.0.0.1:${RAFTBASE_CLIENT_PORT_1:-2379}:2379"
    volumes: ["n1:/data"]

  n2:
    <<: *member
    hostname: n2
    environment: *environment
    command:
      - -name=n2
      - -advertise-client-url=http://n2:2379
      - -advertise-peer-url=http://n2:2380
    ports:
      - "127.0.0.1:${RAFTBASE_API_PORT_2:-8081}:8080"
      - "127.0.0.1:${RAFTBASE_CLIENT_PORT_2:-2381}:2379"
    volumes: ["n2:/data"]

  n3:
    <<: *member
    hostname: n3
    environment: *environment
    command:
      - -name=n3
      - -advertise-client-url=http://n3:2379
      - -advertise-peer-url=http://n3:2380
    ports:
      - "127.0.0.1:${RAFTBASE_API_PORT_3:-8082}:8080"
      - "127.0.0.1:${RAFTBASE_CLIENT_PORT_3:-2383}:2379"
    volumes: ["n3:/data"]

volumes:
  n1:
  n2:
  n3:
