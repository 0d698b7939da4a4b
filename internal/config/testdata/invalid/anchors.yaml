zones: ../valid/zones
anchors:
  - anchor.example
  - tcp://192.0.2.1
  - icmp://192.0.2.1:7
  - icmp://[2001:db8::1]:7
  - icmp://[2001:db8::1
  - icmp://[192.0.2.1]
  - icmp://anchor.example
  - icmp://
  - icmp://224.0.0.1
  - icmp://fe80::1%eth0
  - icmp://::ffff:192.0.2.1
  - "icmp://::"
  - tcp://anchor.example:443
  - tcp://0.0.0.0:443
  - tcp://192.0.2.1:0
  - https://192.0.2.1:443
  - 53
  - ""
# want 3:5: anchors[0]: "anchor.example" is not an IP address; expected something like 127.0.0.1:53 or [::1]:53
# want 4:5: anchors[1]: "192.0.2.1" has no port; use 192.0.2.1:443
# want 5:5: anchors[2]: "192.0.2.1:7" has a port, but ICMP does not use ports; use icmp://192.0.2.1
# want 6:5: anchors[3]: "[2001:db8::1]:7" has a port, but ICMP does not use ports; use icmp://2001:db8::1
# want 7:5: anchors[4]: "[2001:db8::1" is not an IP address; expected something like icmp://192.0.2.1 or icmp://2001:db8::1
# want 8:5: anchors[5]: "[192.0.2.1]" is not an IP address; expected something like icmp://192.0.2.1 or icmp://2001:db8::1
# want 9:5: anchors[6]: "anchor.example" is not an IP address; expected something like icmp://192.0.2.1 or icmp://2001:db8::1
# want 10:5: anchors[7]: "" is not an IP address; expected something like icmp://192.0.2.1 or icmp://2001:db8::1
# want 11:5: anchors[8]: "224.0.0.1" is a multicast address; use a unicast address
# want 12:5: anchors[9]: "fe80::1%eth0" has a scope (%eth0), which is not supported; use an unscoped address
# want 13:5: anchors[10]: "::ffff:192.0.2.1" is an IPv4 address in IPv6 form; use icmp://192.0.2.1
# want 14:5: anchors[11]: :: is the unspecified address; use the address of a remote host
# want 15:5: anchors[12]: "anchor.example" is not an IP address; expected something like 127.0.0.1:443 or [::1]:443
# want 16:5: anchors[13]: 0.0.0.0 is the unspecified address; use the address of a remote host
# want 17:5: anchors[14]: "0" is not a valid port; expected a number from 1 to 65535
# want 18:5: anchors[15]: "https" is not a supported protocol; use dns://IP:PORT, tcp://IP:PORT or icmp://IP
# want 19:5: anchors[16]: must be a string, not the number 53; put it in quotes: "53"
# want 20:5: anchors[17]: is empty; expected IP:PORT, such as 127.0.0.1:53
