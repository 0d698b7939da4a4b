zones: ../valid/zones
checks:
  a: {command: [true]}
  b: {command: ["true"]}
  c: {command: [bin/true]}
  d: {command: [/bin/../bin/true]}
  e: {command: [""]}
  f: {command: [/bin/true, "a\0b"]}
# want 3:17: checks.a.command[0]: must be a string, not true; put it in quotes: "true"
# want 4:17: checks.b.command[0]: "true" is not an absolute path; specify the full path to the program, such as /usr/local/bin/check-app
# want 5:17: checks.c.command[0]: "bin/true" is not an absolute path; specify the full path to the program, such as /usr/local/bin/check-app
# want 6:17: checks.d.command[0]: "/bin/../bin/true" is not an absolute path; specify the full path to the program, such as /usr/local/bin/check-app
# want 7:17: checks.e.command[0]: "" is not an absolute path; specify the full path to the program, such as /usr/local/bin/check-app
# want 8:28: checks.f.command[1]: must be at most 4096 bytes long and contain no NUL bytes
