workers: 1
log: {level: info}
# want 2:18: unexpected control character U+0007; remove it
