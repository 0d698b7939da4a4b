zones: ../valid/zones
checks:
  a: {user: geodns, password: 12345}
  b: {user: geodns, password: ""}
  c: {user: geodns, password: "hunter\n2"}
  d: {user: geodns, password: [hunter2]}
# want 3:31: checks.a.password: must be a quoted string (value not shown)
# want 4:31: checks.b.password: is empty; omit it if there is no password
# want 5:31: checks.c.password: must not contain line breaks or NUL bytes (value not shown)
# want 6:31: checks.d.password: must be a quoted string (value not shown)
