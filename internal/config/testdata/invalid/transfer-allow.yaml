zones: ../valid/zones
transfer:
  allow:
    - 192.0.2.1/24
    - 192.0.2.0/33
    - "::ffff:192.0.2.1"
    - "::ffff:192.0.2.0/120"
    - "fe80::1%eth0"
    - xfer.
    - 7
    - "key:"
    - "key:a..b"
    - "key:hmac-sha256:xfer.:MDEyMzQ1Njc4OWFiY2RlZg=="
# want 4:7: transfer.allow[0]: "192.0.2.1/24" has host bits set; use 192.0.2.0/24, or omit the prefix length
# want 5:7: transfer.allow[1]: "192.0.2.0/33" is not an address, prefix or key; expected something like 192.0.2.1, 192.0.2.0/24, 2001:db8::/32 or "key:xfer."
# want 6:7: transfer.allow[2]: "::ffff:192.0.2.1" is an IPv4 address in IPv6 form; use 192.0.2.1
# want 7:7: transfer.allow[3]: "::ffff:192.0.2.0/120" is an IPv4 prefix in IPv6 form; use IPv4 notation
# want 8:7: transfer.allow[4]: "fe80::1%eth0" has a scope (%eth0), which is not supported; remove it from the address
# want 9:7: transfer.allow[5]: "xfer." is not an address, prefix or key; expected something like 192.0.2.1, 192.0.2.0/24, 2001:db8::/32 or "key:xfer."
# want 10:7: transfer.allow[6]: must be an address, a prefix, or "key:NAME", not the number 7
# want 11:7: transfer.allow[7]: "" is not a valid domain name; expected something like xfer.example.
# want 12:7: transfer.allow[8]: "a..b" is not a valid domain name; expected something like xfer.example.
# want 13:7: transfer.allow[9]: unexpected colon in the key name (not shown, it may be a secret); expected "key:NAME"
