zones: ../valid/zones
transfer: {allow: 192.0.2.1}
# want 2:19: transfer.allow: must be a list such as [192.0.2.1, 192.0.2.0/24, "key:xfer."], not the string "192.0.2.1"
