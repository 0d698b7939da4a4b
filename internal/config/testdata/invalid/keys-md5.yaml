zones: ../valid/zones
keys: [{name: a., algorithm: hmac-md5, secret: "MDEyMzQ1Njc4OWFiY2RlZg=="}]
# want 2:30: keys[0].algorithm: hmac-md5 is insecure; use hmac-sha256 on both sides, or add "allow-md5: true" if the peer supports nothing else
