# Three nodes on one machine. The directories db1, db2 and db3 beside this file hold each node's TLS files and the
# password (deploy/README.md has the commands), and must be readable by user 10001.
name: typed-raft

x-settings: &settings
  TYPED_RAFT_CLUSTER: db1:7001,db2:7001,db3:7001
  TYPED_RAFT_AUTO_REPLACE: "true"
  TYPED_RAFT_TLS: /tls
  TYPED_RAFT_PASSWORD_FILE: /tls/password
  TYPED_RAFT_METRICS: 0.0.0.0:9101
  TYPED_RAFT_MEMORY: "300"  # the limit for data, in MB; mem_limit must be 2.5 times this, plus 100 MB

x-node: &node
  build: {context: .., dockerfile: deploy/Dockerfile}
  mem_limit: 1g
  restart: unless-stopped
  healthcheck:
    test: [CMD, typed-raft-ready]
    interval: 10s
    start_period: 60s

services:
  db1:
    <<: *node
    environment:
      <<: *settings
      TYPED_RAFT_ADDRESS: db1:7001
    volumes: ["data1:/data", "./db1:/tls:ro"]
  db2:
    <<: *node
    environment:
      <<: *settings
      TYPED_RAFT_ADDRESS: db2:7001
    volumes: ["data2:/data", "./db2:/tls:ro"]
  db3:
    <<: *node
    environment:
      <<: *settings
      TYPED_RAFT_ADDRESS: db3:7001
    volumes: ["data3:/data", "./db3:/tls:ro"]

volumes:
  data1:
  data2:
  data3:
