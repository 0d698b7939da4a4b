zones: ../valid/zones
transfer: {allow: ["key:xfer"]}
# want 2:20: transfer.allow: unknown key xfer.; define it in the "keys" section
