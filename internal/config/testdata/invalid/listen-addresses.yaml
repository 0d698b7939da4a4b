listen:
  - localhost
  - 224.0.0.1
  - ::1:53535
  - localhost:53
  - ":53"
  - "*:53"
  - 127.0.0.1:0
  - 127.0.0.1:65536
  - 127.0.0.1:domain
  - "[::1]53"
  - "[::1"
  - "[127.0.0.1]:53"
  - "[fe80::1%eth0]:53"
  - "[::ffff:192.0.2.1]:53"
  - 224.0.0.251:5353
  - ""
  - 53
  - 127.0.0.256:53
# want 2:5: listen: "localhost" is not an IP address; expected something like 127.0.0.1:53 or [::1]:53
# want 3:5: listen: "224.0.0.1" is a multicast address; use a unicast address
# want 4:5: listen: "::1:53535" needs brackets; use [::1]:53535
# want 5:5: listen: "localhost" is not an IP address; expected something like 127.0.0.1:53 or [::1]:53
# want 6:5: listen: ":53" has no address; use 0.0.0.0:53 and [::]:53 for all addresses
# want 7:5: listen: "*:53" has no address; use 0.0.0.0:53 and [::]:53 for all addresses
# want 8:5: listen: "0" is not a valid port; expected a number from 1 to 65535
# want 9:5: listen: "65536" is not a valid port; expected a number from 1 to 65535
# want 10:5: listen: "domain" is not a valid port; expected a number from 1 to 65535
# want 11:5: listen: "[::1]53" has no port; use [::1]:53
# want 12:5: listen: "[::1" has no closing bracket; expected [ADDRESS]:PORT
# want 13:5: listen: "[127.0.0.1]:53": brackets are only for IPv6; use 127.0.0.1:53
# want 14:5: listen: "fe80::1%eth0" has a scope (%eth0), which is not supported; use an unscoped address
# want 15:5: listen: "::ffff:192.0.2.1" is an IPv4 address in IPv6 form; use 192.0.2.1:53
# want 16:5: listen: "224.0.0.251" is a multicast address; use a unicast address
# want 17:5: listen: is empty; expected IP:PORT, such as 127.0.0.1:53
# want 18:5: listen: must be IP:PORT, such as "127.0.0.1:53", not the number 53
# want 19:5: listen: "127.0.0.256" is not an IP address; expected something like 127.0.0.1:53 or [::1]:53
