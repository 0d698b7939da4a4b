zones: ../valid/zones
checks:
  a: {user: geodns, server-key: missing.pem}
  b: {user: geodns, server-key: checks-server-key.yaml}
  c: {user: geodns, server-key: missing.pem, tls: verify}
# want 3:33: checks.a.server-key: testdata/invalid/missing.pem: file not found; copy public_key.pem from the MySQL server's data directory
# want 4:33: checks.b.server-key: testdata/invalid/checks-server-key.yaml: not an RSA public key in PEM format; copy public_key.pem from the MySQL server's data directory
# want 5:33: checks.c.server-key: only applies to logins without TLS; remove it and set "tls: verify"
