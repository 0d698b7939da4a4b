zones: ../valid/zones
checks:
  app: {}
  db: {password: hunter2}
  null-only: {file: }
# want 3:8: checks.app: must set "command", "file", "user", "headers" or "ca-file"; for example, {command: [/usr/local/bin/check-app]}, {file: app.state} or {user: geodns, password-file: db.password, networks: [10.0.0.0/8]}
# want 4:7: checks.db: must set "command", "file", "user", "headers" or "ca-file"; for example, {command: [/usr/local/bin/check-app]}, {file: app.state} or {user: geodns, password-file: db.password, networks: [10.0.0.0/8]}
# want 5:14: checks.null-only: must set "command", "file", "user", "headers" or "ca-file"; for example, {command: [/usr/local/bin/check-app]}, {file: app.state} or {user: geodns, password-file: db.password, networks: [10.0.0.0/8]}
