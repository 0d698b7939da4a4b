zones: ../valid/zones
geo:
  database: ../valid
# want 3:13: geo.database: testdata/valid: not a regular file; specify an .mmdb file, download one with "geodns geo update", or leave the setting empty ("") to use the built-in geolocation data
