zones: ../valid/zones
secondary:
  - {zone: example.org}
  - {primaries: ["192.0.2.53:53"]}
  - {zone: example.net, primaries: [ns.example, {key: nobody.}, {at: "192.0.2.53:853", tls: maybe}]}
  - {zone: example.com, primaries: ["192.0.2.53:53"], kye: xfer.}
# want 3:5: secondary[0]: no primaries listed; add at least one, as in {primaries: ["192.0.2.53:53"]}
# want 4:5: secondary[1]: zone name is missing; add it, as in {zone: example.org}
# want 5:37: secondary[2].primaries[0]: "ns.example" is not an IP address; expected something like 127.0.0.1:53 or [::1]:53
# want 5:49: secondary[2].primaries[1]: address is missing; add it, as in {at: "192.0.2.53:53"}
# want 5:55: secondary[2].primaries[1].key: unknown key nobody.; define it in the "keys" section
# want 5:93: secondary[2].primaries[2].tls: "maybe" is not a valid value; expected one of off, on, verify
# want 6:55: secondary[3].kye: unknown key; did you mean key?
