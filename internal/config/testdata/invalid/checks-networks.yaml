zones: ../valid/zones
checks:
  a: {user: geodns, networks: [10.0.0.1/8]}
  b: {user: geodns, networks: 10.0.0.0/8}
# want 3:32: checks.a.networks[0]: "10.0.0.1/8" has host bits set; use 10.0.0.0/8, or omit the prefix length
# want 4:31: checks.b.networks: must be a list such as [10.0.0.0/8, "fd00::/8"], not the string "10.0.0.0/8"
