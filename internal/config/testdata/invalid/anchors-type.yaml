zones: ../valid/zones
anchors: 192.0.2.1:53
# want 2:10: anchors: must be a list such as ["192.0.2.1:53", "tcp://198.51.100.1:443", "icmp://203.0.113.7"], not the string "192.0.2.1:53"
