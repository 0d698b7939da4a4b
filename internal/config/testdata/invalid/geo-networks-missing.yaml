zones: ../valid/zones
geo: {networks: networks.csv}
# want 2:17: geo.networks: testdata/invalid/networks.csv: file not found; specify a CSV file or a geofeed, or leave the setting empty ("")
