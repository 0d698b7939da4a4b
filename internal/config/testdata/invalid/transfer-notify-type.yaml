zones: ../valid/zones
transfer: {notify: "192.0.2.1:53"}
# want 2:20: transfer.notify: must be a list such as ["192.0.2.1:53", {to: "192.0.2.2:53", key: xfer.}], not the string "192.0.2.1:53"
