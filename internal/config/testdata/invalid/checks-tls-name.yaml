zones: ../valid/zones
checks:
  a: {user: geodns, tls-name: db.example}
  b: {user: geodns, tls: "off", tls-name: db.example}
# want 3:31: checks.a.tls-name: has no effect without TLS; remove it, or set "tls: verify"
# want 4:43: checks.b.tls-name: has no effect without TLS; remove it, or set "tls: verify"
