zones: ../valid/zones
geo: {database: world.mmdb}
# want 2:17: geo.database: testdata/invalid/world.mmdb: file not found; specify an .mmdb file, download one with "geodns geo update", or leave the setting empty ("") to use the built-in geolocation data
