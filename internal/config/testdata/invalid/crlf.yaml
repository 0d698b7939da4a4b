# a comment
workers: many
# another
log: {level: loud}
# want 2:10: workers: must be an unquoted integer from 0 to 1024, not the string "many"
# want 4:14: log.level: "loud" is not a valid value; expected one of debug, info, warn, error
