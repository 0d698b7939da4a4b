zones: ../valid/zones
checks:
  a: {user: geodns, password: hunter2, password-file: db.password}
# want 3:6: checks.a: "password" and "password-file" are both set; remove one of them
