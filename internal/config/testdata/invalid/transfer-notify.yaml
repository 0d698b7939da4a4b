zones: ../valid/zones
transfer: {notify: [ns2.example, "0.0.0.0:53", "224.0.0.1:53", "192.0.2.1:53", 192.0.2.1]}
# want 2:21: transfer.notify[0]: "ns2.example" is not an IP address; expected something like 127.0.0.1:53 or [::1]:53
# want 2:34: transfer.notify[1]: 0.0.0.0:53 is the unspecified address; use the address of a secondary
# want 2:48: transfer.notify[2]: "224.0.0.1" is a multicast address; use a unicast address
# want 2:80: transfer.notify[4]: 192.0.2.1:53 is specified twice
