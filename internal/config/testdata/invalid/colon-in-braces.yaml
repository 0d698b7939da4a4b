# The YAML library splits unquoted values at a colon inside braces.
tls: {listen: [127.0.0.1:853], certificate: c.pem, key: k.pem}
# want 2:16: tls.listen: must be IP:PORT, such as "127.0.0.1:53", not a mapping (inside braces, quote values that contain a colon)
# want 2:45: tls.certificate: testdata/invalid/c.pem: file not found; specify a PEM file
# want 2:57: tls.key: file not found; specify a PEM file
