zones: no-such-directory
# want 1:8: zones: testdata/invalid/no-such-directory: directory not found; create it or specify the directory that contains the zone files
