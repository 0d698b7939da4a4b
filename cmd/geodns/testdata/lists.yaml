# Every key that may stand in a list of geodns.yaml, or below a name.
keys:
  - {name: own., algorithm: hmac-sha256, secret: "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY="}
  - {name: old., algorithm: hmac-md5, allow-md5: true, secret: "MDEyMzQ1Njc4OWFiY2RlZg=="}
  - {name: elsewhere., algorithm: hmac-sha256, secret-file: own.secret}
  - {file: tsig.key}
transfer:
  allow: ["key:own.", {peer: 192.0.2.1, strip: true}]
  notify: [ns, {to: "192.0.2.2:53", key: own.}]
secondary:
  - zone: copied.example
    key: own.
    tls: verify
    tls-name: ns1.example.net
    primaries: [{at: "192.0.2.3:853", key: own., tls: verify, tls-name: ns2.example.net}]
catalog:
  consume:
    - zone: catalog.example
      key: own.
      tls: verify
      tls-name: ns1.example.net
      primaries: [{at: "192.0.2.3:853", key: own., tls: verify, tls-name: ns2.example.net}]
zone:
  own.example:
    file: db.own.example
    serial: strict
    zonemd: make
    dnssec: {algorithm: ed25519}
    shared: true
    updates: [{key: own., names: ["*.farm"], types: [A], steering: true}]
checks:
  program: {command: [/bin/true], env: {PASSWORD: secret}, networks: [10.0.0.0/8]}
  file: {file: app.state}
  database: {user: geodns, password: secret, database: app, tls: verify, tls-name: db.example, networks: [10.0.0.0/8]}
  other: {user: geodns, password-file: db.password, server-key: db.pem, networks: [10.0.0.0/8]}
geo:
  feeds: [{file: feed.csv, url: "https://example.net/feed.csv", within: [192.0.2.0/24]}]
notifications: {receivers: [{name: chat, url-file: chat.secret, format: ntfy, level: warning, secret-file: token.secret}, {name: mail, command: [/bin/true]}]}
