zones: ../valid/zones
keys:
  - {name: "", algorithm: hmac-sha256, secret: "MDEyMzQ1Njc4OWFiY2RlZg=="}
  - {name: a..b, algorithm: hmac-sha256, secret: "MDEyMzQ1Njc4OWFiY2RlZg=="}
  - {algorithm: hmac-sha256, secret: "MDEyMzQ1Njc4OWFiY2RlZg=="}
# want 3:5: keys[0]: "name" is missing; use the same key name as the peer, such as "name: xfer."
# want 4:12: keys[1].name: "a..b" is not a valid domain name; expected something like xfer.example.
# want 5:5: keys[2]: "name" is missing; use the same key name as the peer, such as "name: xfer."
