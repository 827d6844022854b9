# RAFTBASE_SECRET=$(openssl rand -hex 32) docker compose up --scale chat=3
services:
  chat:
    image: raftbase/chat:dev
    pull_policy: never
    deploy: { replicas: 3 }
    environment:
      RAFTBASE_DISCOVER: chat
      RAFTBASE_SECRET: ${RAFTBASE_SECRET:?create one with openssl rand -hex 32}
    ports:
      - 127.0.0.1::3000
    volumes:
      - data:/app/data

volumes:
  data:
