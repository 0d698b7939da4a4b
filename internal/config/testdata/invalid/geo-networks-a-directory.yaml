zones: ../valid/zones
geo: {networks: ../valid/zones}
# want 2:17: geo.networks: testdata/valid/zones: not a regular file; specify a CSV file or a geofeed, or leave the setting empty ("")
