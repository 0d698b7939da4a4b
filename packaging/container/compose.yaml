# A name server that pulls its configuration and zones from git; docs/containers.md has the steps.
# The file .env sets NAME (as in fleet.servers), ADDRESS (on an interface of this machine), and optionally TZ.
x-common: &common
  image: localhost/geodns # or the image in your registry
  hostname: ${NAME:?set NAME in .env}
  environment:
    TZ: ${TZ:-UTC}
  restart: unless-stopped
  stop_grace_period: 2m # lets git finish a checkout, and the server save its state
  read_only: true
  cap_drop: [ALL]
  security_opt: [no-new-privileges]

services:
  # The server cannot change the checkout, and never sees the deploy key.
  geodns:
    <<: *common
    command: [serve, --listen, "0.0.0.0:53", --http, "0.0.0.0:8053"] # for IPv6, see docs/containers.md
    ports:
      - "${ADDRESS:?set ADDRESS in .env}:53:53/udp"
      - "${ADDRESS}:53:53/tcp"
      - "${ADDRESS}:7946:7946/udp" # between the servers of a fleet
      - "${ADDRESS}:7946:7946/tcp"
      - "${ADDRESS}:7947-7948:7947-7948/tcp" # for automatic takeover
      - "127.0.0.1:8053:8053/tcp" # metrics, and the status page if page-allow lists the gateway
    sysctls:
      net.ipv4.ip_unprivileged_port_start: "53"
      net.ipv4.ping_group_range: "65532 65532" # for ICMP probes
    volumes: # directories only: a file that is mounted alone goes stale when it is replaced
      - ./config:/etc/geodns:ro
      - ./ca:/usr/local/share/ca-certificates:ro
      - state:/var/lib/geodns
      - log:/var/log/geodns
      - control:/run/geodns

  pull:
    <<: *common
    command: [pull, --every, 1m]
    volumes:
      - ./config:/etc/geodns
      - ./git:/run/secrets/git:ro
      - ./ca:/usr/local/share/ca-certificates:ro
      - state:/var/lib/geodns:ro # the checks read downloaded geolocation data
      - control:/run/geodns:ro # enough to connect to the socket

volumes:
  state:
  log:
  control:
