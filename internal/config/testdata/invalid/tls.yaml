zones: ../valid/zones
tls: {listen: ["127.0.0.1:853"], certificate: missing.pem}
# want 2:15: tls.listen: requires a certificate and a key; set tls.certificate and tls.key
# want 2:47: tls.certificate: testdata/invalid/missing.pem: file not found; specify a PEM file
