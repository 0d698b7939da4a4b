zones: ../valid/zones
secondary: [{zone: b.invalid, primaries: ["127.0.0.1:53"]}, {zone: c.invalid, primaries: ["127.0.0.1:53"]}]
catalog:
  produce: c.invalid
  consume: [{zone: b.invalid, primaries: ["127.0.0.1:53"]}, {zone: d.invalid, primaries: ["127.0.0.1:53"]}]
# want 4:12: catalog.produce: c.invalid. is also configured as a secondary zone; rename the catalog, or remove the secondary zone
# want 5:13: catalog.consume[0]: b.invalid. is also listed in "secondary" or catalog.produce; rename or remove one of the entries
