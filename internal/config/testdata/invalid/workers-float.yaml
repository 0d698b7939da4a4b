workers: 1.5
# want 1:10: workers: must be an unquoted integer from 0 to 1024, not the number 1.5
