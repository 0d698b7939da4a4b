zones: ../valid/zones
probe-allow:
  - 10.0.0.1/8
  - inside
  - ""
  - 10.0.0.0/33
  - ::ffff:10.0.0.0/104
  - fe80::1%eth0
  - 10
  - {fd00::/8}
# want 3:5: probe-allow[0]: "10.0.0.1/8" has host bits set; use 10.0.0.0/8, or omit the prefix length
# want 4:5: probe-allow[1]: "inside" is not an address or prefix; expected something like 192.0.2.1, 192.0.2.0/24 or "2001:db8::/32"
# want 5:5: probe-allow[2]: "" is not an address or prefix; expected something like 192.0.2.1, 192.0.2.0/24 or "2001:db8::/32"
# want 6:5: probe-allow[3]: "10.0.0.0/33" is not an address or prefix; expected something like 192.0.2.1, 192.0.2.0/24 or "2001:db8::/32"
# want 7:5: probe-allow[4]: "::ffff:10.0.0.0/104" is an IPv4 prefix in IPv6 form; use IPv4 notation
# want 8:5: probe-allow[5]: "fe80::1%eth0" has a scope (%eth0), which is not supported; remove it from the address
# want 9:5: probe-allow[6]: must be an address or a prefix, not the number 10
# want 10:5: probe-allow[7]: must be a string; put IPv6 addresses and prefixes in quotes
