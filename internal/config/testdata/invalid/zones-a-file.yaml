zones: zones-a-file.yaml
# want 1:8: zones: testdata/invalid/zones-a-file.yaml: not a directory; specify the directory that contains the zone files
