zones: ../valid/zones
store: ""
keys: [{name: farm., algorithm: hmac-sha256, secret: "MDEyMzQ1Njc4OWFiY2RlZg=="}]
zone:
  example.org: {serial: manual, zonemd: yes, updates: [{names: ["*.farm"]}, {key: other., types: [A]}, {key: farm., names: ["a..b"], types: [a, NAPTR]}]}
  EXAMPLE.org.: {}
  a..b: {}
  example.net: {updates: [{key: farm.}]}
  example.com: {updates: {key: farm.}}
  a.test: {updates: [{key: farm., names: [www.A.test., "*.b", "x.b.test."]}]}
# want 2:8: store: zone example.net. accepts dynamic updates, which require a store; specify a database file
# want 2:8: store: zone example.org. accepts dynamic updates, which require a store; specify a database file
# want 5:25: zone.example.org.serial: "manual" is not a valid value; expected one of auto, strict
# want 5:41: zone.example.org.zonemd: "yes" is not a valid value; expected one of off, make
# want 5:56: zone.example.org.updates[0]: "key" is missing; set it to the TSIG key that signs these updates
# want 5:83: zone.example.org.updates[1].key: unknown key other.; known keys: farm.
# want 5:125: zone.example.org.updates[2].names[0]: "a..b" is not a valid domain name; expected something like www, "*.farm" or "@"
# want 5:142: zone.example.org.updates[2].types[0]: "a" is not a record type; expected something like A, AAAA or TXT
# want 6:3: zone: example.org. is a duplicate; first listed at line 5, column 3
# want 7:3: zone: "a..b" is not a valid domain name; expected something like example.org
# want 9:26: zone.example.com.updates: must be a list such as [{key: farm., names: ["*.farm"], types: [A, AAAA]}], not a mapping
# want 10:63: zone.a.test.updates[0].names[2]: "x.b.test." is outside zone a.test.; use a name in the zone (relative names have no trailing dot)
