zones: ../valid/zones
anchors: ["192.0.2.1:53"]
# want 2:10: anchors: the connectivity check needs at least two hosts, in case one is down; add a host in another network, or leave the list empty
