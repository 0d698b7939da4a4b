# yaml-language-server: $schema=/usr/share/geodns/geodns.schema.json
# "man geodns.yaml" lists every key. Paths are relative to this file.
# After a change, run "geodns check --user geodns" and "systemctl reload geodns".

# Where to answer queries. Add this machine's public addresses, such as "192.0.2.53:53" and
# "[2001:db8::53]:53", then run "systemctl restart geodns". "0.0.0.0:53" works only if no local
# resolver, such as systemd-resolved, uses port 53.
listen: ["127.0.0.1:53"]

# Every NAME.zone file in this directory is served, and reread when it changes.
# "geodns init example.org" writes a first one.
zones: zones

# The status page and metrics. They have no login, so keep this address private.
http: 127.0.0.1:8053

# For several name servers, follow /usr/share/doc/geodns/docs/guide/servers.md, which replaces this file.

log:
  # For journalctl. Log collectors may prefer json.
  format: text

# Every zone has the settings of "*", and those of its own entry. If you allow dynamic updates,
# "drift: refuse" keeps them from deleting the records of a zone file.
zone:
  "*": {drift: refuse}
