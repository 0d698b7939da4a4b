zones: ../valid/zones
transfer: {notify: [192.0.2.1, "0.0.0.0:53", "224.0.0.1:53", "192.0.2.1:53", "192.0.2.1:53"]}
# want 2:21: transfer.notify[0]: "192.0.2.1" has no port; use 192.0.2.1:53
# want 2:32: transfer.notify[1]: 0.0.0.0:53 is the unspecified address; use the address of a secondary
# want 2:46: transfer.notify[2]: "224.0.0.1" is a multicast address; use a unicast address
# want 2:78: transfer.notify[4]: 192.0.2.1:53 is specified twice
