zone: {cluster.example: {serial: auto}}
secondary: [{zone: example.org}]
catalog: {produce: catalog.example}
tls: {certificate: cert.pem}
xdp: {interfaces: [eth0]}
# want 2:13: secondary[0]: no primaries listed; add at least one, as in {primaries: ["192.0.2.53:53"]}
# want 4:20: tls.certificate: testdata/invalid/cert.pem: file not found; specify a PEM file
# want 5:19: xdp.interfaces: not supported by this version of geodns; remove it or leave it empty
