zone: {cluster.example: {serial: auto}}
secondary: [{zone: example.org}]
catalog: {produce: catalog.example}
tls: {certificate: cert.pem}
xdp: {interfaces: [eth0, eth0, "eth0:1"]}
# want 2:13: secondary[0]: no primaries listed; add at least one, as in {primaries: ["192.0.2.53:53"]}
# want 4:20: tls.certificate: testdata/invalid/cert.pem: file not found; specify a PEM file
# want 5:26: xdp.interfaces[1]: "eth0" is listed twice; remove one
# want 5:32: xdp.interfaces[2]: "eth0:1" is not a valid interface name; use one that ip link lists, such as eth0
