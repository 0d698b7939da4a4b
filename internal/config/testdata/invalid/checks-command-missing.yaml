zones: ../valid/zones
checks:
  a: {command: [/missing/check-app]}
  b: {command: [/]}
  c: {command: [/proc/version]}
# want 3:17: checks.a.command[0]: /missing/check-app: file not found; install the program, or correct the path
# want 4:17: checks.b.command[0]: /: not an executable file; correct the path, or make it executable with chmod +x
# want 5:17: checks.c.command[0]: /proc/version: not an executable file; correct the path, or make it executable with chmod +x
