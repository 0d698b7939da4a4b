zones: ../valid/zones
keys: [{name: a., algorithm: hmac-sha256, secret: "MDEyMzQ1Njc4OWFiY2RlZg==", secret-file: a.secret}]
# want 2:8: keys[0]: "secret" and "secret-file" are both set; remove one of them
