# This file shows every key of geodns.yaml with its default. In your own file, set only the keys
# that you change. The server reads /etc/geodns/geodns.yaml, or the file that --config names.
#
# A relative path starts at the directory of the configuration file. An unknown key is an error.
# A file that holds a secret may be sealed with "geodns seal", except fleet.key-file. See secrets.md.
# A key without a value keeps its default.

# geodns answers over UDP and TCP on these addresses, each written as "IPv4:port" or "[IPv6]:port".
# You can omit port 53 here, and in the address of any other name server or resolver.
# To use all addresses of the machine, list "0.0.0.0:53" and "[::]:53".
listen: ["127.0.0.1:5353", "[::1]:5353"]

# geodns opens this many UDP sockets for each listen address. 0 means one for each CPU.
workers: 0

# This directory holds the zone files. It must exist. The file NAME.zone holds the zone NAME, unless
# the file's first $ORIGIN names another zone.
#
# Let only trusted people write zone files. Through $INCLUDE and symbolic links, a zone file can
# read anything that the server can read.
zones: zones

# With "suffix", geodns loads files such as example.org.zone from the zones directory. With "detect",
# geodns also loads files such as db.example.org, example.org.db and example.org, and searches
# subfolders. See zones.md.
zone-files: suffix

# This key sets how geodns notices a changed zone file. With "auto", geodns uses file system events,
# or polls if events are not available. With "poll", geodns looks at the files every few seconds. With
# "off", geodns rereads the files only when you run geodns reload.
watch: auto

# This limit protects against truncated zone files. With 50%, geodns refuses an edit that removes
# more than half of a zone's records, until you run geodns zone reload ZONE --force. 0% turns the limit off.
#
# The limit also protects against deleting many zones by mistake. With 50%, geodns refuses to remove
# more than half of the zones in the zones directory or in a catalog at once. geodns keeps serving
# the zones until you run geodns reload --force.
shrink-limit: 50%

# Some zone changes look like mistakes, such as adding an MX host without an address. With "strict",
# geodns refuses such a change until you confirm it; see mistakes.md. With "warn", geodns serves it with a warning.
#
# Even with "warn", geodns refuses a zone file that has lost too many records (see shrink-limit), a change
# that opens or closes a private zone, and the errors in a commit that "geodns pull" has brought.
risky-changes: strict

# This key holds the settings of individual zones, by zone name:
#   zone:
#     # Load this zone from the file db.example.org.
#     example.org: {file: db.example.org}
#     # Refuse an edited zone file unless its serial was raised.
#     cluster.example: {serial: strict}
#     # Let the TSIG key "farm." send dynamic updates for addresses below web.farm.example.
#     farm.example: {updates: [{key: farm., names: ["*.web"], types: [A, AAAA]}]}
#     # Let the TSIG key "shops." send dynamic updates to all zones below shop.example.
#     "*.shop.example": {updates: [{key: shops.}]}
# An entry named "*.shop.example" applies to all zones below shop.example, and "*" to all zones. If
# matching entries disagree about a setting, the most specific entry wins.
#
# file: geodns loads the zone from this path in the zones directory, such as reverse/db.192.0.2.
#
# serial: Choose what happens if you edit the zone's file without raising the serial. With "auto",
# geodns raises the serial itself. With "strict", geodns refuses the file.
#
# updates: These TSIG keys may change the zone with dynamic updates (RFC 2136). Each entry gives one
# TSIG key, and the names and types that it may change. The list replaces that of a wildcard entry, but
# keeps the wildcard's grants for ACME challenges unless it is empty. See update.md.
#
# updates.key: Give the name of a TSIG key, such as "farm.". geodns accepts dynamic updates that are
# signed with that key.
#
# updates.names: The TSIG key may update these names, which are relative to the zone. "@" is the
# apex, and "*.web" is everything below web. The default is all names, and an empty list
# allows none.
#
# updates.types: The TSIG key may update these record types, such as [A, AAAA]. If you omit this
# list, the key may update all types, with these restrictions:
# - At the apex, the key may not update SOA, NS, DNAME, DNSKEY, DS, CDS, CDNSKEY, CSYNC or ZONEMD.
# - To update the NS or DNAME records of a subdomain such as web, the key must also be allowed to
# update all names below web. For example, write names: [web, "*.web"].
#
# updates.steering: If true, the TSIG key may also update steering records (_site, _node, _check,
# _map and _steer). The entry's "names" and "types" lists still apply.
#
# updates.acme: If true, the TSIG key may update only the TXT records of ACME challenges, for all
# hosts, with dns-01 or dns-account-01. With names: ["*.web"], that covers only web and the hosts below it.
# It also works in a delegated zone named _acme-challenge.DOMAIN. False or no value sets no limit, and
# does not turn the entry off.
#
# drift: Choose what happens if a dynamic update deletes or replaces a record that came from the
# zone file. With "warn", geodns accepts the update and reports it. With "refuse", geodns rejects the
# update, unless the key's grant lists that exact name. With "ignore", geodns accepts the update silently.
#
# transfer.allow: These secondaries may transfer this zone, in addition to the secondaries in the
# top-level transfer.allow. Both lists have the same format.
#
# transfer.notify: These secondaries get a NOTIFY for this zone, in addition to the secondaries in
# the top-level transfer.notify. Both lists have the same format.
#
# query-allow: This list makes the zone and the zones below it private: only clients in these networks
# get answers. Peers of the top-level transfer, or of a wider entry, get the zone only if they may query
# it. So a hidden primary lists its secondaries beside this key. See access.md.
#
# watch-delegation: geodns compares the parent's records with the zone, and reports faults. With
# "false", geodns does not, and forgets that the zone was delegated. See delegation.md.
#
# critical: With "false", the zone's own faults, such as a broken application or an expired domain,
# are warnings at most. Faults of nodes and name servers stay critical. See incidents.md.
#
# alias: Which addresses a secondary that does not run geodns gets for an ALIAS to a steered name.
# With "auto", the default, it gets only the addresses in service if the zone notifies it. With
# "in-service", that applies to every zone. With "inherit", it gets all addresses. See alias.md.
#
# zonemd: With "make", geodns adds a ZONEMD digest to the zone (RFC 8976).
#
# shared: A steering policy in another zone can use this zone's sites, nodes, checks and maps, with
# a tag such as with=infra.example. Policies in your own zone files may always do so. For policies
# that arrive by zone transfer or dynamic update, geodns restricts with= (see steering.md). To let
# every policy use this zone, write "shared: true". Share a zone only if its definitions are not
# secret, because answers can reveal them.
#
# dnssec: With "dnssec: on", geodns signs the zone. See dnssec.md.
#
# dnssec.algorithm: geodns creates the zone's first DNSSEC key with this algorithm. The default is
# ecdsap256sha256. Setting an algorithm also turns signing on. To change the algorithm later, use
# "geodns dnssec roll --algorithm".
zone: {}

# The store is the file that keeps geodns's state across restarts: zones, node health,
# failovers and "geodns drain" commands. geodns creates the file and its directory. While
# another process has the file open, geodns waits, and answers no queries.
#
# With "", geodns runs without a store: it keeps its state in memory, where a restart loses it. That
# takes memory for a second copy of each zone. Zones then have no history, and dynamic updates,
# signing and fleet.servers are refused. If geodns cannot create the file at the default path, it
# warns and keeps its state in memory too.
#
# If you move the store, also move what lies beside it: the directories "keys" and "exported", and everything
# whose name begins with the store's name, such as geodns.db.serials and geodns.db.history.
store: /var/lib/geodns/geodns.db

# These settings limit the zone history that geodns keeps for incremental transfers (IXFR) and for
# the command "geodns zone history". geodns drops the oldest changes first. Write sizes in KiB, MiB
# or GiB.
journal:
  # The history of one zone is limited to this size or to the zone's own size, whichever is larger.
  # For example, with 64MiB, a small zone may keep 64MiB of history, and a 100MiB zone may keep 100MiB.
  zone: 64MiB
  # This is the maximum size of the whole store. When the file is full,
  # geodns drops zone history. If that frees too little space, writes to the file fail.
  total: 8GiB
  # geodns keeps at most this many changes for one zone.
  changes: 200000

# Commands such as "geodns status" reach the server through this Unix socket. "" turns the socket
# off.
control: /run/geodns/control.sock

# geodns serves metrics, health endpoints and the status page on this HTTP address. "" turns HTTP
# off.
http: 127.0.0.1:8053

# List the host names under which you open the status page, such as [ns1.example.org]. geodns
# refuses to show the page under other names, to prevent DNS rebinding attacks. IP addresses and
# localhost always work. Metrics work under any name.
http-hosts: []

# These addresses and prefixes may read the status page and its API. The page and the API reveal
# your nodes and steering rules. An empty list, [], turns the page and the API off.
#
# Any client may read /metrics, /healthz, /routez and /readyz. If /readyz fails, geodns shows the
# reason only to the addresses in page-allow.
page-allow: [127.0.0.0/8, "::1"]

api:
  # geodns accepts remote commands (for example "geodns status") on these addresses, such as
  # "0.0.0.0:8443". To use an address other than loopback, also set tls.certificate. See
  # access.md.
  listen: []
  # These tokens may send remote commands. "geodns api token NAME" prints a new token, and the entry
  # to add here. Add the token's rights to the entry (see access.md). In this example, the token
  # "deploy" may drain the nodes fra1 and fra2:
  #   deploy: {sha256: "9f86d0..", drain: [fra1, fra2], drain-for: 2h}
  #
  # sha256: This is the token's hash: the 64 hexadecimal digits that "geodns api token" prints.
  #
  # drain: The token may drain these sites, nodes or addresses, so that they get no new clients.
  # ["*"] allows all.
  #
  # drain-for: The token may drain a site or node for at most this long, such as 2h. By default,
  # there is no limit.
  #
  # failback: If true, the token may run "geodns failback".
  #
  # force: If true, the token may run "geodns drain" and "geodns failback" with --force, which
  # overrides their safety checks. The token may also cancel drains that others have set.
  #
  # status: If true, the token may run "geodns status", "geodns history" and "geodns explain".
  #
  # from: The token works only from these networks, such as [10.0.0.0/8].
  tokens: {}

# geodns looks up the location of each client in these data sources. See geo.md.
geo:
  # The geolocation database is an .mmdb file, or a list of up to 8 files, such as
  # [city.mmdb, asn.mmdb]. A file must exist, unless geo.update downloads it. If several files
  # locate the same address, the earlier file wins. With "", geodns uses its built-in data. It also
  # uses that data below a database that knows only countries.
  database: ""
  # This file gives the locations of your own prefixes, as CSV or an RFC 8805 geofeed. It overrides
  # all other sources.
  networks: ""
  # If true, geodns skips invalid lines in the geo.networks file, instead of refusing the whole
  # file.
  skip-bad: false
  # List up to 24 geofeeds, in which other operators publish the locations of their networks. Feeds
  # override geo.database. If feeds disagree, the last one in the list wins. An entry looks like
  # this:
  #   {file: feed.csv, url: "https://example.net/geofeed.csv", within: [192.0.2.0/24]}
  #
  # file: geodns reads the feed from this file.
  #
  # url: "geodns geo update" downloads the feed from this URL.
  #
  # within: geodns accepts locations from this feed only for addresses within these prefixes.
  feeds: []
  # Give the path of a file for the command "geodns geo whois". The command looks up the locations
  # of client addresses at the Internet registries, and saves the locations in that file. The server
  # uses the saved locations. The file need not exist yet.
  whois: ""
  # "geodns geo update" downloads the geolocation database from the source that you set here. Choose
  # one source: geo.update.maxmind, geo.update.db-ip or geo.update.url. If geo.database lists
  # several files, write geo.update as a list, with one source for each file, in the same order.
  # A server that pulls from git runs the command by itself, once a day.
  update:
    # geodns downloads this MaxMind edition, such as GeoLite2-City.
    maxmind: ""
    # Downloads from MaxMind need your MaxMind account ID.
    account: 0
    # This file holds your MaxMind licence key.
    key-file: ""
    # geodns downloads this edition of DB-IP Lite: city, country or asn.
    db-ip: ""
    # geodns downloads an .mmdb, .mmdb.gz or .tar.gz file from this URL.
    url: ""
    # If the download has a SHA-256 checksum, give the checksum's URL here.
    checksum-url: ""
    # If true, nothing is downloaded, not even geofeeds. Set this before you go back to a previous
    # file.
    paused: false

# These TSIG keys (RFC 8945) sign transfers and updates. Each entry has one of these forms:
#   {file: xfer.key}
#   {name: xfer., algorithm: hmac-sha256, secret-file: xfer.secret}
#   {name: xfer., algorithm: hmac-sha256, secret: "c2VjcmV0IHNlY3JldCBzZWNyZXQ="}
# A changed key takes effect at the next pull or reload.
#
# file: geodns reads TSIG keys from this file, which comes from "geodns tsig keygen" or from BIND.
# It may hold several keys.
#
# name: The TSIG key's name may have at most 96 octets.
#
# algorithm: The TSIG key uses this algorithm, such as hmac-sha256.
#
# allow-md5: geodns accepts a key with the weak algorithm hmac-md5 only if you set this to true.
#
# secret: This is the TSIG key's secret, in base64. Use 32 random octets; the minimum is 8.
#
# secret-file: This file contains only the TSIG key's secret, in base64.
keys: []

transfer:
  # These addresses, prefixes and TSIG keys ("key:xfer.") may transfer zones. They get a private zone
  # only if they may query it, or if its entry lists them too. See access.md.
  #
  # A TSIG key in this list can also sign ordinary queries, as in "dig -k xfer.key". geodns answers
  # a signed query with all records of the name and type, regardless of health checks and client
  # location. A signed query can read the steering records (such as _node and _steer), which are
  # hidden from other clients.
  #
  # peer: To set an option for one secondary, write its entry as a mapping, such as
  # {peer: 192.0.2.9, strip: true}. In peer, give the secondary's address, prefix or TSIG key
  # ("key:NAME").
  #
  # strip: Without this option, a transfer includes the steering records only if the secondary asks
  # for them, as geodns does. If true, this secondary never gets them. If false, it always gets them,
  # and other software then shows them to anyone who may query it.
  allow: []
  # These secondaries get a NOTIFY when a zone changes. Write each secondary as "IP:port". To sign
  # the NOTIFY with a TSIG key, write a mapping instead, such as {to: "192.0.2.9:53", key: xfer.}.
  # The entry "ns" stands for all servers in the zone's NS records, except the primary in its SOA.
  #
  # to: Give the secondary's "IP:port", as in {to: "192.0.2.9:53", key: xfer.}.
  #
  # key: Give the name of a TSIG key, such as "xfer.". geodns signs each NOTIFY to this secondary
  # with that key.
  notify: []
  # While the primary is unreachable, the secondaries can fail over: they move clients from a failed
  # site to another site. When the primary is back, the secondaries report their failovers to it. If
  # a report is signed with a TSIG key in this list, the primary also sends clients to the new site.
  # Otherwise the primary rejects the report, and may send the clients back to the old site.
  #
  # On the primary, list the names of the secondaries' TSIG keys, as in "decisions: [xfer.example.]".
  # Servers in fleet.servers need no entry. For the other settings that you need, see unlisted.md.
  #
  # Give the TSIG keys in transfer.decisions only to your own name servers. Anyone with such a key
  # can trigger a failover in any zone.
  decisions: []
  # At most this many incoming transfers run at once. One primary may use a quarter of this limit.
  # For example, if the limit is 16, at most 4 transfers come from the same primary at once.
  max: 16
  # geodns sends transfer requests, SOA queries and NOTIFY from these local addresses, such as
  # [192.0.2.53, "2001:db8::53"]. If you list no IPv4 address, geodns sends from one of its IPv4
  # listen addresses. IPv6 works the same way.
  source: []

# This server is a secondary for the zones that you list here:
#   - {zone: example.org, primaries: ["192.0.2.53:53"], key: xfer.}
#   - {zone: example.net, primaries: [{at: "192.0.2.54:853", tls: verify, tls-name: ns1.example.net}]}
#
# zone: geodns transfers the zone with this name.
#
# primaries: geodns transfers the zone from these servers (masters). Write each server as "IP:port", or as a
# mapping such as {at: "192.0.2.54:853", tls: verify}.
#
# primaries.at: Give the primary's address as "IP:port". The default port is 53, or 853 with TLS.
#
# primaries.key: For this primary, geodns uses this TSIG key instead of secondary[].key.
#
# primaries.tls: With "on", geodns uses TLS with this primary. With "verify", geodns also checks the
# certificate. This setting overrides secondary[].tls.
#
# primaries.tls-name: With "tls: verify", this primary's certificate must be valid for this name.
# This setting overrides secondary[].tls-name.
#
# key: Give the name of a TSIG key, such as "xfer.". geodns uses that key to sign its requests to
# the zone's primaries.
#
# tls: With "on", geodns transfers the zone over TLS. With "verify", geodns also checks the primary's
# certificate.
#
# tls-name: With "tls: verify", the primary's certificate must be valid for this name. The default
# is the primary's address.
secondary: []

# geodns can produce and consume catalog zones (RFC 9432).
catalog:
  # Give a name for the catalog zone, such as catalog.example. geodns creates the catalog, and lists
  # in it the zones from the zones directory. With "", geodns creates no catalog.
  produce: ""
  # This server follows these catalog zones. geodns transfers and serves each zone that a catalog
  # lists. An entry looks like this:
  #   {zone: catalog.example, primaries: ["192.0.2.53:53"], key: xfer.}
  consume: []

# These settings apply to the zones that geodns signs ("dnssec: on").
dnssec:
  # geodns keeps the private DNSSEC keys in this directory. By default, geodns uses the directory
  # "keys" beside the store. Include the directory in your backups.
  keys: ""
  # geodns asks this resolver (IP:PORT) for the DS records and the name servers of each zone that it
  # signs. geodns uses the answers to verify that it signs with the right DNSSEC keys. It also finds
  # the parent of every public zone this way. With "", geodns uses the resolvers in /etc/resolv.conf.
  # With "off", geodns asks no resolver, and watches no delegation.
  resolver: ""

# Set the commands, files and secrets for health checks here. For security, you cannot write them in
# a zone. Give each entry a name of your choice. A _check record in the zone refers to the entry by
# that name, as in use=app. This example has four entries:
#   checks:
#     # Run a program.
#     app: {command: [/usr/local/bin/check-app, "-w", "5"], env: {LANG: C}}
#     # Read the nodes' health from a file. A node that is not in the file counts as up.
#     maintenance: {file: app.state, unlisted: up}
#     # Log in to a database.
#     db: {user: geodns, password-file: db.password, database: app,
#          tls: verify, tls-name: db.example, networks: [10.0.0.0/8]}
#     # Trust your own CA, and send secret HTTP headers.
#     web: {ca-file: ca.pem, headers-file: web.headers, networks: [192.0.2.0/24]}
# geodns never logs passwords, headers or environment variables. See health.md.
#
# command: A check with type=exec runs this program. Give an absolute path, followed by the
# arguments. geodns runs the program without a shell, and logs the first line that it prints.
#
# env: The check's command gets these environment variables. geodns also sets PATH, LANG and
# variables that identify the node, such as GEODNS_ADDR.
#
# file: A check with type=file reads each node's state, such as up or down, from this file. You may
# create the file later.
#
# unlisted: A check with type=file reads each node's state from a file. By default, a node that the
# file does not list is up. To make such a node down, write "unlisted: down".
#
# user: A MySQL or PostgreSQL check logs in as this user.
#
# database: A MySQL or PostgreSQL check connects to this database.
#
# password: A MySQL or PostgreSQL check logs in to the database account in checks.NAME.user with
# this password. Omit this key if that account has no password.
#
# password-file: This file contains only the database password. Use it instead of
# checks.NAME.password.
#
# networks: geodns sends the check's password or secret headers only to nodes in these networks. You
# must list networks if the check has such secrets. If the check runs a command, geodns runs it only
# for nodes in these networks.
#
# tls: With "on", a database check uses TLS. With "verify", geodns also checks the database's
# certificate.
#
# tls-name: With "tls: verify", the database's certificate must be valid for this name. The default
# is the database's address.
#
# server-key: If the MySQL user logs in with caching_sha2_password, set either server-key or
# "tls: verify". For server-key, give the path to a copy of the MySQL server's public_key.pem.
# geodns encrypts the password with that public key.
#
# ca-file: When geodns probes nodes, it trusts the CA certificates in this file. For a database
# check, also set "tls: verify".
#
# headers: Checks of type http and https send these secret headers, such as
# {Authorization: "Bearer TOKEN"}.
#
# headers-file: This file holds secret headers for http and https checks, one "Name: value" on each
# line.
checks: {}

# The nodes in your own zone files need no entry here, even if they are private. You can list whole
# networks, as in "probe-allow: [10.0.0.0/8]".
#
# A listed address counts as down even if it has never passed a probe.
#
# Private addresses, this machine's own and those in probe= tags need an entry if someone else can
# choose them, such as a primary outside the fleet or an update key (health.md).
#
# The limits on the probe rate (limits.md) do not apply to the listed addresses.
probe-allow: []

# A tcp check can send a text to a node, as in send=PING. If the node is internal or in probe-allow,
# you must list that text here, as in [PING]. This rule stops zone authors from sending other
# commands to your internal services.
probe-send: []

# geodns sends its health probes from these local addresses. If you list no IPv4 address, the
# operating system chooses one. IPv6 works the same way.
probe-source: []

# geodns uses this resolver ("IP:port") to look up host names, such as the target of an ALIAS
# record. With "", geodns uses the system's resolver.
#
# The same resolver looks up the hosts that you steer clients to, such as a CDN (target= in a _node
# record, or cname= in a _steer record). It also looks up the name servers that get a NOTIFY because
# transfer.notify contains "ns".
probe-resolver: ""

# At startup, geodns waits at most this long (0s to 1m) for the first verdict on each node, and then
# begins to answer queries.
#
# If you have set transfer.decisions, a starting primary asks its secondaries which failovers
# happened while it was down. The primary waits at most start-wait for their replies.
start-wait: 3s

# geodns probes these outside hosts to test its own connection. List 2 to 16 hosts in different
# networks, each as "IP:port" (DNS over UDP), "tcp://IP:port" or "icmp://IP".
#
# Suppose that all anchors stop responding, and so do all your nodes at
# other sites. geodns then assumes that its own uplink has failed. The nodes may still be healthy,
# so geodns ignores their failed probes for up to ten minutes. See health.md.
anchors: []

# This key names the data centre where this server runs. Use a name from your _site records. If you
# use fleet.servers, set the site there instead.
#
# When name servers vote on a node's health, all servers at one site share one vote.
#
# The site also matters if this server loses its uplink (see the anchors setting). geodns then
# ignores failed health checks of the nodes at other sites. A node at this server's own site can
# still be marked down.
site: ""

# A fleet is a group of name servers that share their status, and vote on the health of nodes.
# See fleet.md.
fleet:
  # This server talks to the other name servers over UDP and TCP on this IP:PORT, such as
  # "192.0.2.53:7946". If you set fleet.servers, you can omit fleet.listen. If both keys are empty,
  # this server runs without a fleet.
  listen: ""
  # The other name servers reach this server at this IP:PORT. Set it if this server is behind NAT,
  # or if fleet.listen is a wildcard address.
  advertise: ""
  # To join the fleet, this server contacts these name servers (IP:PORT or HOST:PORT). List all
  # servers of the fleet. The list may include this server.
  join: []
  # This file holds the secret key that encrypts the messages between the name servers. Save the
  # output of "geodns fleet keygen" in the file, and copy the file to every name server.
  #
  # While you replace the key, the file can hold several keys, one on each line. geodns encrypts
  # with the first key, and decrypts with any key.
  key-file: ""
  # If your name servers share this configuration file, list them all here. An entry looks like
  # this:
  #   {name: ns1, address: 192.0.2.53, site: fra, signer: true}
  # geodns sets up zone transfers between the listed servers, and lets them vote on node health. You
  # need not set fleet.listen or fleet.join. By default, each server answers queries at the address
  # in its entry. You choose the primary with "geodns promote". See servers.md.
  #
  # name: The name server's name may contain letters, digits, hyphens and dots.
  #
  # address: Clients and the other name servers reach the name server at this IP address. Behind
  # NAT, give the public address. You may add a port. The default port is 53. For a server with
  # IPv4 and IPv6, write [192.0.2.53, "2001:db8::53"]. See networks.md.
  #
  # site: The name server runs in this data centre. Use a name from your _site records.
  #
  # signer: If true, the name server gets the private DNSSEC keys.
  #
  # fleet: Your name servers send each other messages, such as probe results. This name server
  # receives those messages on this IP:PORT. The default is the server's own address, with port 7946.
  servers: []
  # Commands such as geodns drain work on every member, because a secondary passes them to the primary.
  # With false, a command acts on the server where you run it, and the primary accepts none from others. See servers.md.
  relay-commands: true
  # These settings connect geodns to an etcd cluster. With etcd, another name server automatically
  # becomes the primary if the primary is lost. See takeover.md.
  etcd:
    # If true, the name servers run etcd themselves, and need no other setting here. They must be at
    # three sites or more. A reload turns this on, but turning it off needs a restart.
    built-in: false
    # To use your own etcd instead, list its client URLs, such as "https://192.0.2.53:2379".
    servers: []
    # geodns stores its data in etcd under this prefix. Fleets that share an etcd need different
    # prefixes.
    prefix: /geodns/
    # This file holds the certificate of the CA that signed the etcd servers' certificates.
    ca-file: ""
    # This server connects to etcd with this client certificate.
    cert-file: ""
    # This file holds the private key for fleet.etcd.cert-file.
    key-file: ""

log:
  # geodns logs the messages of this level and above: debug, info, warn or error.
  level: info
  # geodns writes its log as text or json. With "auto", geodns writes text to a terminal, and JSON
  # elsewhere.
  format: auto

limits:
  # Largest UDP answer that geodns sends, in octets. A value above 1232 turns the Don't Fragment
  # flag off, so large answers may be fragmented and lost. See limits.md.
  udp-payload: 1232
  # At most this many TCP connections may be open. To make room for a new connection, geodns closes
  # the connection that has been idle longest. If all connections are busy, the client that has the
  # most connections loses one. geodns never interrupts a zone transfer to make room.
  tcp-clients: 1024
  # One IPv4 address or IPv6 /64 may have this many TCP connections open.
  tcp-per-client: 64
  # geodns closes a TCP connection that has been idle for this long, from 1s to 1h.
  tcp-idle: 10s
  # geodns closes a TCP connection after this many queries. 0 means no limit.
  tcp-queries: 0
  # All incoming transfers together may use this much memory. At the limit, further transfers wait.
  # Transfers from one primary may use at most half of this memory.
  transfer-memory: 1GiB
  # An incoming zone transfer fails if the zone is larger than this size. limits.md says how
  # geodns counts a zone's size.
  #
  # Set limits.transfer-memory to at least twice this size. Otherwise one large transfer could block
  # the transfers from other primaries.
  transfer-zone: 512MiB
  # geodns refuses a zone file or a dynamic update that would make a zone larger than this size,
  # including the records from $INCLUDE and $GENERATE. limits.md says how geodns counts a zone's size.
  zone-file: 1GiB
  # A catalog in catalog.consume may list this many zones. If a catalog lists more, geodns keeps
  # using the catalog's previous version.
  catalog-zones: 500000
  # One TSIG key may send this many dynamic updates each second, across all zones. Further updates
  # get SERVFAIL.
  updates-per-second: 20000
  # At most this many outgoing transfers run at once. Further transfers wait for up to 5 seconds.
  #
  # When 75% of the allowed transfers are running (192 of 256), a secondary can start a transfer
  # only if it has no other transfer running.
  transfers-out: 256
  # geodns tries to keep its memory use below this size, but may exceed it. With 0, the limit comes
  # from the environment variable GOMEMLIMIT. If that variable is not set, the limit is 90% of the
  # cgroup's or machine's memory.
  memory: 0

# Response rate limiting applies to UDP. geodns truncates the responses over the limit, so that real
# clients retry over TCP. See floods.md.
rrl:
  # This key turns response rate limiting on or off. With "log-only", geodns only logs what it would
  # limit.
  mode: on
  # This limit applies to UDP responses larger than 300 octets. Each second, one client network
  # (IPv4 /24 or IPv6 /56) gets at most this many responses for the same name and type. The limit is
  # five times as high for a client that has proved its address, for example with a DNS cookie.
  responses-per-second: 200
  # This limit applies to UDP responses of up to 300 octets. Each second, one client network (IPv4
  # /24 or IPv6 /56) gets at most this many responses for the same name and type.
  small-responses-per-second: 2000
  # geodns never rate-limits these clients. Your list replaces the default, so include the loopback
  # addresses.
  exempt: [127.0.0.0/8, "::1"]

# geodns supports DNS cookies (RFC 7873, RFC 9018).
cookies:
  # If true, geodns sends DNS cookies to the clients that support them.
  enabled: true
  # This file holds the secret that signs DNS cookies, as a line of 32 hexadecimal digits. Servers
  # that share an anycast address need the same secret. With "", geodns picks a random secret at each
  # start.
  #
  # While you replace the secret, the file can hold two secrets, one on each line. geodns signs new
  # cookies with the first secret, and accepts cookies signed with either secret. See floods.md.
  secret-file: ""

# List the addresses of your load balancers that send the PROXY protocol, version 1 or 2. geodns
# drops a request from these addresses if it has no PROXY header. See balancer.md.
proxy-allow: []

# geodns can log queries in dnstap format. To enable this log, set dnstap.file or dnstap.socket. See
# log.md.
dnstap:
  # geodns writes the query log to this file, such as /var/log/geodns/dnstap. Rotated files get the
  # time as a suffix.
  file: ""
  # All query log files together may grow to this size, which must be at least 8MiB. geodns deletes
  # the oldest files first.
  max-size: 1GiB
  # geodns sends the query log to the dnstap collector at this IP:PORT or Unix socket path.
  socket: ""
  # With "sample: 1", geodns logs every response. With "sample: 100", geodns logs one response in
  # 100, chosen at random.
  sample: 1
  # geodns logs this many leading bits of a client's IPv4 address or subnet.
  mask-ipv4: 32
  # geodns logs this many leading bits of a client's IPv6 address or subnet.
  mask-ipv6: 128

# geodns can send a message when an incident starts, and another when it ends. See notifications.md.
notifications:
  # An incident must last this long (1s to 1h) before geodns reports it. geodns also waits this long
  # before it reports the end of an incident.
  wait: 30s
  # geodns sends its messages to these receivers. A receiver is a webhook or a command:
  #   {name: chat, url-file: chat.secret}
  #   {name: mail, command: [/usr/local/bin/mail-on-call]}
  #
  # name: Give the receiver a name of your choice.
  #
  # url-file: This file holds the URL of the webhook that geodns calls.
  #
  # command: geodns runs this program for each message. List the arguments after the program.
  #
  # format: The webhook gets its messages in this format: geodns, pagerduty, alertmanager or ntfy.
  # The default is geodns, which Slack and Mattermost accept.
  #
  # level: The receiver gets only the incidents of at least this level: notice (the default),
  # warning or critical.
  #
  # secret-file: This file holds a secret on one line. PagerDuty gets it as the integration key, any
  # other webhook as a bearer token, and a command in the variable GEODNS_SECRET.
  receivers: []
  # This file holds a URL that each server requests about once a minute, so that an outside service
  # can tell you when all servers have fallen silent.
  heartbeat-url-file: ""

tls:
  # geodns serves transfers, queries and updates over TLS 1.3 (RFC 9103, RFC 7858) on these
  # addresses, such as "0.0.0.0:853". A secondary must be in transfer.allow, and must offer the
  # ALPN protocol "dot". TLS connections count towards the TCP limits.
  listen: []
  # This PEM file holds the server's certificate, followed by any intermediates. Run geodns reload
  # after each renewal. If the new certificate is unusable, geodns keeps the old certificate, and
  # /readyz reports the problem.
  certificate: ""
  # This PEM file holds the unencrypted private key for tls.certificate.
  key: ""

xdp:
  # geodns receives UDP queries through AF_XDP on these network interfaces. These queries bypass the
  # kernel and its firewall. See xdp.md.
  interfaces: []

# These settings control how the server identifies itself. Each value may have up to 255 octets.
# With "", the server does not reveal that value.
identity:
  # geodns returns this text in the EDNS option NSID (RFC 5001).
  nsid: ""
  # geodns answers CH TXT queries for version.bind and version.server with this text.
  version: ""
  # geodns answers CH TXT queries for id.server and hostname.bind with this text (RFC 4892).
  id-server: ""
