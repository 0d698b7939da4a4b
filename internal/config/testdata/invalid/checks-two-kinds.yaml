zones: ../valid/zones
checks:
  a: {command: [/bin/true], file: state}
  b: {file: state, password: hunter2}
  c: {user: geodns, env: {LANG: C}}
  d: {command: [/bin/true], user: geodns, file: state}
# want 3:29: checks.a: "file" cannot be combined with "command"; remove one of them, or use separate entries
# want 4:20: checks.b: "password" cannot be combined with "file"; remove one of them, or use separate entries
# want 5:21: checks.c: "env" cannot be combined with "user"; remove one of them, or use separate entries
# want 6:29: checks.d: "user" cannot be combined with "command"; remove one of them, or use separate entries
# want 6:43: checks.d: "file" cannot be combined with "command"; remove one of them, or use separate entries
