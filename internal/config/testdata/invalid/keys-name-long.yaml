zones: ../valid/zones
keys:
  - {name: aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa.aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa, algorithm: hmac-sha256, secret: "MDEyMzQ1Njc4OWFiY2RlZg=="}
# want 3:12: keys[0].name: "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa".. is too long: signed responses would not fit in a 512-byte UDP message; use a name of at most 90 characters
