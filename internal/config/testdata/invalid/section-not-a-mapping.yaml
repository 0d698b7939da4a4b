log: debug
geo: []
# want 1:6: log: must be a mapping such as {level: ..}, not the string "debug"
# want 2:6: geo: must be a mapping such as {database: ..}, not a list
