zones: ../valid/zones
store: ../valid
# want 2:8: store: testdata/valid: not a regular file; specify the database file, or leave the setting empty ("") to disable the store
