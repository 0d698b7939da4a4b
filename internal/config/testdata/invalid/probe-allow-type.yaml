zones: ../valid/zones
probe-allow: 10.0.0.0/8
# want 2:14: probe-allow: must be a list such as [10.0.0.0/8, "fd00::/8"], not the string "10.0.0.0/8"
