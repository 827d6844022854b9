# Laid over compose.yaml, this keeps the chat's data in a bucket, so that every volume may be lost.
# docker compose -f compose.yaml -f compose.archive.yaml up
services:
  chat:
    environment:
      RAFTBASE_ARCHIVE: ${RAFTBASE_ARCHIVE:?set it to s3://BUCKET/PREFIX}
      AWS_ACCESS_KEY_ID:
      AWS_SECRET_ACCESS_KEY:
      AWS_REGION:
      AWS_ENDPOINT_URL:
