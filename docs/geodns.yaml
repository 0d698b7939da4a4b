# This file shows every key of geodns.yaml with its default. In your own file, set only the keys
# that you change. The server reads /etc/geodns/geodns.yaml, or the file that --config names.
#
# A relative path starts at the directory of the configuration file. An unknown key is an error.
# A key without a value keeps its default.

# The addresses on which geodns answers over UDP and TCP, each as "IPv4:port" or "[IPv6]:port". To
# use all addresses of the machine, list "0.0.0.0:53" and "[::]:53".
listen: ["127.0.0.1:5353", "[::1]:5353"]

# How many UDP sockets geodns opens for each listen address. 0 means one for each CPU.
workers: 0

# The directory with the zone files. It must exist. The file NAME.zone holds the zone NAME, unless
# the file's first $ORIGIN names another zone.
#
# Let only trusted people write zone files. Through $INCLUDE and symbolic links, a zone file can
# read anything that the server can read.
zones: zones

# Which files in the zones directory geodns serves. With suffix, geodns serves the files called
# NAME.zone. With detect, geodns also serves db.NAME, NAME and NAME.db, and searches subfolders. See
# zones.md.
zone-files: suffix

# How geodns notices a changed zone file. With auto, geodns uses file system events, or polls if
# events are not available. With poll, geodns looks at the files every few seconds. With off, geodns
# rereads the files only when you run geodns reload.
watch: auto

# Protects against truncated zone files. With 50%, geodns refuses an edit that removes more than
# half of a zone's records, until you run geodns reload --force. 0% turns the limit off.
#
# The limit also protects whole zones. With 50%, if more than half of the zones vanish at once from
# the zones directory or from a catalog, geodns keeps serving those zones.
shrink-limit: 50%

# What geodns does with a change that looks like a mistake. With warn, geodns serves the change and
# prints a warning. With refuse, geodns rejects the change until you force it. With strict, geodns
# rejects more kinds of change. See mistakes.md.
risky-changes: warn

# Settings for single zones, by zone name:
#   example.org: {file: db.example.org}
#   cluster.example: {serial: strict}
#   farm.example: {zonemd: make, updates: [{key: farm., names: ["*.web"], types: [A, AAAA]}]}
#   "*.shop.example": {updates: [{key: shops.}]}
# "*.shop.example" covers all zones below shop.example, and "*" covers all zones. If several entries
# have the same setting, the most specific entry wins.
#
# file: The path of the zone's file in the zones directory, such as reverse/db.192.0.2.
#
# serial: What geodns does if you edit the zone's file without raising the serial. With auto, geodns
# raises the serial itself. With strict, geodns refuses the file.
#
# updates: The TSIG keys that may change the zone with dynamic updates (RFC 2136). Each entry names
# one key, and what that key may change. See update.md.
#
# updates.key: The name of the TSIG key that may send dynamic updates.
#
# updates.names: The names that the TSIG key may update, relative to the zone. "@" is the apex, and
# "*.web" is everything below web. The default is all names.
#
# updates.types: The record types that the TSIG key may update, such as [A, AAAA]. By default, the
# key may update most types. At the apex, the default excludes SOA, NS, DNAME, DNSKEY, DS, CDS,
# CDNSKEY, CSYNC and ZONEMD. Elsewhere, the default includes NS and DNAME only if the key may also
# update all names below.
#
# updates.steering: If true, the TSIG key may also update steering records (_site, _node, _check,
# _map and _steer). The entry's lists of names and types still apply.
#
# drift: What geodns does if a dynamic update deletes or replaces a record that came from the zone
# file. With warn, geodns accepts the update and reports it. With refuse, geodns rejects the update.
# With ignore, geodns accepts the update silently.
#
# transfer.allow: The secondaries that may transfer this zone, in addition to the secondaries in the
# top-level transfer.allow. Both lists have the same format.
#
# transfer.notify: The secondaries that get a NOTIFY for this zone, in addition to the secondaries
# in the top-level transfer.notify. Both lists have the same format.
#
# query-allow: Makes the zone private: only clients in these networks get answers. See access.md.
#
# zonemd: With make, geodns adds a ZONEMD digest to the zone (RFC 8976).
#
# shared: If true, other zones may use this zone's sites, nodes, checks and maps. To use them, a
# _steer record names this zone in its with= tag.
#
# dnssec: With "dnssec: on", geodns signs the zone. See dnssec.md.
#
# dnssec.algorithm: The algorithm of the zone's first DNSSEC key. The default is ecdsap256sha256.
# Setting an algorithm also turns signing on.
zone: {}

# The database file in which geodns keeps zones, node health, drains and failover decisions across
# restarts. geodns creates the file and its directory. "" turns the store off. If geodns cannot
# create the default file, it warns and runs without a store.
#
# If you move the store, also move the files geodns.db.serials and geodns.db.answers beside it.
store: /var/lib/geodns/geodns.db

# How much zone history geodns keeps for incremental transfers (IXFR) and for the command
# "geodns zone history". geodns drops the oldest changes first. Write sizes in KiB, MiB or GiB.
journal:
  # The maximum size of one zone's history. A zone that is larger than this limit may keep as much
  # history as its own size.
  zone: 64MiB
  # The maximum size of the store, geodns's database file. At this size, geodns drops zone history.
  # If that frees too little, writes fail.
  total: 8GiB
  # How many changes geodns keeps at most for one zone.
  changes: 200000

# The Unix socket through which commands such as "geodns status" reach the server. "" turns the
# socket off.
control: /run/geodns/control.sock

# The HTTP address for metrics, health endpoints and the status page. "" turns it off.
http: 127.0.0.1:8053

# The host names under which you open the status page, such as [ns1.example.org]. geodns refuses to
# show the page under other names, to prevent DNS rebinding attacks. IP addresses and localhost
# always work. Metrics work under any name.
http-hosts: []

# The addresses and prefixes that may read the status page and its API, which reveal your nodes and
# steering. [] turns the page and its API off.
#
# Any client may read /metrics, /healthz, /routez and /readyz. Only the listed clients see why
# /readyz fails.
page-allow: [127.0.0.0/8, "::1"]

api:
  # The addresses on which geodns accepts remote commands such as drain and status, for example
  # "192.0.2.53:8443". To use an address other than loopback, also set tls.certificate. See
  # access.md.
  listen: []
  # The tokens that may send remote commands. "geodns api token NAME" prints a new token, and the
  # entry to add here. Add the token's rights to the entry (see access.md):
  #   deploy: {sha256: "9f86d0..", drain: [fra1, fra2], drain-for: 2h}
  #
  # sha256: The token's hash: the 64 hexadecimal digits that "geodns api token" prints.
  #
  # drain: The sites, nodes or addresses that the token may drain. ["*"] allows all.
  #
  # drain-for: The longest drain that the token may set, such as 2h. By default, there is no limit.
  #
  # failback: If true, the token may run "geodns failback".
  #
  # force: If true, the token may use --force, and cancel drains that it did not set.
  #
  # status: If true, the token may run "geodns status" and "geodns explain".
  #
  # from: The token works only from these networks, such as [10.0.0.0/8].
  tokens: {}

# The data with which geodns locates clients. See geo.md.
geo:
  # The geolocation database: an .mmdb file, or a list of up to 8, such as [city.mmdb, asn.mmdb].
  # The files must exist. If several files know an address, the earlier file wins. With "", geodns
  # uses its built-in data.
  database: ""
  # A file with the locations of your own prefixes, as CSV or an RFC 8805 geofeed. It overrides all
  # other sources.
  networks: ""
  # If true, geodns skips invalid lines in the geo.networks file, instead of refusing the whole
  # file.
  skip-bad: false
  # Up to 24 geofeeds, in which other operators publish the locations of their networks. Feeds
  # override geo.database, and later feeds override earlier feeds. An entry looks like this:
  #   {file: feed.csv, url: "https://example.net/geofeed.csv", within: [192.0.2.0/24]}
  #
  # file: The file from which geodns reads the feed.
  #
  # url: The URL from which "geodns geo update" downloads the feed.
  #
  # within: geodns accepts locations from this feed only for addresses within these prefixes.
  feeds: []
  # The file in which "geodns geo whois" saves the locations that it finds. It need not exist yet.
  whois: ""
  # Where "geodns geo update" downloads the database. Choose one source: geo.update.maxmind,
  # geo.update.db-ip or geo.update.url. If geo.database lists several files, write a list with one
  # source for each file, in the same order.
  update:
    # The MaxMind edition to download, such as GeoLite2-City.
    maxmind: ""
    # Your MaxMind account ID, for downloads from MaxMind.
    account: 0
    # A file with your MaxMind licence key.
    key-file: ""
    # The edition of DB-IP Lite to download: city, country or asn.
    db-ip: ""
    # The URL of an .mmdb, .mmdb.gz or .tar.gz file to download.
    url: ""
    # The URL of the download's SHA-256 checksum, if one is published.
    checksum-url: ""

# The TSIG keys (RFC 8945) that sign transfers and updates. Each entry has one of these forms:
#   {file: xfer.key}
#   {name: xfer., algorithm: hmac-sha256, secret-file: xfer.secret}
#   {name: xfer., algorithm: hmac-sha256, secret: "c2VjcmV0IHNlY3JldCBzZWNyZXQ="}
# After you change a key, run geodns reload.
#
# file: A key file from "geodns tsig keygen" or from BIND. It may hold several keys.
#
# name: The TSIG key's name, of at most 96 octets.
#
# algorithm: The TSIG key's algorithm, such as hmac-sha256.
#
# allow-md5: Set this to true if the key's algorithm is hmac-md5. Otherwise geodns refuses the key.
#
# secret: The TSIG key's secret, in base64. Use 32 random octets; the minimum is 8.
#
# secret-file: A file that contains only the TSIG key's secret, in base64.
keys: []

transfer:
  # The addresses, prefixes and TSIG keys ("key:xfer.") that may transfer zones. An ordinary query
  # that is signed with a listed key gets all of a name's records, without steering. Such a query
  # can also read the steering records.
  #
  # peer: The secondary's address, prefix or TSIG key ("key:NAME"), as in
  # {peer: 192.0.2.9, strip: true}.
  #
  # strip: If true, this secondary gets the zones without their steering records.
  allow: []
  # The secondaries that get a NOTIFY when a zone changes, each as "IP:port". The entry "ns" stands
  # for all servers in the zone's NS records, except the primary in its SOA.
  #
  # to: The secondary's "IP:port", as in {to: "192.0.2.9:53", key: xfer.}.
  #
  # key: The name of the TSIG key with which geodns signs the NOTIFY.
  notify: []
  # While this primary is unreachable, a secondary may move a failover policy's clients to another
  # site. The primary later accepts that decision if the secondary uses one of these TSIG keys, such
  # as [xfer.]. See replication.md.
  #
  # Give these keys only to your own name servers. Anyone with such a key can move the clients of
  # any failover policy.
  decisions: []
  # How many incoming transfers may run at once. One primary may use a quarter of this number.
  max: 16
  # The local addresses from which geodns sends transfer requests, SOA queries and NOTIFY, such as
  # [192.0.2.53, "2001:db8::53"]. If you list no address for IPv4 or for IPv6, geodns uses one of
  # its listen addresses for that family.
  source: []

# The zones that this server transfers from other servers:
#   - {zone: example.org, primaries: ["192.0.2.53:53"], key: xfer.}
#   - {zone: example.net, primaries: [{at: "192.0.2.54:853", tls: verify, tls-name: ns1.example.net}]}
#
# zone: The name of the zone to transfer.
#
# primaries: The servers from which geodns transfers the zone. Write each server as "IP:port", or as
# a mapping such as {at: "192.0.2.54:853", tls: verify}.
#
# primaries.at: The primary's address, as "IP:port".
#
# primaries.key: The TSIG key for this primary. It overrides secondary[].key.
#
# primaries.tls: Whether geodns uses TLS with this primary. It overrides secondary[].tls.
#
# primaries.tls-name: The name in this primary's certificate. It overrides secondary[].tls-name.
#
# key: The name of the TSIG key with which geodns signs its requests to the zone's primaries.
#
# tls: With on, geodns transfers the zone over TLS. With verify, geodns also checks the primary's
# certificate.
#
# tls-name: With "tls: verify", the primary's certificate must be valid for this name. The default
# is the primary's address.
secondary: []

# Catalog zones (RFC 9432).
catalog:
  # geodns creates a catalog zone with this name, which lists the zones in the zones directory. With
  # "", geodns creates no catalog.
  produce: ""
  # The catalog zones that this server follows. geodns transfers and serves each zone that a catalog
  # lists. An entry looks like this:
  #   {zone: catalog.example, primaries: ["192.0.2.53:53"], key: xfer.}
  consume: []

# DNSSEC signing, for zones with "dnssec: on".
dnssec:
  # The directory in which geodns keeps the private DNSSEC keys. Back it up. "" means the directory
  # "keys" beside the store.
  keys: ""
  # The resolver that geodns asks for DS records and for the addresses of name servers, as IP:PORT.
  # With "", geodns uses /etc/resolv.conf. With off, geodns makes no such look-ups.
  resolver: ""

# Commands, files and secrets for health checks. For security, you set them here and not in a zone.
# A _check record with use=app uses the entry called app:
#   app:   {command: [/usr/local/bin/check-app, "-w", "5"], env: {LANG: C}}
#   state: {file: app.state, unlisted: up}
#   db:    {user: geodns, password-file: db.password, database: app,
#           tls: verify, tls-name: db.example, networks: [10.0.0.0/8]}
#   web:   {ca-file: ca.pem, headers-file: web.headers, networks: [192.0.2.0/24]}
# geodns never logs passwords, headers or environment variables. See health.md.
#
# command: The program that a check with type=exec runs: an absolute path, followed by the
# arguments. geodns runs the program without a shell, and logs the first line that it prints.
#
# env: Environment variables for the check's command. geodns also sets PATH, LANG and variables that
# identify the node, such as GEODNS_ADDR.
#
# file: The file that a check with type=file reads. It need not exist yet.
#
# unlisted: Whether a check with type=file treats a node as up or down if the file does not list the
# node.
#
# user: The user as which a MySQL or PostgreSQL check logs in.
#
# database: The database to which a MySQL or PostgreSQL check connects.
#
# password: The password with which a MySQL or PostgreSQL check logs in. Omit it if the user has no
# password.
#
# password-file: A file that contains only the database password. Use it instead of
# checks.NAME.password.
#
# networks: geodns sends the check's password or secret headers only to nodes in these networks. A
# check with such secrets requires this key. If you set this key for a command, geodns runs the
# command only for nodes in these networks.
#
# tls: With on, a database check uses TLS. With verify, geodns also checks the database's
# certificate.
#
# tls-name: With "tls: verify", the database's certificate must be valid for this name. The default
# is the database's address.
#
# server-key: A copy of MySQL's public_key.pem, with which geodns encrypts the password. A login
# with caching_sha2_password needs either this file or "tls: verify".
#
# ca-file: A file with the CA certificates that geodns trusts when it probes nodes. For a database
# check, also set "tls: verify".
#
# headers: Secret headers that http and https checks send, such as {Authorization: "Bearer TOKEN"}.
#
# headers-file: A file with secret headers for http and https checks, one "Name: value" on each
# line.
checks: {}

# The private or local addresses and prefixes that geodns may probe, such as [10.0.0.0/8]. By
# default, geodns probes only public addresses in a zone's A and AAAA records, and never this
# machine. The limits on the probe rate (limits.md) do not apply to the listed addresses.
probe-allow: []

# The lines that a tcp check may send to the addresses in probe-allow. For example, a check with
# send=PING needs [PING] here.
probe-send: []

# The local addresses from which geodns sends its health probes. If you list no address for IPv4 or
# for IPv6, the operating system chooses the address for that family.
probe-source: []

# The resolver, as "IP:port", that geodns asks for the addresses of hosts. These hosts come from
# ALIAS records, the tags target= and cname=, and the entry "ns" in transfer.notify. With "", geodns
# uses the system's resolver.
probe-resolver: ""

# How long a starting server waits at most for its first probe results before it answers queries,
# from 0s to 1m. If transfer.decisions is set, a primary also waits this long at most for its
# secondaries' failover decisions.
start-wait: 3s

# Outside hosts that geodns probes to test its own connection. List 2 to 16 hosts in different
# networks, each as "IP:port" (DNS over UDP), "tcp://IP:port" or "icmp://IP".
#
# If all these hosts and all nodes at other sites stop responding, geodns assumes that its own
# uplink has failed. It then waits up to ten minutes before it marks those nodes down. See
# health.md.
anchors: []

# The data centre where this server runs, named as in your _site records. Omit this key if you use
# fleet.servers.
#
# When name servers vote on a node's health, all servers at one site share one vote. geodns also
# needs the site to tell local nodes from remote nodes when its uplink fails.
site: ""

# A fleet is a group of name servers that share their status, and vote on the health of nodes. See
# fleet.md.
fleet:
  # The IP:PORT on which this server talks to the other name servers over UDP and TCP, such as
  # "192.0.2.53:7946". "" means no fleet.
  listen: ""
  # The IP:PORT at which the other name servers reach this server. Set it if this server is behind
  # NAT, or if fleet.listen is a wildcard address.
  advertise: ""
  # The name servers that this server contacts to join the fleet, as IP:PORT or HOST:PORT. List all
  # servers of the fleet. The list may include this server.
  join: []
  # The file with the keys from "geodns fleet keygen", one on each line. geodns encrypts its
  # messages to other name servers with the first key, and accepts messages with any of the keys.
  key-file: ""
  # All your name servers, if they share this configuration file. An entry looks like this:
  #   {name: ns1, address: 192.0.2.53, site: fra, signer: true}
  # geodns then sets up zone transfers and voting between these servers, so you need not set
  # fleet.listen or fleet.join. Unless you set listen, each server listens on its entry's address.
  # You choose the primary with "geodns promote". See servers.md.
  #
  # name: The name server's name, made of letters, digits, hyphens and dots.
  #
  # address: The IP address at which the name server answers queries, with an optional port. The
  # default port is 53.
  #
  # site: The data centre where the name server runs, named as in your _site records.
  #
  # signer: If true, the name server gets the private DNSSEC keys.
  #
  # fleet: The IP:PORT at which the name server gets messages from the other servers. The default is
  # the server's address, with port 7946.
  servers: []
  # The etcd cluster for automatic takeover. If the primary is lost, another name server then
  # becomes the primary automatically. See servers.md.
  etcd:
    # The client URLs of etcd, such as "https://192.0.2.53:2379".
    servers: []
    # The prefix of the keys that geodns writes to etcd. Fleets that share an etcd need different
    # prefixes.
    prefix: /geodns/
    # The CA that issued the certificates of the etcd servers.
    ca-file: ""
    # The client certificate with which this server connects to etcd.
    cert-file: ""
    # The private key for fleet.etcd.cert-file.
    key-file: ""

log:
  # geodns logs the messages of this level and above: debug, info, warn or error.
  level: info
  # The log format: text or json. With auto, geodns writes text to a terminal, and JSON elsewhere.
  format: auto

limits:
  # Largest UDP answer that geodns sends, in octets. A value above 1232 turns the Don't Fragment
  # flag off, so large answers may be fragmented and lost. See limits.md.
  udp-payload: 1232
  # How many TCP connections may be open. At the limit, geodns closes the connection that has been
  # idle longest. If all connections are busy, geodns closes a connection of the client that has the
  # most. geodns never closes a zone transfer for this limit.
  tcp-clients: 1024
  # How many TCP connections one IPv4 address or IPv6 /64 may have open.
  tcp-per-client: 64
  # geodns closes a TCP connection that has been idle for this long, from 1s to 1h.
  tcp-idle: 10s
  # geodns closes a TCP connection after this many queries. 0 means no limit.
  tcp-queries: 0
  # How much memory all incoming transfers may use together. At the limit, further transfers wait.
  # One primary may use half of this memory.
  transfer-memory: 1GiB
  # The largest zone that geodns accepts by transfer. A record counts as about 100 octets plus its
  # data. Set this to at most half of limits.transfer-memory.
  transfer-zone: 512MiB
  # The largest zone that geodns loads from a file, including $INCLUDE and $GENERATE. A record
  # counts as about 100 octets plus its data. geodns also refuses a dynamic update that would make
  # the zone larger than this.
  zone-file: 1GiB
  # How many zones a catalog in catalog.consume may list. If a catalog lists more, geodns keeps
  # using the catalog's previous version.
  catalog-zones: 500000
  # How many dynamic updates one TSIG key may send each second, across all zones. Further updates
  # get SERVFAIL.
  updates-per-second: 20000
  # How many outgoing transfers may run at once. Further transfers wait for up to 5 seconds. geodns
  # reserves a quarter of this number for secondaries that have no transfer running.
  transfers-out: 256
  # A soft limit on geodns's memory. Near the limit, geodns collects garbage more often. With 0,
  # geodns uses the variable GOMEMLIMIT. Without that variable, the limit is 90% of the memory of
  # the cgroup or machine.
  memory: 0

# Response rate limiting for UDP. geodns truncates the responses over the limit, so that real
# clients retry over TCP. See floods.md.
rrl:
  # Whether geodns limits the rate of responses: on or off. With log-only, geodns only logs what it
  # would limit.
  mode: on
  # How many similar responses geodns sends each second to one client network (/24 or /56). Clients
  # that have proved their address with a cookie or TCP get up to five times as many.
  responses-per-second: 200
  # How many similar small responses (up to 300 octets) geodns sends each second to one client
  # network (/24 or /56).
  small-responses-per-second: 2000
  # The clients that geodns never rate-limits. Your list replaces the default, so include the
  # loopback addresses.
  exempt: [127.0.0.0/8, "::1"]

# DNS cookies (RFC 7873, RFC 9018).
cookies:
  # If true, geodns sends DNS cookies to the clients that support them.
  enabled: true
  # A file with one or two cookie secrets, each a line of 32 hexadecimal digits. Servers that share
  # an anycast address need the same secret. With "", geodns picks a random secret at each start.
  secret-file: ""

# The addresses of load balancers that send the PROXY protocol, version 1 or 2. geodns drops a
# request from these addresses if it has no PROXY header. See balancer.md.
proxy-allow: []

# The query log, in dnstap format. To enable it, set dnstap.file or dnstap.socket. See log.md.
dnstap:
  # The file to which geodns writes the query log, such as /var/log/geodns/dnstap. Rotated files get
  # the time as a suffix.
  file: ""
  # The maximum size of all query log files together, at least 8MiB. geodns deletes the oldest files
  # first.
  max-size: 1GiB
  # The dnstap collector that receives the log, as IP:PORT or the path of a Unix socket.
  socket: ""
  # With 1, geodns logs every response. With 100, it logs a random sample of one response in 100.
  sample: 1
  # How many leading bits of a client's IPv4 address or subnet geodns logs.
  mask-ipv4: 32
  # How many leading bits of a client's IPv6 address or subnet geodns logs.
  mask-ipv6: 128

# geodns can send a message when an incident starts, and another when it ends. See notifications.md.
notifications:
  # How long an incident must last before geodns reports it, from 1s to 1h. geodns also waits this
  # long before it reports the end of an incident.
  wait: 30s
  # Where geodns sends its messages. A receiver is a webhook or a command:
  #   {name: chat, url-file: chat.secret}
  #   {name: mail, command: [/usr/local/bin/mail-on-call]}
  #
  # name: A name that you choose for the receiver.
  #
  # url-file: A file with the URL of the webhook that geodns calls.
  #
  # command: The program that geodns runs for each message, followed by its arguments.
  receivers: []

tls:
  # The addresses on which geodns serves transfers, queries and updates over TLS 1.3 (RFC 9103, RFC
  # 7858), such as "192.0.2.53:853". A secondary must be in transfer.allow, and must offer the ALPN
  # protocol "dot". TLS connections count towards the TCP limits.
  listen: []
  # A PEM file with the server's certificate, followed by any intermediates. Run geodns reload after
  # each renewal. If the new certificate is unusable, geodns keeps the old certificate, and /readyz
  # reports the problem.
  certificate: ""
  # A PEM file with the unencrypted private key for tls.certificate.
  key: ""

xdp:
  # The network interfaces on which geodns receives UDP queries through AF_XDP. These queries bypass
  # the kernel and its firewall. See xdp.md.
  interfaces: []

# How the server identifies itself. Each value may have up to 255 octets. With "", the server does
# not reveal that value.
identity:
  # The text that geodns returns in the EDNS option NSID (RFC 5001).
  nsid: ""
  # The answer to CH TXT queries for version.bind and version.server.
  version: ""
  # The answer to CH TXT queries for id.server and hostname.bind (RFC 4892).
  id-server: ""
