# `docker compose up` builds and starts one broker: see docs/operations/containers.md.
name: strandline

include:
  - packaging/compose/compose.yaml
