# RAFTBASE_SECRET=$(openssl rand -hex 32) docker compose up --scale chat=3
services:
  chat:
    image: raftbase/chat:dev
    pull_policy: never
    deploy: { replicas: 3 }
    restart: unless-stopped
    stop_grace_period: 30s
    environment:
      RAFTBASE_DISCOVER: chat-instances
      RAFTBASE_SECRET: ${RAFTBASE_SECRET:?create one with openssl rand -hex 32}
    networks:
      default: { aliases: [chat-instances] }
    ports:
      - 127.0.0.1::3000
    volumes:
      - data:/app/data

volumes:
  data:
