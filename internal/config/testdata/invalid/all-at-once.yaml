listen: ["127.0.0.1:53", "bad"]
wokers: 4
zones: nowhere
log: {level: loud, formt: text}
limits:
  udp-payload: 100
  tcp-idle: 1ms
site: lon.example
geo: {database: missing.mmdb}
# want 1:26: listen: "bad" is not an IP address; expected something like 127.0.0.1:53 or [::1]:53
# want 2:1: wokers: unknown key; did you mean workers?
# want 3:8: zones: testdata/invalid/nowhere: directory not found; create it or specify the directory that contains the zone files
# want 4:14: log.level: "loud" is not a valid value; expected one of debug, info, warn, error
# want 4:20: log.formt: unknown key; did you mean format?
# want 6:16: limits.udp-payload: 100 is out of range; it must be from 512 to 4096
# want 7:13: limits.tcp-idle: 1ms is out of range; it must be from 1s to 1h
# want 8:7: site: "lon.example" is not a valid site name; use the NAME part of a NAME._site record (letters, digits, hyphens and underscores)
# want 9:17: geo.database: testdata/invalid/missing.mmdb: file not found; specify an .mmdb file, download one with "geodns geo update", or leave the setting empty ("") to use the built-in geolocation data
