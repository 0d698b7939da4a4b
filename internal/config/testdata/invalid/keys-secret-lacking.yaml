zones: ../valid/zones
keys: [{name: a., algorithm: hmac-sha256}]
# want 2:8: keys[0]: secret is missing; set either "secret" (base64) or "secret-file"
