workers: "4"
# want 1:10: workers: must be an unquoted integer from 0 to 1024, not the string "4"
