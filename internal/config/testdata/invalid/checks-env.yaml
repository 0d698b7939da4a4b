zones: ../valid/zones
checks:
  a: {command: [/bin/true], env: [LANG=C]}
  b: {command: [/bin/true], env: {LANG=C: 1}}
  c: {command: [/bin/true], env: {7UP: "x", "": "x", A-B: "x"}}
  d: {command: [/bin/true], env: {LANG: 7}}
  e: {command: [/bin/true], env: {LANG: "x\0"}}
  f: {command: [/bin/true], env: {GEODNS_ADDR: "x"}}
  g: {command: [/bin/true], env: {LANG: "x", LANG: "y"}}
# want 3:34: checks.a.env: must be a mapping such as {LANG: C}
# want 4:35: checks.b.env: invalid variable name (not shown, it may be a secret); use letters, digits and underscores, and do not start with a digit
# want 5:35: checks.c.env: invalid variable name (not shown, it may be a secret); use letters, digits and underscores, and do not start with a digit
# want 5:45: checks.c.env: invalid variable name (not shown, it may be a secret); use letters, digits and underscores, and do not start with a digit
# want 5:54: checks.c.env: invalid variable name (not shown, it may be a secret); use letters, digits and underscores, and do not start with a digit
# want 6:41: checks.d.env.LANG: must be a quoted string of at most 4096 bytes with no NUL bytes (value not shown)
# want 7:41: checks.e.env.LANG: must be a quoted string of at most 4096 bytes with no NUL bytes (value not shown)
# want 8:35: checks.f.env: variables that begin with GEODNS_ are reserved; choose another name
# want 9:46: checks.g.env: LANG is specified twice; remove one of them
