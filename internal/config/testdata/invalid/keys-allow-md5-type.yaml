zones: ../valid/zones
keys: [{name: a., algorithm: hmac-md5, allow-md5: "yes", secret: "MDEyMzQ1Njc4OWFiY2RlZg=="}]
# want 2:51: keys[0].allow-md5: must be true or false, not the string "yes"
