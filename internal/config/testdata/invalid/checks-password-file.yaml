zones: ../valid/zones
checks:
  a: {user: geodns, password-file: missing.password}
  b: {user: geodns, password-file: ../valid}
  c: {user: geodns, password-file: key-files/blank.password}
  d: {user: geodns, password-file: key-files/two-lines.password}
  e: {user: geodns, password-file: ""}
# want 3:36: checks.a.password-file: file not found; save the password in this file and make it readable only by the server
# want 4:36: checks.b.password-file: testdata/valid: not a regular file; specify the file that contains the secret
# want 5:36: checks.c.password-file: testdata/invalid/key-files/blank.password is empty; add the password, or omit "password-file" if there is no password
# want 6:36: checks.d.password-file: testdata/invalid/key-files/two-lines.password has more than one line; it must contain only the password
# want 7:36: checks.e.password-file: is empty; specify a path, either absolute or relative to this file
