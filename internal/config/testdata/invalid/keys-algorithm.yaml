zones: ../valid/zones
keys:
  - {name: a., algorithm: hmac-sha3, secret: "MDEyMzQ1Njc4OWFiY2RlZg=="}
  - {name: b., secret: "MDEyMzQ1Njc4OWFiY2RlZg=="}
# want 3:27: keys[0].algorithm: "hmac-sha3" is not a valid value; expected one of hmac-sha256, hmac-sha384, hmac-sha512, hmac-sha224, hmac-sha1, hmac-md5
# want 4:5: keys[1]: "algorithm" is missing; set "algorithm: hmac-sha256" unless the peer uses a different one
